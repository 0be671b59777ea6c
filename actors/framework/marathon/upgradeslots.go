package marathon

import (
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/rollout"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Marathon up to version 0.3.0 doesn't know rollouts. This file derives them after such an instance has led.

// adoptRollout derives the rollout of an app whose current version comes from Marathon 0.3.0 or earlier.
func (m *Marathon) adoptRollout(a *app) {
	current := a.current()
	if current == nil {
		a.record.Rollout = nil
	}
	if a.record.Rollout.GetTarget().GetVersion() == current.GetVersion() {
		return
	}
	adopted := rollout.Adopted[*instance]{App: m.describe(a), Target: versionOf(current), Eager: m.locks[a.id()] == nil && a.set == nil}
	adopted.HasFiles = appdata.Writes(current)
	isUnproven, h := adopted.App.Deploying || a.fails() || a.hasOldInstances(), m.historyOf(a)
	for n, def := range h.Versions {
		if def.GetVersion() <= current.GetVersion() && (def != current || !isUnproven) && h.IsComplete(n) && def.GetInstances() > 0 {
			adopted.Stable = versionOf(def)
			break
		}
	}
	a.record.Rollout = &pb.RolloutRecord{}
	rollout.Handle(a.record.Rollout, adopted)
	rollout.Handle(a.record.Rollout, a.failure(a.record.LastFailure.GetTaskId()))
	if a.record.Rollout.Phase != pb.RolloutRecord_COMPLETE { // A complete one can be derived again, so an upgrade needn't write all apps.
		m.keep(a)
	}
}

// holdsData reports whether an app has held slots whose files a launch of the target could change.
func (a *app) holdsData() bool {
	return len(a.record.Rollout.GetHeld()) > 0 && appdata.Writes(a.current())
}

// keepSeal stores an additional entry while an app holdsData. Version 0.3.0 keeps the stored slots, but launches the target in them. It also
// deletes this entry, so the next leader knows that they are outdated.
func (m *Marathon) keepSeal(a *app) {
	wasSealed := a.isSealed
	switch a.isSealed = a.holdsData(); {
	case a.isSealed == wasSealed:
	case a.isSealed:
		m.journal.Keep(keySeal+a.id(), wrapperspb.Bool(true))
	default:
		m.journal.Forget(keySeal + a.id())
	}
}

// dropUnsealedRollout makes adoptRollout derive the slots of a restored app again if version 0.3.0 has led in the meantime.
func (a *app) dropUnsealedRollout() {
	if a.holdsData() && !a.isSealed {
		a.record.Rollout = nil
	}
}
