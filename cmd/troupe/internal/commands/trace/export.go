package trace

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/actors/replay"
	"github.com/troupe-project/troupe/actors/replay/text"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/messages/durable"
)

func newExportCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "export FILE|DIR -o OUT.trace.txt",
		Short: "Export a recording, or a part of it, as text",
		Long: `Export a recording as text, for reading, for comparison, or as a test case. The export is lossless, and all trace commands can read it. A part
that begins in the middle of an actor's life starts with a snapshot of the state of the actor. If this build can't replay the recording up to
that point, the part has no snapshot, and can be read but not replayed.`,
		Args: oneRecording,
	}
	set := flags.On(command.Flags())
	out := set.StringP("output", "o", "", "output file; -: standard output")
	actor := set.Text("actor", "", "filter by actor: name, name@host:port, or PID")
	turns := set.Text("turn", "", "filter by turn or range of turns: 7, 7-9, 7-, -9")
	command.RunE = func(command *cobra.Command, args []string) error {
		if *out == "" {
			return cli.UsageError{Err: errors.New("flag --output is required: a file, or - for standard output")}
		}
		part, err := parseTurns(*turns)
		if err != nil {
			return err
		}
		path, err := findRecording(args[0])
		if err != nil {
			return err
		}
		recording, err := cut(path, *actor, part, command.ErrOrStderr())
		if recording == nil || len(recording.Records) == 0 {
			return cmp.Or(err, errors.New("no turns match the filter"))
		}
		return cmp.Or(writeText(command.OutOrStdout(), *out, recording), err)
	}
	return command
}

// cut returns the selected part. If it contains all turns, no replay is necessary.
func cut(path, actor string, part replay.Range, progress io.Writer) (*replay.Recording, error) {
	source, err := replay.Open(path)
	if err != nil {
		return nil, err
	}
	defer source.Close()
	shown := showProgress(source, progress)
	defer shown.end()
	if part == (replay.Range{}) && actor == "" {
		return replay.Load(shown)
	}
	exported, err := replay.Extract(shown, replayOptions(actor), part)
	for _, line := range exported.Stateless {
		fmt.Fprintf(progress, "exported without a snapshot: %s\n", line)
	}
	return exported.Recording, err
}

// writeText writes a recording as text to a file atomically; "-" means out.
func writeText(out io.Writer, path string, recording *replay.Recording) error {
	if path == "-" {
		return text.Write(out, recording.Header, recording.Records)
	}
	err := durable.File{Path: path, Mode: 0o644}.Stream(func(file *os.File) error { return text.Write(file, recording.Header, recording.Records) })
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}
