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
		Use:   "record HOST|FRAMEWORK",
		Short: "Record the actors of a running daemon or framework",
		Long: `Record the messages and effects of running actors, until --for has passed, --max_size is reached, or you press Ctrl-C. Each actor
first pauses for a snapshot of its state. ` + privacy + "\n\n" + hostHelp,
		Example: "  troupe trace record master --for=30s -o master.trace\n  troupe trace replay master.trace",
		Args:    cli.Arguments(1, 1, "a host, a framework, or master, marathon or chronos"),
	})
	set, r := flags.On(command.Flags()), recording{duration: 30 * time.Second, maxSize: 256 << 20}
	cluster := defineClusterFlags(set)
	set.DurationVar(&r.duration, "for", "duration of the recording, at most 1hrs")
	set.BytesVar(&r.maxSize, "max_size", "maximum size of each file, at most 1GB")
	set.StringVarP(&r.path, "output", "o", "", "file to create, or folder for a framework (default: NAME-TIME.trace)")
	command.RunE = func(command *cobra.Command, args []string) error {
		node, err := cluster.find(command.Context(), args[0])
		if err == nil {
			name := strings.NewReplacer(":", "-", "/", "-").Replace(args[0])
			r.path = cmp.Or(r.path, name+time.Now().UTC().Format("-20060102-150405")+".trace")
			err = node.record(command.Context(), r, command.OutOrStdout(), command.ErrOrStderr())
		}
		return cli.ForScripts(err)
	}
	return command
}

func (d daemon) record(ctx context.Context, r recording, out, notes io.Writer) error {
	err := r.save(ctx, d, observer.RecordingPath, url.Values{}, sync.OnceFunc(func() { r.announce(notes) }))
	if r.summary != nil {
		fmt.Fprintf(notes, "The longest pause of an actor was %s.\n", formatSeconds(r.summary.PauseSeconds))
	}
	r.printGaps(notes, "The recording")
	if r.isEmpty() {
		return cmp.Or(err, r.emptyError())
	}
	fmt.Fprintf(out, "Recorded %s. Replay it with `%s`.\n%s\n", units.FormatSize(r.size), text.ShellLine("troupe", "trace", "replay", r.path), privacy)
	return err
}

func (r *recording) announce(notes io.Writer) {
	fmt.Fprintf(notes, "Recording for %s; Ctrl-C stops earlier.\n", units.FormatDuration(r.duration))
}

func (r *recording) isEmpty() bool { return r.parts <= 1 }

// save writes the file, unless it would be empty. It keeps the file after an error, too: the messages before the end of a process
// are the most interesting ones. It calls running when the recording has begun, and with each heartbeat.
func (r *recording) save(ctx context.Context, node daemon, path string, query url.Values, running func()) error {
	// Other users may be able to read an existing file.
	file, err := os.OpenFile(r.path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("%w; choose a new file with --output", err)
	}
	query.Set("duration", units.FormatDuration(r.duration))
	query.Set("size", units.Bytes(r.maxSize).String())
	if err = r.download(ctx, node, path+"?"+query.Encode(), file, running); ctx.Err() != nil {
		err = nil // Ctrl-C is a regular end.
	}
	if err = cmp.Or(err, file.Close()); r.isEmpty() {
		return cmp.Or(err, os.Remove(r.path))
	}
	return err
}

func (r *recording) download(ctx context.Context, node daemon, target string, file io.Writer, running func()) error {
	body, err := node.open(ctx, http.MethodPost, target)
	if err != nil {
		return err
	}
	defer body.Close()
	for events := json.NewDecoder(body); r.summary == nil; {
		var event observer.Event
		switch err := events.Decode(&event); {
		case errors.Is(err, io.EOF):
			return errors.New("the recording ended early: the process has stopped responding")
		case err != nil:
			return fmt.Errorf("the recording ended early: read from %s: %w", node.endpoint.Address, err)
		case event.End != nil:
			r.summary = event.End
		case event.Data == nil:
			running()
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

func (r *recording) printGaps(notes io.Writer, subject string) {
	if r.summary == nil {
		return
	}
	if r.summary.Full {
		fmt.Fprintf(notes, "%s has reached --max_size=%s.\n", subject, units.Bytes(r.maxSize))
	}
	if r.summary.Dropped > 0 {
		reason := cmp.Or(cli.Printable(r.summary.ImageError), "the recorder or the connection was too slow")
		fmt.Fprintf(notes, "%s lacks %d of the turns: %s.\n", subject, r.summary.Dropped, reason)
	}
}

func (r *recording) emptyError() error {
	if r.summary != nil && r.summary.Full {
		return errors.New("nothing was recorded, because the first block is too large; raise --max_size")
	}
	return errors.New("no message was recorded; record for longer, or see whether `troupe actors` shows a stuck actor")
}
