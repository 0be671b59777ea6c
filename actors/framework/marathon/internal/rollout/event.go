package rollout

import (
	"slices"

	"google.golang.org/protobuf/proto"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Event is one of the types in this file.
type Event interface{ apply(r *pb.RolloutRecord) }

// Handle applies an event to the state, and reports whether the state has changed. The first event is Begun or Adopted.
func Handle(r *pb.RolloutRecord, event Event) (changed bool) {
	before := proto.CloneOf(r)
	event.apply(r)
	r.Held = slices.DeleteFunc(r.Held, func(slots *pb.Slots) bool { return slots.Count <= 0 })
	return !proto.Equal(before, r)
}

// Begun means that an app has a new target. If the target only scales the app, the rollout continues in its phase, except as in stop
// and scaleDown.
type Begun[I Instance] struct {
	App    App[I]
	Target *pb.AppVersion
	Eager  bool
	// Had is the number of instances that the app has wanted until now.
	Had int
}

func (e Begun[I]) apply(r *pb.RolloutRecord) {
	previous := r.Target
	if r.Format, r.Target = Format, e.Target; r.Stable != nil && r.Stable.Configuration == e.Target.Configuration {
		r.Stable = proto.CloneOf(e.Target)
	}
	if previous != nil && previous.Configuration == e.Target.Configuration {
		if previous.Version != e.Target.Version {
			r.FormerSize = int32(e.Had)
		}
		switch {
		case e.App.Wanted >= e.Had, r.Phase == pb.RolloutRecord_COMPLETE, IsFrozen(r):
		case e.App.Wanted == 0 && !e.App.Elastic:
			e.stop(r)
		case !e.App.Named:
			e.scaleDown(r)
		}
		return
	}
	enter(r, pb.RolloutRecord_PROGRESSING)
	r.Eager, r.Advanced, r.Size, r.FormerSize = e.Eager, nil, 0, 0
	r.Held = slices.DeleteFunc(r.Held, func(slots *pb.Slots) bool { return e.Eager || e.App.Named != (slots.Name != "") })
	if e.Eager {
		return
	}
	occupied := e.App // A canary that was promoted before it was ready doesn't take the slot of a missing instance.
	occupied.Instances = slices.DeleteFunc(slices.Clone(e.App.Instances), func(i I) bool {
		return i.Facts().Configuration == e.Target.Configuration && !i.Facts().Ready
	})
	holdOccupied(r, occupied)
	if empty := e.Had - Count(r.Held); empty > 0 && previous != nil && !e.App.Named {
		hold(r, "", previous, empty)
	}
	ready, _ := countReady(r, e.App.Instances)
	for _, slots := range r.Held {
		switch slots.Configuration {
		case r.Target.Configuration:
			slots.Count = 0
		case r.Stable.GetConfiguration():
			slots.Broken = max(0, slots.Count-ready[slots])
		default: // Another version is worth keeping only where it works.
			slots.Count, slots.Broken = min(slots.Count, ready[slots]), 0
		}
	}
}

// stop freezes an update while only older instances are ready. Their slots are then held through the stop. Otherwise, the rollout would
// be complete, and the next start would give all slots a target that has never worked.
func (e Begun[I]) stop(r *pb.RolloutRecord) {
	if held, ready := countReady(r, e.App.Instances); !r.Eager && len(held) > 0 && ready+e.App.Finished == 0 {
		r.Phase, r.Reason, r.Ready = pb.RolloutRecord_FAILED, pb.RolloutRecord_SCALED_DOWN, 0
	}
}

// scaleDown freezes an update whose strategy could stop ready instances at the smaller size. These would pay for the unready slots, and
// the target would get their files. An eager rollout holds its slots from now on. Observed lets a target continue that works.
func (e Begun[I]) scaleDown(r *pb.RolloutRecord) {
	held, ready := countReady(r, e.App.Instances)
	old := 0
	for _, count := range held { // any order: this is a sum
		old += int(count)
	}
	if old == 0 || min(old+ready, e.App.Wanted) <= e.App.Strategy.Limits(r.Target.Version, e.App.Wanted).Minimum {
		return
	}
	r.Phase, r.Reason, r.Ready = pb.RolloutRecord_FAILED, pb.RolloutRecord_SCALED_DOWN, int32(ready+e.App.Finished)
	if r.Eager {
		r.Eager, r.Size = false, int32(e.App.Wanted)
		holdFormer(r, e.App)
	}
}

// Resumed means that a request asks for the target itself, and not only for a size.
type Resumed struct{}

func (Resumed) apply(r *pb.RolloutRecord) {
	if r.Reason == pb.RolloutRecord_SCALED_DOWN {
		enter(r, pb.RolloutRecord_PROGRESSING)
	}
}

// Adopted is the first event for an app that was stored without a rollout. No slot counts as broken, because an update in progress may be
// the cause of its failure.
type Adopted[I Instance] struct {
	App App[I]
	// Stable is nil if no version has worked.
	Stable, Target *pb.AppVersion
	Eager          bool
	// HasFiles means that the target may already have changed the files of an empty slot, which therefore has advanced.
	HasFiles bool
}

func (e Adopted[I]) apply(r *pb.RolloutRecord) {
	r.Format, r.Stable, r.Target, r.Eager = Format, e.Stable, e.Target, e.Eager
	if !e.Eager {
		holdFormer(r, e.App)
	}
	if enter(r, pb.RolloutRecord_COMPLETE); e.App.Deploying || len(r.Held) > 0 {
		enter(r, pb.RolloutRecord_PROGRESSING)
	}
	switch {
	case !e.HasFiles, r.Phase == pb.RolloutRecord_COMPLETE:
	case e.App.Elastic: // Its empty slots can't be told from those that are added later.
		r.Stable = nil
	case e.App.Named:
		followNames(r, e.App)
	default:
		r.Size = int32(e.App.Wanted)
	}
}

// Observed means that the instances or the size of an app may have changed.
type Observed[I Instance] struct {
	App App[I]
	// Updated means that the app has all its instances, and that they are ready with the target.
	Updated bool
	// Fixed means that the stable version can't have more instances than it had, because of its volumes.
	Fixed bool
}

func (e Observed[I]) apply(r *pb.RolloutRecord) {
	app := e.App
	held, ready := countReady(r, app.Instances)
	working, isStopped := ready+app.Finished, app.Wanted == 0 && !app.Elastic
	if r.Phase != pb.RolloutRecord_COMPLETE {
		hasDroppedUnready := r.Reason == pb.RolloutRecord_SCALED_DOWN && Count(r.Held)+ready == app.Wanted &&
			!slices.ContainsFunc(app.Instances, isUnready)
		lacksNothing := hasDroppedUnready || hasLostUnready(r, app, ready) || e.Updated && !app.Elastic
		if working > int(r.Ready) || working > 0 && lacksNothing {
			enter(r, pb.RolloutRecord_PROGRESSING)
		}
		switch {
		case r.Eager, isStopped:
		case app.Named:
			followNames(r, app)
		default:
			if added := app.Wanted - int(r.Size); added > 0 && addsStable(r) && !e.Fixed {
				hold(r, "", r.Stable, added)
			}
			r.Size = int32(app.Wanted)
			shrink(r, max(0, app.Wanted-ready), held)
		}
		for _, slots := range r.Held {
			slots.Broken = min(slots.Broken, max(0, slots.Count-held[slots]))
		}
	}
	// Slots can still be held here if their hosts are lost, or if the app is stopped.
	if (e.Updated || isStopped) && (Count(r.Held) == 0 || r.Phase != pb.RolloutRecord_FAILED && (working > 0 || isStopped)) {
		enter(r, pb.RolloutRecord_COMPLETE)
		if r.Held, r.Advanced, r.Size = nil, nil, 0; e.Updated && working > 0 {
			r.Stable = proto.CloneOf(r.Target)
		}
	}
}

// hasLostUnready reports whether the hosts on which a rollout has failed are gone, so that each remaining slot of the target is ready.
func hasLostUnready[I Instance](r *pb.RolloutRecord, app App[I], ready int) bool {
	if !app.Elastic || !IsFrozen(r) {
		return false
	}
	advanced := slices.DeleteFunc(slices.Clone(app.Names), func(name string) bool { return find(r.Held, name, "") != nil })
	return ready >= len(advanced)
}

// Advanced means that one held slot gets the target, because its instance is being stopped, or it has none.
type Advanced struct {
	Slot, Configuration string
	// Finished means that the old instance has done its work. It must not run again, even if the rollout has failed.
	Finished bool
}

func (e Advanced) apply(r *pb.RolloutRecord) {
	switch slots := find(r.Held, e.Slot, e.Configuration); {
	case slots == nil:
	case e.Finished:
		advance(r, slots)
	case !IsFrozen(r):
		advance(r, slots)
		enter(r, pb.RolloutRecord_PROGRESSING)
	}
}

// Failed means that an instance or a pull of the target has failed.
type Failed struct {
	Reason pb.RolloutRecord_Reason
	// Failures is the number of consecutive failures. Ready counts the ready and the finished instances of the target.
	Failures, Ready int32
	// Final means that the instance isn't replaced, so that no further failure follows.
	Final bool
}

func (e Failed) apply(r *pb.RolloutRecord) {
	switch {
	case r.Phase == pb.RolloutRecord_COMPLETE, e.Failures < Tolerated && !e.Final:
	case r.Phase != pb.RolloutRecord_FAILED:
		r.Phase, r.Reason, r.Ready = pb.RolloutRecord_FAILED, e.Reason, e.Ready
	case e.Reason == pb.RolloutRecord_CRASHED:
		r.Reason = e.Reason
	}
}

// TimedOut means that the rollout has made no progress for too long.
type TimedOut struct {
	// AwaitsTarget means that an instance of the target isn't ready, or finds no room.
	AwaitsTarget bool
	// Ready is as in Failed.
	Ready int32
}

func (e TimedOut) apply(r *pb.RolloutRecord) {
	switch {
	case r.Phase == pb.RolloutRecord_COMPLETE, r.Phase == pb.RolloutRecord_FAILED:
	case e.AwaitsTarget:
		r.Phase, r.Reason, r.Ready = pb.RolloutRecord_FAILED, pb.RolloutRecord_NOT_READY, e.Ready
	default:
		r.Phase, r.Ready = pb.RolloutRecord_STALLED, e.Ready
	}
}

// Rejected means that a user replaces the target while all its instances fail. It isn't stable then, even if it has completed.
type Rejected struct{}

func (Rejected) apply(r *pb.RolloutRecord) {
	if r.Stable.GetConfiguration() == r.Target.Configuration {
		r.Stable = nil
	}
}

func enter(r *pb.RolloutRecord, phase pb.RolloutRecord_Phase) {
	r.Phase, r.Reason, r.Ready = phase, pb.RolloutRecord_NONE, 0
}
