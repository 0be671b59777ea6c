package trace

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/actors/replay"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/memory"
	"github.com/troupe-project/troupe/messages/text"
	tracepb "github.com/troupe-project/troupe/messages/trace"
)

// replayFlags select the part to replay.
type replayFlags struct{ actor, turn *string }

func newReplayCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "replay FILE|DIR…",
		Short: "Replay recorded messages, and compare the effects",
		Long: `Send recorded messages to actors of this program, and compare every effect with the recorded one. The result is "N messages, N effects,
identical", or the first difference in each recording, with its context and the command to show it again. The exit status is 1 if there is
a difference, or if nothing could be replayed.

Other builds may make different decisions. If a recording from another build differs, the output names that build and the command to replay the
recording with it.`,
		Args: someRecordings,
	}
	set := flags.On(command.Flags())
	f := replayFlags{
		actor: set.Text("actor", "", "filter by actor: name, name@host:port, or PID"),
		turn:  set.Text("turn", "", "last turn to replay, which is also shown"),
	}
	command.RunE = func(command *cobra.Command, args []string) error {
		paths, err := findRecordings(args)
		if err != nil {
			return err
		}
		memory.ReduceGC() // Replayed turns create much garbage; collecting it would take a fifth of the time.
		return f.replay(command.OutOrStdout(), command.ErrOrStderr(), paths)
	}
	return command
}

func (f replayFlags) replay(out, progress io.Writer, paths []string) error {
	part, err := parseTurns(*f.turn)
	if err != nil {
		return err
	}
	options := replayOptions(*f.actor)
	options.Until = part.Last
	total := &replay.Result{}
	differs := false
	err = eachRecording(paths, func(path string) error {
		if len(paths) > 1 {
			fmt.Fprintf(out, "%s\n", path)
		}
		result, elsewhere, err := replayOne(path, options, progress)
		if result != nil {
			fmt.Fprint(out, result)
			total.Messages += result.Messages
			total.Effects += result.Effects
			if d := result.Difference; d != nil {
				differs = true
				fmt.Fprintf(out, "%sagain     troupe trace replay %s --actor='%s' --turn=%d\n", d, text.ShellLine(path), d.Actor.Text(), d.Turn.GetNumber())
			}
			if err != nil || result.Difference != nil {
				fmt.Fprint(out, elsewhere)
			}
		}
		if err == nil && *f.turn != "" && result.Difference == nil {
			err = f.showTurn(out, path)
		}
		return err
	})
	if len(paths) > 1 && total.Messages > 0 && !differs {
		fmt.Fprintf(out, "together: %s", total)
	}
	switch {
	case err != nil:
		return err
	case differs:
		return cli.ExitStatus(1)
	case total.Messages == 0 && *f.actor != "":
		return fmt.Errorf("nothing to replay: actor %s not found or unknown to this program", *f.actor)
	case total.Messages == 0:
		return errors.New("nothing to replay")
	}
	return nil
}

// replayOne replays a recording. elsewhere describes the build that created it, if it is another one.
func replayOne(path string, options replay.Options, progress io.Writer) (result *replay.Result, elsewhere string, err error) {
	source, err := replay.Open(path)
	if err != nil {
		return nil, "", err
	}
	elsewhere = requiredBuild(source.Header(), path)
	defer source.Close()
	shown := showProgress(source, progress)
	defer shown.end()
	result, err = replay.Run(shown, options)
	return result, elsewhere, err
}

// showTurn prints the selected turn.
func (f replayFlags) showTurn(out io.Writer, path string) error {
	show := showFlags{selection: noSelection(), effects: new(true), json: new(false)}
	*show.selection.actor, *show.selection.turns = *f.actor, *f.turn
	return show.show(out, []string{path})
}

// releases are the builds whose recordings may contain no revision, by the number of behaviors in their headers.
var releases = map[int]string{0: "da6e818", 19: "b10245a", 51: "e4025927"}

// revisionOf returns the commit of the build that created a recording; empty if it is unknown.
func revisionOf(header *tracepb.Header) string {
	if _, revision, named := strings.Cut(header.GetBuild(), " "); named && revision != "" {
		return revision
	}
	if header.GetRecording() == "" || header.GetVersion() != "" {
		return "" // a handwritten recording, or one of a build without a revision
	}
	return releases[len(header.GetBehaviours())]
}

// requiredBuild returns the build that created a recording and the command that replays it there; empty for
// recordings of this build.
func requiredBuild(header *tracepb.Header, path string) string {
	revision, own := revisionOf(header), cli.Build().GitSHA
	if revision == "" || own != "" && (strings.HasPrefix(revision, own) || strings.HasPrefix(own, revision)) {
		return ""
	}
	return fmt.Sprintf("made by   commit %s, which replays it as recorded:\n          go run github.com/troupe-project/troupe/cmd/troupe@%s trace replay %s\n",
		revision, revision, text.ShellLine(path))
}
