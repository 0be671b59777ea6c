package observe

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/observer"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/units"
)

const privacy = "Keep the file private: secrets are masked, but commands and plain environment variables aren't."

// recording is a run of `troupe trace record`.
type recording struct {
	path     string
	duration time.Duration
	maxSize  int64

	size    int64
	parts   int // The first one is the header.
	summary *observer.Summary
}

// NewRecordCommand returns `troupe trace record`.
func NewRecordCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "record HOST",
		Short: "Record the actors of a running daemon",
		Long: `Record the messages and effects of a running daemon's actors, until --for has passed, --max_size is reached, or you press Ctrl-C. Each actor
first pauses for a snapshot of its state. ` + privacy + "\n\n" + hostHelp,
		Example: "  troupe trace record master --for=30s -o master.trace\n  troupe trace replay master.trace",
		Args:    cli.Arguments(1, 1, "a host, or master, marathon or chronos"),
	})
	set, r := flags.On(command.Flags()), recording{duration: 30 * time.Second, maxSize: 256 << 20}
	cluster := defineClusterFlags(set)
	set.DurationVar(&r.duration, "for", "duration of the recording, at most 1hrs")
	set.BytesVar(&r.maxSize, "max_size", "maximum size of the file, at most 1GB")
	set.StringVarP(&r.path, "output", "o", "", "file to create (default: HOST-TIME.trace)")
	command.RunE = func(command *cobra.Command, args []string) error {
		node, err := cluster.find(command.Context(), args[0])
		if err == nil {
			r.path = cmp.Or(r.path, strings.ReplaceAll(args[0], ":", "-")+time.Now().UTC().Format("-20060102-150405")+".trace")
			err = r.run(command.Context(), node, command.OutOrStdout(), command.ErrOrStderr())
		}
		return cli.ForScripts(err)
	}
	return command
}

// run keeps the file after an error, too: the messages before the end of a daemon are the most interesting ones.
func (r *recording) run(ctx context.Context, node daemon, out, notes io.Writer) error {
	// Other users may be able to read an existing file.
	file, err := os.OpenFile(r.path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("%w; choose a new file with --output", err)
	}
	if err = r.download(ctx, node, file, notes); ctx.Err() != nil {
		err = nil // Ctrl-C is a regular end.
	}
	err = cmp.Or(err, file.Close())
	if r.summary != nil {
		r.printSummary(notes)
	}
	if r.parts <= 1 {
		return cmp.Or(err, os.Remove(r.path), r.emptyError())
	}
	fmt.Fprintf(out, "Recorded %s. Replay it with `%s`.\n%s\n", units.FormatSize(r.size), text.ShellLine("troupe", "trace", "replay", r.path), privacy)
	return err
}

func (r *recording) download(ctx context.Context, node daemon, file, notes io.Writer) error {
	limits := url.Values{"duration": {units.FormatDuration(r.duration)}, "size": {units.Bytes(r.maxSize).String()}}
	body, err := node.open(ctx, http.MethodPost, observer.RecordingPath+"?"+limits.Encode())
	if err != nil {
		return err
	}
	defer body.Close()
	announce := sync.OnceFunc(func() {
		fmt.Fprintf(notes, "Recording for %s; Ctrl-C stops earlier.\n", units.FormatDuration(r.duration))
	})
	for events := json.NewDecoder(body); r.summary == nil; {
		var event observer.Event
		switch err := events.Decode(&event); {
		case err != nil:
			return fmt.Errorf("the recording ended early: read from %s: %w", node.endpoint.Address, err)
		case event.End != nil:
			r.summary = event.End
		case event.Data == nil:
			announce()
		default:
			if _, err := file.Write(event.Data); err != nil {
				return err
			}
			r.size += int64(len(event.Data))
			r.parts++
		}
	}
	if r.summary.Error != "" {
		return errors.New("the recording ended early: " + cli.Printable(r.summary.Error))
	}
	return nil
}

func (r *recording) printSummary(notes io.Writer) {
	fmt.Fprintf(notes, "The longest pause of an actor was %s.\n", formatSeconds(r.summary.PauseSeconds))
	if r.summary.Full {
		fmt.Fprintf(notes, "The recording has reached --max_size=%s.\n", units.Bytes(r.maxSize))
	}
	if r.summary.Dropped > 0 {
		reason := cmp.Or(cli.Printable(r.summary.ImageError), "the recorder or the connection was too slow")
		fmt.Fprintf(notes, "warning: the recording lacks %d of the turns: %s\n", r.summary.Dropped, reason)
	}
}

func (r *recording) emptyError() error {
	if r.summary != nil && r.summary.Full {
		return errors.New("nothing was recorded, because the first block is too large; raise --max_size")
	}
	return errors.New("no message was recorded; record for longer, or see whether `troupe actors` shows a stuck actor")
}
