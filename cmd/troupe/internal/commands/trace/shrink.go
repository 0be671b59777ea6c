package trace

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/actors/replay"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
)

func newShrinkCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "shrink FILE|DIR -o OUT.trace.txt",
		Short: "Reduce a recording to the smallest one that still fails",
		Long: `Find the first difference in a recording, or else the first recorded panic, and write the smallest recording with the same failure as text.
For a difference, that is one turn and the preceding state of the actor. For a panic, turns that are not needed to reproduce it are left
out. The result is replayed to confirm the failure.`,
		Args: oneRecording,
	}
	set := flags.On(command.Flags())
	output := set.StringP("output", "o", "", "output file; -: standard output")
	actor := set.Text("actor", "", "filter by actor: name, name@host:port, or PID")
	command.RunE = func(command *cobra.Command, args []string) error {
		if *output == "" {
			return cli.UsageError{Err: errors.New("flag --output is required: a file, or - for standard output")}
		}
		path, err := findRecording(args[0])
		if err != nil {
			return err
		}
		shrunk, err := shrink(path, *actor, command.ErrOrStderr())
		if err != nil {
			return err
		}
		if err := writeText(command.OutOrStdout(), *output, shrunk.Recording); err != nil {
			return err
		}
		out := command.OutOrStdout()
		if *output == "-" {
			out = command.ErrOrStderr()
		}
		_, err = fmt.Fprintf(out, "%s%d of %d turns of %s are left: %s\n", shrunk.Failure, shrunk.Turns, shrunk.Of, shrunk.Actor, *output)
		return err
	}
	return command
}

func shrink(path, actor string, out io.Writer) (*replay.Shrunk, error) {
	end := func() {}
	defer func() { end() }()
	return replay.Shrink(func() (replay.Source, error) { // It reads the recording several times, one after the other.
		end()
		source, err := replay.Open(path)
		if err != nil {
			end = func() {}
			return nil, err
		}
		shown := showProgress(source, out)
		end = func() { shown.end(); source.Close() }
		return shown, nil
	}, replayOptions(actor), nil)
}
