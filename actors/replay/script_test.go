package replay_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/replay"
	"github.com/troupe-project/troupe/actors/replay/text"
	"github.com/troupe-project/troupe/messages/local"
)

// clerk executes commands and counts them.
type clerk struct {
	Seen  int64
	Timer actors.Timer
}

func (c *clerk) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
		ctx.Watch(ctx.Sender())
	case *wrapperspb.StringValue:
		c.Seen++
		for order := range strings.SplitSeq(msg.GetValue(), ", ") {
			c.obey(ctx, order)
		}
	}
}

func (c *clerk) obey(ctx actors.Context, order string) {
	self := ctx.Self()
	verb, object, _ := strings.Cut(order, " ")
	switch verb {
	case "reply":
		ctx.Reply(wrapperspb.String(object))
	case "tell":
		ctx.Send(actors.PID{Name: object, Address: self.Address}, wrapperspb.Int64(c.Seen))
	case "stamp":
		ctx.Reply(wrapperspb.String(ctx.NewID() + " " + ctx.Now().Format(time.RFC3339)))
	case "later":
		c.Timer = ctx.After(time.Second, wrapperspb.String(object))
	case "cancel":
		ctx.Cancel(c.Timer)
	case "hire":
		ctx.Watch(ctx.Spawn(object, "clerk", wrapperspb.String("hired")))
	case "fire":
		pid := actors.PID{Name: object, Address: self.Address, Incarnation: self.Incarnation}
		ctx.Unwatch(pid)
		ctx.Stop(pid)
	case "count":
		ctx.Count(object, c.Seen)
	case "panic":
		panic(fmt.Sprintf("%s after %d", object, c.Seen))
	case "overflow":
		if c.Seen > 3 {
			panic("overflow")
		}
	}
}

var kinds = map[actors.Kind]actors.Spec{
	"clerk":  {New: func(actors.Message) actors.Actor { return &clerk{} }},
	"broken": {New: func(actors.Message) actors.Actor { panic("out of order") }},
}

// TestScripts runs testdata/*.txt. The input of a command is a recording in text form without the common preface. If it
// is empty, the previous recording is used. The commands are:
//
//	replay [actor=NAME] [until=N]   prints the result of a replay
//	rerecord                        prints the recording with the current effects
//	cut [first=N] [last=N]          prints the section with these turns; images are shown as …
//	shrink                          prints the smallest recording with the same failure
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		if !strings.HasSuffix(path, ".txt") {
			return
		}
		var input string
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Input != "" {
				input = d.Input
			}
			out, err := run(t, d, input)
			if err != nil {
				out += "error: " + err.Error() + "\n"
			}
			return out
		})
	})
}

func run(t *testing.T, d *datadriven.TestData, input string) (string, error) {
	open := func() (replay.Source, error) { return read(input) }
	source, err := open()
	if err != nil {
		return "", err
	}
	options := replay.Options{Kinds: kinds}
	var part replay.Range
	for _, arg := range d.CmdArgs {
		switch arg.Key {
		case "actor":
			name := arg.Vals[0]
			options.Actor = func(pid actors.PID) bool { return pid.Name == name }
		case "until":
			d.ScanArgs(t, "until", &options.Until)
		case "first":
			d.ScanArgs(t, "first", &part.First)
		case "last":
			d.ScanArgs(t, "last", &part.Last)
		}
	}
	switch d.Cmd {
	case "replay":
		result, err := replay.Run(source, options)
		out := result.String()
		if result.Difference != nil {
			out += result.Difference.String()
		}
		return out, err
	case "rerecord":
		recording, err := replay.Rerecord(source, options)
		return write(t, recording), err
	case "cut":
		cut, err := replay.Extract(source, options, part)
		return write(t, cut.Recording) + strings.Join(append(cut.Stateless, ""), "\n"), err
	case "shrink":
		shrunk, err := replay.Shrink(open, options, nil)
		if err != nil {
			return "", err
		}
		return fmt.Sprintf("%d of %d turns: %s%s", shrunk.Turns, shrunk.Of, shrunk.Failure, write(t, shrunk.Recording)), nil
	}
	return "", fmt.Errorf("unknown command %s", d.Cmd)
}

// preface is the beginning of every recording in a script.
const preface = "troupe trace as text, format 1\n"

func read(input string) (replay.Source, error) {
	if !strings.HasPrefix(input, "header ") {
		input = `header {build:"1"}` + "\n" + input
	}
	return text.NewReader("recording", strings.NewReader(preface+input))
}

func write(t *testing.T, recording *replay.Recording) string {
	var out strings.Builder
	if err := text.Write(&out, recording.Header, recording.Records); err != nil {
		t.Fatal(err)
	}
	return images.ReplaceAllString(strings.TrimPrefix(out.String(), preface), "image\n …\n")
}

// The output omits images, because they change with the layout of the state and aren't readable.
var images = regexp.MustCompile(`image\n( .*\n)+`)
