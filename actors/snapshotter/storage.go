package snapshotter

import (
	"cmp"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// storage contains the registry's entry. A cluster has none until snapshots are set up or declined.
type storage struct {
	loaded bool
	record *snapshots.Record
	// writing: a write is under way. dirty: the record has changed since it began.
	writing, dirty bool
	// responses wait until the record is durable.
	responses []response
}

type response struct {
	to      actors.PID
	outcome *snapshots.Outcome
}

const loadRetry = 100 * time.Millisecond

// settings returns nil before the first setup. They are replaced, never modified.
func (s *Snapshotter) settings() *snapshots.Settings { return s.storage.record.GetSettings() }

// mayBeDamaged reports whether the stored data can't be trusted until a check has read all of it.
func (s *Snapshotter) mayBeDamaged() bool {
	return s.storage.record.Damage != "" || s.storage.record.Unverified
}

// load reads the record. After a panic, it first waits for the end of the earlier jobs, because some jobs must run alone.
func (s *Snapshotter) load(ctx actors.Context) {
	if s.abandoning {
		ctx.Send(s.runner, &snapshots.AbandonJobs{})
	} else {
		ctx.Send(s.registrar, &local.GetSnapshotRecord{})
	}
}

func (s *Snapshotter) recordFetched(ctx actors.Context, fetched *local.EntriesFetched) {
	switch {
	case s.storage.loaded:
	case fetched.Error != "":
		ctx.After(loadRetry, &snapshots.LoadDue{})
	default:
		s.storage.loaded, s.storage.record = true, &snapshots.Record{}
		for _, entry := range fetched.Entries {
			_ = codec.UnmarshalWire(entry.Value, s.storage.record) // The registrar has checked it.
			for _, one := range s.storage.record.Failures {
				s.failures.Set(one.Subject, &failure{text: one.Error, since: one.Since, last: one.Since})
			}
		}
		if s.settings() != nil {
			s.tick(ctx)
		}
		s.remind(ctx)
		s.report(ctx)
	}
}

func (s *Snapshotter) store(ctx actors.Context) {
	if s.storage.dirty = s.storage.writing; s.storage.writing {
		return
	}
	value, _ := proto.MarshalOptions{Deterministic: true}.Marshal(s.storage.record) // All its texts were parts of valid messages.
	s.storage.writing = true
	ctx.Send(s.registrar, &local.ApplyRegistryOperation{
		Operation: &local.ApplyRegistryOperation_SetSnapshotRecord{SetSnapshotRecord: &local.SetSnapshotRecord{Value: value}},
	})
}

// recordStored needs no retry, because a failed write ends the term.
func (s *Snapshotter) recordStored(ctx actors.Context, applied *local.RegistryOperationApplied) {
	if s.storage.writing = false; s.storage.dirty && applied.Error == "" {
		s.store(ctx)
		return
	}
	for _, waiting := range s.storage.responses {
		if applied.Error != "" {
			waiting.outcome = refuse(statusUnavailable, "failed to write the masters' state: %s", applied.Error)
		}
		ctx.Send(waiting.to, waiting.outcome)
	}
	s.storage.responses = nil
}

// configure replaces the settings. Jobs with the former ones are canceled.
func (s *Snapshotter) configure(ctx actors.Context, msg *snapshots.Configure) {
	if !s.storage.loaded {
		ctx.Reply(refuse(statusUnavailable, calls.NotLoaded))
		return
	}
	former, settings, now := s.settings(), proto.CloneOf(msg.Settings), ctx.Now().Unix()
	settings.Owner, settings.Since = cmp.Or(former.GetOwner(), ctx.NewID()), now
	if settings.Repository != former.GetRepository() {
		s.storage.record = &snapshots.Record{Pruned: now, Checked: now, Unverified: true, Restores: s.storage.record.Restores}
		s.adopted = true
	}
	s.storage.record.Settings, s.storage.record.Missing = settings, nil
	s.abort(ctx, func(*job) bool { return true }, "`troupe snapshot setup` has changed the settings")
	s.catalog, s.failures, s.storage.record.Failures, s.stateSerial = catalog{}, ordered.Map[string, *failure]{}, nil, 0
	s.storage.responses = append(s.storage.responses, response{ctx.Sender(), &snapshots.Outcome{UnusedSecret: former.GetSecret()}})
	s.store(ctx)
	if former == nil {
		s.tick(ctx)
	} else {
		ctx.Send(s.runner, &snapshots.Survey{})
	}
	s.report(ctx)
}
