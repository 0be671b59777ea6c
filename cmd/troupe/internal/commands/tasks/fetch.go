package tasks

import (
	"path"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/sandbox"
)

func newFilesGetCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "get TASK FILE [TO]",
		Short: "Copy a file or directory from the sandbox of a task",
		Long: `Copy a file, or a directory with its content, from the sandbox of a task to TO, a directory or file name (default: the current
directory). Existing files are replaced; symbolic links and special files are skipped.`,
		Args: cli.Arguments(2, 3, "a task id and a path in its sandbox (. for everything)"),
	})
	set := flags.On(command.Flags())
	framework := set.Text("framework", "", "id of the framework (default: that of the newest task with this id)")
	cli.AtLeader(command, set, taskIDs, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		ctx := command.Context()
		box, err := sandbox.Find(ctx, leader, *framework, args[0])
		if err != nil {
			return err
		}
		f := sandbox.Fetching{Agent: box.Agent, To: args[2:]}
		if inside := path.Clean("/" + args[1]); inside != "/" {
			return f.Named(ctx, path.Join(box.Directory, inside))
		}
		return f.Folder(ctx, box.Directory, path.Base(path.Clean("/"+args[0])), 0o755) // a sandbox gets the name of its task
	})
	return command
}
