package trace

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/actors/replay"
	"github.com/troupe-project/troupe/actors/trace"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/messages/codec"
	tracepb "github.com/troupe-project/troupe/messages/trace"
)

// showFlags select the output.
type showFlags struct {
	selection     *selection
	effects, json *bool
}

func newShowCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "show FILE|DIR…",
		Short: "Print the messages of a recording with their effects",
		Args:  someRecordings,
	}
	set := flags.On(command.Flags())
	f := showFlags{
		selection: defineSelection(set),
		effects:   set.Bool("effects", true, "print the effects of messages"),
		json:      set.Bool("json", false, "print one JSON object per message"),
	}
	command.RunE = func(command *cobra.Command, args []string) error {
		paths, err := findRecordings(args)
		if err != nil {
			return err
		}
		return f.show(command.OutOrStdout(), paths)
	}
	return command
}

// noSelection returns a filter that selects everything.
func noSelection() *selection {
	return defineSelection(flags.On(pflag.NewFlagSet("", pflag.ContinueOnError)))
}

func (f showFlags) show(to io.Writer, paths []string) (err error) {
	if f.selection.rangeOfTurns, err = parseTurns(*f.selection.turns); err != nil {
		return err
	}
	out := bufio.NewWriterSize(to, 1<<16)
	err = eachRecording(paths, func(path string) error {
		if len(paths) > 1 && !*f.json {
			fmt.Fprintf(out, "%s\n", path)
		}
		return f.showOne(out, path)
	})
	return cmp.Or(err, out.Flush())
}

func (f showFlags) showOne(out *bufio.Writer, path string) error {
	recording := ""
	return eachRecord(path, func(source replay.Source, record *actorRecord) error {
		header := source.Header()
		period, err := f.selection.period(header)
		if err != nil {
			return err
		}
		if header.GetRecording() != recording && *f.selection.actor == "" && f.showsEvents() {
			recording = header.GetRecording()
			fmt.Fprintln(out, describeHeader(header))
		}
		turn := record.GetTurn()
		switch {
		case turn == nil:
			return f.event(out, record)
		case !f.selection.has(record.actor, turn, period):
			return nil
		case *f.json:
			return json.NewEncoder(out).Encode(newShownTurn(record.actor, turn, *f.effects))
		}
		return f.turn(out, record.actor, turn)
	})
}

func (f showFlags) turn(out io.Writer, actor *recordedActor, turn *tracepb.Turn) error {
	_, err := fmt.Fprintln(out, replay.DescribeTurn(actor.name, turn))
	if !*f.effects || err != nil {
		return err
	}
	for _, effect := range turn.GetEffects() {
		fmt.Fprintln(out, "    "+replay.DescribeEffect(effect))
	}
	if panicked := turn.GetPanicked(); panicked != "" {
		_, err = fmt.Fprintf(out, "    panic: %s\n", panicked)
	}
	return err
}

// describeHeader describes the node, its build and its flags.
func describeHeader(header *tracepb.Header) string {
	line := "- recording " + header.GetRecording()
	if header.GetMagic() == "" {
		return line + ", damaged header"
	}
	line += fmt.Sprintf(" of %s, build %s, started %s", header.GetNode(), header.GetBuild(),
		time.Unix(0, header.GetStartedNanos()).UTC().Format(time.RFC3339))
	for _, name := range slices.Sorted(maps.Keys(header.GetFlags())) {
		line += fmt.Sprintf(" --%s=%s", name, header.GetFlags()[name])
	}
	return line
}

// showsEvents reports whether to show records other than turns, which is the case unless turns are selected by their
// contents.
func (f showFlags) showsEvents() bool {
	s := f.selection
	return !*f.json && !s.byContent() && *s.turns == "" && *s.from == "" && *s.to == ""
}

// event prints a record other than a turn.
func (f showFlags) event(out io.Writer, record *actorRecord) error {
	if !f.showsEvents() || !f.selection.hasActor(record.actor.pid) {
		return nil
	}
	var err error
	switch kind := record.GetRecord().(type) {
	case *tracepb.Record_LifeBegun:
		begins := "begins"
		if kind.LifeBegun.GetHasImage() {
			begins = fmt.Sprintf("continues from an image of %d bytes", len(kind.LifeBegun.GetImage()))
		}
		if restarts := kind.LifeBegun.GetRestarts(); restarts > 0 {
			begins += fmt.Sprintf(", after %d restarts", restarts)
		}
		_, err = fmt.Fprintf(out, "- %s, %s, %s\n", record.actor.pid, record.actor.kind, begins)
	case *tracepb.Record_LifeEnded:
		_, err = fmt.Fprintf(out, "- %s ends\n", record.actor.pid)
	case *tracepb.Record_Gap:
		_, err = fmt.Fprintf(out, "- %s: gap in the recording\n", record.actor.pid)
	}
	return err
}

// shownTurn is a turn in the output of `trace show --json`.
type shownTurn struct {
	Turn     uint64        `json:"turn"`
	Time     string        `json:"time"`
	Actor    string        `json:"actor"`
	Kind     string        `json:"kind,omitempty"`
	From     string        `json:"from,omitempty"`
	Timer    uint64        `json:"timer,omitempty"`
	Received *shownMessage `json:"received,omitempty"`
	Effects  []shownEffect `json:"effects,omitempty"`
	Panicked string        `json:"panicked,omitempty"`
}

// shownMessage is a message with its type. Messages of unknown types are in base64.
type shownMessage struct {
	Type    string          `json:"type"`
	Message json.RawMessage `json:"message,omitempty"`
	Content []byte          `json:"content,omitempty"`
}

// shownEffect is an effect. One of the fields up to Counted is set.
type shownEffect struct {
	SentTo    string        `json:"sent_to,omitempty"`
	After     string        `json:"after,omitempty"`
	Timer     uint64        `json:"timer,omitempty"`
	Cancelled uint64        `json:"cancelled,omitempty"`
	Spawned   string        `json:"spawned,omitempty"`
	Kind      string        `json:"kind,omitempty"`
	Watched   string        `json:"watched,omitempty"`
	Unwatched string        `json:"unwatched,omitempty"`
	Stopped   string        `json:"stopped,omitempty"`
	ID        string        `json:"id,omitempty"`
	Counted   string        `json:"counted,omitempty"`
	N         int64         `json:"n,omitempty"`
	Message   *shownMessage `json:"message,omitempty"`
}

func newShownTurn(actor *recordedActor, turn *tracepb.Turn, effects bool) shownTurn {
	shown := shownTurn{
		Turn: turn.GetNumber(), Time: time.Unix(0, turn.GetNowNanos()).UTC().Format(time.RFC3339Nano), Actor: actor.pid, Kind: actor.kind,
		From: turn.GetFrom(), Timer: turn.GetTimer(), Received: newShownMessage(turn.GetMessage()), Panicked: turn.GetPanicked(),
	}
	if effects {
		for _, effect := range turn.GetEffects() {
			shown.Effects = append(shown.Effects, newShownEffect(effect))
		}
	}
	return shown
}

func newShownMessage(payload *tracepb.Payload) *shownMessage {
	if payload.GetType() == "" {
		return nil
	}
	shown := &shownMessage{Type: payload.GetType()}
	if msg, err := trace.Unmarshal(payload); err == nil {
		shown.Message = codec.AppendJSON(nil, msg)
	} else {
		shown.Content = payload.GetContent()
	}
	return shown
}

func newShownEffect(effect *tracepb.Effect) shownEffect {
	switch e := effect.GetEffect().(type) {
	case *tracepb.Effect_Sent_:
		return shownEffect{SentTo: e.Sent.GetTo(), Message: newShownMessage(e.Sent.GetMessage())}
	case *tracepb.Effect_TimerSet_:
		after := time.Duration(e.TimerSet.GetAfterNanos()).String()
		return shownEffect{After: after, Timer: e.TimerSet.GetTimer(), Message: newShownMessage(e.TimerSet.GetMessage())}
	case *tracepb.Effect_TimerCancelled:
		return shownEffect{Cancelled: e.TimerCancelled}
	case *tracepb.Effect_Spawned_:
		return shownEffect{Spawned: e.Spawned.GetPid(), Kind: e.Spawned.GetKind(), Message: newShownMessage(e.Spawned.GetConfig())}
	case *tracepb.Effect_Watched:
		return shownEffect{Watched: e.Watched}
	case *tracepb.Effect_Unwatched:
		return shownEffect{Unwatched: e.Unwatched}
	case *tracepb.Effect_Stopped:
		return shownEffect{Stopped: e.Stopped}
	case *tracepb.Effect_IdDrawn:
		return shownEffect{ID: e.IdDrawn}
	case *tracepb.Effect_Counted_:
		return shownEffect{Counted: e.Counted.GetName(), N: e.Counted.GetN()}
	}
	return shownEffect{}
}
