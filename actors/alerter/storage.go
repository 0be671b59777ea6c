package alerter

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/trouble"
)

// storage tracks the differences between the alerter's state and the registry.
type storage struct {
	loaded bool
	// serial is the highest number in a key.
	serial  uint64
	dirty   ordered.Map[string, bool]
	writing bool
	// writeStarted is the start of the last write. Its success proves that this master was the leader at that time.
	writeStarted time.Time
	// responses wait until nothing is dirty.
	responses []response
}

type response struct {
	to      actors.PID
	message *alerts.AlertsChanged
}

const (
	loadRetry = 100 * time.Millisecond
	// maxWriteBytes keeps a write well below the limit of ZooKeeper, and maxWriteEntries does so for deletions.
	maxWriteBytes   = 128 << 10
	maxWriteEntries = 500
)

func receiverKey(name string) string { return "receiver-" + name }

// newKey returns a key that is sorted after the earlier ones of its kind.
func (s *storage) newKey(kind string) string {
	s.serial++
	return fmt.Sprintf("%s-%012d", kind, s.serial)
}

// changed schedules the write or deletion of an entry.
func (a *Alerter) changed(key string) { a.storage.dirty.Set(key, true) }

func (a *Alerter) load(ctx actors.Context) { ctx.Send(a.registrar, &local.ListAlertEntries{}) }

func (a *Alerter) entriesFetched(ctx actors.Context, fetched *local.EntriesFetched) {
	if a.storage.loaded {
		return
	}
	if fetched.Error != "" {
		ctx.After(loadRetry, &alerts.LoadDue{})
		return
	}
	a.storage.loaded = true
	for _, entry := range fetched.Entries {
		record := &alerts.Record{}
		_ = codec.UnmarshalWire(entry.Value, record) // The registrar has checked it.
		switch {
		case record.Receiver != nil:
			a.receivers.Set(entry.Key, &receiver{record: record.Receiver})
			continue
		case record.Silence != nil:
			a.silences.Set(entry.Key, record.Silence)
		case record.Problem.GetTrouble() != nil:
			migrate(record.Problem.Trouble)
			p := &problem{record: record.Problem, confirmed: true, lastSeen: ctx.Now().Unix()}
			p.blind = p.detection()
			a.problems.Set(entry.Key, p)
		}
		_, number, _ := strings.Cut(entry.Key, "-")
		serial, _ := strconv.ParseUint(number, 10, 64)
		a.storage.serial = max(a.storage.serial, serial)
	}
}

// migrate sets the observer of a problem that a master up to version 0.2.0 has stored. Its summary begins with the agent or framework.
func migrate(one *trouble.Trouble) {
	if source, _, found := strings.Cut(one.Summary, ": "); found && one.Observer == "" {
		one.Observer = source
	}
}

// recordAt returns nil if the registry must not have this entry.
func (a *Alerter) recordAt(key string) *alerts.Record {
	if r := a.receivers.Get(key); r != nil {
		return &alerts.Record{Receiver: r.record}
	}
	if silence := a.silences.Get(key); silence != nil {
		return &alerts.Record{Silence: silence}
	}
	if p := a.problems.Get(key); p != nil && p.confirmed {
		return &alerts.Record{Problem: p.record}
	}
	return nil
}

// store writes the next changes. When all are durable, it sends the responses and messages that depend on them.
func (a *Alerter) store(ctx actors.Context) {
	s := &a.storage
	if s.writing {
		return
	}
	if s.dirty.Len() == 0 {
		for _, waiting := range s.responses {
			ctx.Send(waiting.to, waiting.message)
		}
		s.responses = nil
		a.deliver(ctx)
	}
	if s.dirty.Len() > 0 { // deliver can request a write, too.
		a.write(ctx)
	}
}

func (a *Alerter) write(ctx actors.Context) {
	s := &a.storage
	change, size := &local.SetAlertEntries{}, 0
	for key := range s.dirty.All() {
		if size > maxWriteBytes || len(change.Put)+len(change.Delete) == maxWriteEntries {
			break
		}
		s.dirty.Delete(key)
		record := a.recordAt(key)
		if record == nil {
			change.Delete = append(change.Delete, key)
			continue
		}
		value, err := proto.MarshalOptions{Deterministic: true}.Marshal(record)
		if err != nil {
			ctx.Log().Error().Err(err).Str("key", key).Msg("failed to encode the state of notifications")
			continue
		}
		change.Put, size = append(change.Put, &local.Entry{Key: key, Value: value}), size+len(value)
	}
	s.writing, s.writeStarted = true, ctx.Now()
	ctx.Send(a.registrar, &local.ApplyRegistryOperation{Operation: &local.ApplyRegistryOperation_SetAlertEntries{SetAlertEntries: change}})
}

func (a *Alerter) entriesStored(ctx actors.Context, applied *local.RegistryOperationApplied) {
	if !a.storage.writing {
		return
	}
	a.storage.writing = false
	if applied.Error == "" {
		a.store(ctx)
		return
	}
	for _, waiting := range a.storage.responses {
		ctx.Send(waiting.to, refuse(statusUnavailable, "failed to write the masters' state: %s", applied.Error))
	}
	*a = Alerter{registrar: a.registrar, sender: a.sender}
	a.load(ctx)
}

// respond makes a change, and sends its response when it is durable.
func (a *Alerter) respond(ctx actors.Context, change func() *alerts.AlertsChanged) {
	if !a.storage.loaded {
		ctx.Reply(refuse(statusUnavailable, calls.NotLoaded))
		return
	}
	a.storage.responses = append(a.storage.responses, response{ctx.Sender(), change()})
	a.store(ctx)
}

// HTTP statuses of refusals.
const (
	statusNotFound    = 404
	statusConflict    = 409
	statusUnavailable = 503
)

func refuse(status uint32, format string, args ...any) *alerts.AlertsChanged {
	return &alerts.AlertsChanged{Status: status, Error: fmt.Sprintf(format, args...)}
}
