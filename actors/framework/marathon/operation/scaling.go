package operation

import (
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/rollout"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// After a failed update, scaling changes the number of slots with the stable version. The failures of the target don't count against it,
// and the rollback of the update doesn't undo it.

// scalesStable reports whether a target only sets the number of instances of an app whose old instances outlast a failed update.
func (o *operation) scalesStable(t *pb.Target, app *pb.AppStatus) bool {
	r := app.GetRollout()
	return o.Request.Kind == pb.StartOperation_CHANGE && t.GetRetry() && len(o.Request.Settings.GetImages()) == 0 &&
		r.GetPhase() == pb.RolloutRecord_FAILED && len(r.Held) > 0 && !r.IsAtGate()
}

// outcomeOfScaling is outcome for a target that scalesStable. applies is false for others, and if the app needs instances of the failed
// version to reach its size.
func (o *operation) outcomeOfScaling(t *pb.Target, app *pb.AppStatus) (applies, done bool, failure *pb.Failure) {
	if t.Repeated || !o.scalesStable(t, app) || app.App.GetVersion() != t.Version {
		return false, false, nil
	}
	ready, canLaunch := o.cluster.HeldInstances(t.Id)
	held, last := rollout.Count(app.Rollout.Held), app.LastFailure
	switch {
	case held != int(app.App.GetInstances()-app.Rollout.Ready), ready < held && !canLaunch:
		return false, false, nil
	case ready < held && last.GetTaskId() != t.Before.GetFailedTask() && last.GetVersion() < definition.ConfigurationOf(app.App) && !endedWithHost(app):
		return true, false, crashOf(app, 1)
	}
	return true, ready >= held, nil
}

// keepScaling makes the restoration of the stable version keep a number of instances that was set since the failed update. It leaves
// out apps with data, whose volumes can depend on that number.
func keepScaling(t *pb.Target, app *pb.AppStatus, h History) {
	update, instances := h.index(definition.ConfigurationOf(app.App)), app.App.GetInstances()
	if app.Rollout.GetPhase() != pb.RolloutRecord_FAILED || t.RestoredVersion != app.Rollout.StableVersion || update < 0 || h.Versions[update].GetInstances() == instances {
		return
	}
	stable := proto.CloneOf(h.Versions[h.index(t.RestoredVersion)])
	if !stable.IsComputed() && !app.App.IsComputed() && !definition.HasMembers(stable) && !appdata.Writes(stable) {
		definition.SetInstances(stable, instances)
		t.Change = &pb.AppChange{App: stable, Kind: pb.AppChange_RESTORE}
	}
}
