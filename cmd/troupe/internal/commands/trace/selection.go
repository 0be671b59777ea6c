package trace

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/replay"
	"github.com/troupe-project/troupe/actors/trace"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	tracepb "github.com/troupe-project/troupe/messages/trace"
	"github.com/troupe-project/troupe/messages/units"
)

// selection is a filter for turns.
type selection struct {
	actor, task, framework, agent, messageType *string
	from, to, turns                            *string
	rangeOfTurns                               replay.Range
}

func defineSelection(set *flags.Set) *selection {
	return &selection{
		actor:       set.Text("actor", "", "filter by actor: name, name@host:port, or PID"),
		task:        set.Text("task", "", "filter by task id"),
		framework:   set.Text("framework", "", "filter by framework id"),
		agent:       set.Text("agent", "", "filter by agent id"),
		messageType: set.Text("type", "", "filter by type of received or sent messages, such as OfferRescinded or local.AddAgent"),
		from:        set.Text("from", "", "start time: 2026-01-31T15:04:05Z, or 15:04:05 on the day the recording begins (UTC)"),
		to:          set.Text("to", "", "end time"),
		turns:       set.Text("turn", "", "filter by turn or range of turns: 7, 7-9, 7-, -9"),
	}
}

func parseTurns(text string) (replay.Range, error) {
	first, last, isRange := strings.Cut(text, "-")
	if !isRange {
		last = first
	}
	var parsed replay.Range
	for _, end := range []struct {
		text string
		into *uint64
	}{{first, &parsed.First}, {last, &parsed.Last}} {
		if end.text == "" {
			continue
		}
		n, err := strconv.ParseUint(end.text, 10, 64)
		if err != nil {
			return parsed, cli.UsageError{Err: fmt.Errorf("flag --turn=%s: expected a number such as 7, or a range such as 7-9, 7- or -9", text)}
		}
		*end.into = n
	}
	if parsed.Last != 0 && parsed.First > parsed.Last {
		return parsed, cli.UsageError{Err: fmt.Errorf("flag --turn=%s: the range ends before it begins", text)}
	}
	return parsed, nil
}

// period is the time between --from and --to in a recording.
type period struct{ from, to int64 }

func (s *selection) period(header *tracepb.Header) (period, error) {
	p := period{from: -1 << 63, to: 1<<63 - 1}
	for _, end := range []struct {
		flag, text string
		into       *int64
	}{{"from", *s.from, &p.from}, {"to", *s.to, &p.to}} {
		if end.text == "" {
			continue
		}
		at, err := units.ParseTime(end.text, time.Unix(0, header.GetStartedNanos()).UTC())
		if err != nil {
			return p, cli.UsageError{Err: fmt.Errorf("flag --%s: %w", end.flag, err)}
		}
		*end.into = at.UnixNano()
	}
	return p, nil
}

// hasActor reports whether the actor with this PID is selected.
func (s *selection) hasActor(text string) bool {
	if *s.actor == "" {
		return true
	}
	pid, err := actors.ParsePID(text)
	return err == nil && isActor(*s.actor, pid)
}

// byContent reports whether the filter depends on the contents of turns.
func (s *selection) byContent() bool {
	return *s.task != "" || *s.framework != "" || *s.agent != "" || *s.messageType != ""
}

// has reports whether a turn is selected.
func (s *selection) has(actor *recordedActor, turn *tracepb.Turn, p period) bool {
	return s.rangeOfTurns.Has(turn.GetNumber()) && turn.GetNowNanos() >= p.from && turn.GetNowNanos() <= p.to &&
		s.hasActor(actor.pid) && (!s.byContent() || s.hasContent(turn))
}

func (s *selection) hasContent(turn *tracepb.Turn) bool {
	for _, wanted := range []struct {
		flag string
		has  func(*tracepb.Payload) bool
	}{
		{*s.messageType, func(p *tracepb.Payload) bool { return isType(*s.messageType, p.GetType()) }},
		{*s.task, func(p *tracepb.Payload) bool { return mentions(p, "mesos.v1.TaskID", "task_id", *s.task) }},
		{*s.framework, func(p *tracepb.Payload) bool {
			return mentions(p, "mesos.v1.FrameworkID", "framework_id", *s.framework)
		}},
		{*s.agent, func(p *tracepb.Payload) bool { return mentions(p, "mesos.v1.AgentID", "agent_id", *s.agent) }},
	} {
		if wanted.flag != "" && !slices.ContainsFunc(payloadsOf(turn), wanted.has) {
			return false
		}
	}
	return true
}

// isType reports whether a flag matches a message type, completely or by its last parts.
func isType(flag, full string) bool { return full == flag || strings.HasSuffix(full, "."+flag) }

// mentions reports whether a message contains an ID: in a field of that type, or in a string field with that name.
func mentions(payload *tracepb.Payload, idType protoreflect.FullName, field protoreflect.Name, id string) bool {
	if !bytes.Contains(payload.GetContent(), []byte(id)) {
		return false
	}
	msg, err := trace.Unmarshal(payload)
	return err == nil && msg != nil && mentioned(msg.ProtoReflect(), idType, field, id)
}

func mentioned(m protoreflect.Message, idType protoreflect.FullName, name protoreflect.Name, id string) (found bool) {
	isID := m.Descriptor().FullName() == idType
	m.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		each := func(value protoreflect.Value, field protoreflect.FieldDescriptor, isNamed bool) {
			switch {
			case field.Message() != nil:
				found = found || mentioned(value.Message(), idType, name, id)
			case field.Kind() == protoreflect.StringKind && isNamed:
				found = found || value.String() == id
			}
		}
		isNamed := isID || field.Name() == name || field.Name() == name+"s"
		switch {
		case field.IsList():
			for i := range value.List().Len() {
				each(value.List().Get(i), field, isNamed)
			}
		case field.IsMap():
			value.Map().Range(func(_ protoreflect.MapKey, v protoreflect.Value) bool {
				each(v, field.MapValue(), isNamed)
				return !found
			})
		default:
			each(value, field, isNamed)
		}
		return !found
	})
	return found
}

// recordedActor is an actor in a recording.
type recordedActor struct {
	name string // unique within its node
	pid  string
	kind string
}

// actorRecord is a record with its actor.
type actorRecord struct {
	*tracepb.Record
	actor *recordedActor
}

// follow returns a record with its actor, and updates the map of known actors.
func follow(recorded map[uint64]*recordedActor, record *tracepb.Record) *actorRecord {
	if begun := record.GetLifeBegun(); begun != nil {
		recorded[begun.GetActor()] = &recordedActor{name: actors.NameOf(begun.GetPid()), pid: begun.GetPid(), kind: begun.GetKind()}
	}
	actor := recorded[actorNumber(record)]
	if actor == nil {
		actor = &recordedActor{name: "unknown", pid: "unknown"}
	}
	return &actorRecord{record, actor}
}

func actorNumber(record *tracepb.Record) uint64 {
	switch record := record.GetRecord().(type) {
	case *tracepb.Record_LifeBegun:
		return record.LifeBegun.GetActor()
	case *tracepb.Record_Turn:
		return record.Turn.GetActor()
	case *tracepb.Record_LifeEnded:
		return record.LifeEnded.GetActor()
	case *tracepb.Record_Gap:
		return record.Gap.GetActor()
	}
	return 0
}

// replayOptions returns the options for replaying one actor, or all actors if the flag is empty.
func replayOptions(actor string) replay.Options {
	options := replay.Options{Kinds: kinds()}
	if actor != "" {
		options.Actor = func(pid actors.PID) bool { return isActor(actor, pid) }
	}
	return options
}

// isActor reports whether a flag matches a PID: by name, by name and address, or completely.
func isActor(flag string, pid actors.PID) bool {
	return flag == pid.Name || flag == pid.String() || flag == pid.Text()
}

// payloadsOf returns all messages of a turn, beginning with the received one.
func payloadsOf(turn *tracepb.Turn) []*tracepb.Payload {
	payloads := []*tracepb.Payload{turn.GetMessage()}
	for _, effect := range turn.GetEffects() {
		switch e := effect.GetEffect().(type) {
		case *tracepb.Effect_Sent_:
			payloads = append(payloads, e.Sent.GetMessage())
		case *tracepb.Effect_TimerSet_:
			payloads = append(payloads, e.TimerSet.GetMessage())
		case *tracepb.Effect_Spawned_:
			payloads = append(payloads, e.Spawned.GetConfig())
		}
	}
	return payloads
}

// findRecordings returns the recordings for the arguments.
func findRecordings(args []string) ([]string, error) {
	var found []string
	for _, arg := range args {
		all, err := recordingsIn(arg)
		if err != nil {
			return nil, err
		}
		found = append(found, all...)
	}
	return found, nil
}

// findRecording returns the recording for an argument, for commands that support only one.
func findRecording(arg string) (string, error) {
	all, err := recordingsIn(arg)
	if len(all) > 1 {
		err = cli.UsageError{Err: fmt.Errorf("%s has recordings of several nodes; use one of %s", arg, strings.Join(all, ", "))}
	}
	if err != nil {
		return "", err
	}
	return all[0], nil
}

// recordingsIn returns a file or directory with a recording. A directory without recording files can contain
// subdirectories with recordings, as created by `troupe local --trace=DIR` for each node.
func recordingsIn(path string) ([]string, error) {
	info, err := os.Stat(path)
	if err != nil || !info.IsDir() {
		return []string{path}, err
	}
	entries, err := os.ReadDir(path)
	if err != nil || holdsFiles(entries) {
		return []string{path}, err
	}
	var nested []string
	for _, entry := range entries {
		below := filepath.Join(path, entry.Name())
		if files, err := os.ReadDir(below); err == nil && holdsFiles(files) {
			nested = append(nested, below)
		}
	}
	if nested == nil {
		return []string{path}, nil
	}
	return nested, nil
}

// holdsFiles reports whether any entry may be a recording file.
func holdsFiles(entries []fs.DirEntry) bool {
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return filepath.Ext(e.Name()) == extension && !e.IsDir() })
}

// extension is the extension of recording files.
const extension = ".trace"

// eachRecording calls read for each recording. After an error it continues with the next one, since a killed node
// leaves several incomplete recordings. It returns all errors, one per line. Only an error in the command line ends it
// immediately.
func eachRecording(paths []string, read func(path string) error) error {
	var unread []error
	for _, path := range paths {
		err := read(path)
		if errors.As(err, new(cli.UsageError)) {
			return err
		}
		unread = append(unread, err)
	}
	return errors.Join(unread...)
}

// eachRecord calls take for every readable record, and then returns the error, if any.
func eachRecord(path string, take func(source replay.Source, record *actorRecord) error) error {
	source, err := replay.Open(path)
	if err != nil {
		return err
	}
	defer source.Close()
	names := map[uint64]*recordedActor{}
	for {
		record, err := source.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if err := take(source, follow(names, record)); err != nil {
			return err
		}
	}
}
