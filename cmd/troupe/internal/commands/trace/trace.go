// Package trace contains the subcommands of `troupe trace`, which read recordings of actors, and their common code for
// finding, filtering and reading recordings.
package trace

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/mattn/go-isatty"
	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	batchqueue "github.com/troupe-project/troupe/actors/framework/batch"
	"github.com/troupe-project/troupe/actors/framework/chronos"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/replay"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/specs"
	tracepb "github.com/troupe-project/troupe/messages/trace"
)

// NewCommand returns the command `troupe trace`.
func NewCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "trace",
		Short: "Create, inspect, compare and replay recordings of actors",
		Long: `Inspect, compare and replay recordings of the messages that actors received and sent. "troupe trace record" records a running daemon,
and --trace=DIR records one from its start. The arguments are files, directories, or text exports (see "troupe trace export").`,
	}
	command.AddCommand(
		newReplayCommand(), newShowCommand(), newDiffCommand(), newStatsCommand(),
		newShrinkCommand(), newExportCommand(),
	)
	return command
}

// someRecordings requires at least one argument.
func someRecordings(_ *cobra.Command, args []string) error {
	if len(args) == 0 {
		return cli.UsageError{Err: errors.New("a recording is required: a file or directory")}
	}
	return nil
}

// oneRecording requires exactly one argument.
func oneRecording(_ *cobra.Command, args []string) error {
	if len(args) != 1 {
		return cli.UsageError{Err: fmt.Errorf("expected one recording, a file or directory; got %d", len(args))}
	}
	return nil
}

// kinds returns the actors whose recordings can be replayed.
func kinds() map[actors.Kind]actors.Spec {
	kinds := specs.All()
	kinds[marathon.Kind] = marathon.Spec()
	kinds[chronos.Kind] = chronos.Spec()
	kinds[batchqueue.Kind] = framework.SpecOf(batchqueue.New)
	return kinds
}

// progress shows on a terminal how much of a recording has been read.
type progress struct {
	replay.Source
	out         io.Writer // nil if it is not a terminal
	begun, said time.Time
	turns       int
}

// progressInterval is the interval between updates.
const progressInterval = 200 * time.Millisecond

// showProgress shows the progress of reading source, if out is a terminal.
func showProgress(source replay.Source, out io.Writer) *progress {
	p := &progress{Source: source, begun: time.Now()}
	p.said = p.begun
	if file, ok := out.(*os.File); ok && isatty.IsTerminal(file.Fd()) {
		p.out = out
	}
	return p
}

func (p *progress) Next() (*tracepb.Record, error) {
	record, err := p.Source.Next()
	if p.out != nil && record.GetTurn() != nil {
		p.turns++
		if p.turns%1024 == 0 && time.Since(p.said) > progressInterval {
			p.say()
		}
	}
	return record, err
}

func (p *progress) say() {
	p.said = time.Now()
	fmt.Fprintf(p.out, "\r%d messages, %.0f a second\x1b[K", p.turns, float64(p.turns)/p.said.Sub(p.begun).Seconds())
}

// end removes the status line.
func (p *progress) end() {
	if p.out != nil && p.said != p.begun {
		fmt.Fprint(p.out, "\r\x1b[K")
	}
}
