package tasks

import (
	"context"
	"errors"
	"path"
	"slices"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/sandbox"
)

// sandboxFlags select a file in the sandbox of a task. Arguments can replace them: FRAMEWORK TASK FILE.
type sandboxFlags struct {
	set                   *flags.Set
	way                   cli.AccessFlags
	master                cli.MasterFlags
	framework, task, file *string
}

func defineSandboxFlags(command *cobra.Command) *sandboxFlags {
	set := flags.On(command.Flags())
	return &sandboxFlags{
		set:       set,
		master:    cli.DefineMasterFlags(set),
		way:       cli.DefineAccessFlags(set),
		framework: set.Text("framework", "", "id of the framework (default: that of the newest task with this id)"),
		task:      set.Text("task", "", "id of the task"),
		file:      set.Text("file", "", "path in the sandbox (default: stdout)"),
	}
}

// take assigns the arguments to flags that are not set, in order. If there are fewer arguments, the framework is
// omitted first, and then the file.
func (f *sandboxFlags) take(args []string) error {
	type part struct {
		name  string
		value *string
	}
	all := []part{{"framework", f.framework}, {"task", f.task}, {"file", f.file}}
	parts := slices.DeleteFunc(slices.Clone(all), func(p part) bool { return f.set.Changed(p.name) })
	if len(args) > len(parts) {
		parts = all
	}
	if len(args) < len(parts) && parts[0].name == "framework" {
		parts = parts[1:]
	}
	for i, arg := range args {
		*parts[i].value = arg
	}
	if *f.file == "" {
		*f.file = "stdout"
	}
	if *f.task == "" {
		return cli.UsageError{Err: errors.New("task id is required")}
	}
	return nil
}

// locate returns the agent of the file, and its path there.
func (f *sandboxFlags) locate(ctx context.Context, args []string) (cli.Endpoint, string, error) {
	if err := f.take(args); err != nil {
		return cli.Endpoint{}, "", err
	}
	master, err := f.master.Leader(ctx, f.way)
	if err != nil {
		return cli.Endpoint{}, "", err
	}
	box, err := sandbox.Find(ctx, master, *f.framework, *f.task)
	return box.Agent, path.Join(box.Directory, *f.file), err
}

func newCatCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "cat [FRAMEWORK] TASK [FILE]",
		Short: "Print a file from the sandbox of a task (default: its output)",
		Args:  cli.Arguments(0, 3, ""),
	})
	f := defineSandboxFlags(command)
	command.ValidArgsFunction = completeTasks(f.master, f.way)
	command.RunE = func(command *cobra.Command, args []string) error {
		agent, file, err := f.locate(command.Context(), args)
		if err != nil {
			return err
		}
		return sandbox.Download(command.Context(), command.OutOrStdout(), agent, file)
	}
	return command
}

func newTailCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "tail [FRAMEWORK] TASK [FILE]",
		Short: "Print the end of a file from the sandbox of a task and follow it",
		Args:  cli.Arguments(0, 3, ""),
	})
	f := defineSandboxFlags(command)
	command.ValidArgsFunction = completeTasks(f.master, f.way)
	follow := command.Flags().BoolP("follow", "f", true, "print data that is added to the file")
	lines := command.Flags().UintP("lines", "n", 10, "number of lines to print from the end of the file")
	bytes := command.Flags().UintP("bytes", "c", 0, "number of bytes to print from the end of the file, instead of lines")
	command.MarkFlagsMutuallyExclusive("lines", "bytes")
	command.RunE = func(command *cobra.Command, args []string) error {
		ctx := command.Context()
		agent, file, err := f.locate(ctx, args)
		if err != nil {
			return err
		}
		log := sandbox.Output{Agent: agent, File: file, Lines: int(*lines)}
		if command.Flags().Changed("bytes") {
			_, size, err := sandbox.ReadPage(ctx, agent, file, 0, 0)
			if err != nil {
				return err
			}
			log.Start = new(max(0, size-int64(*bytes)))
		}
		return log.Print(ctx, command.OutOrStdout(), *follow, nil)
	}
	return command
}
