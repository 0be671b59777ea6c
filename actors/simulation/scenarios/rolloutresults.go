package scenarios

import (
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Further checks of Rollouts:
//
//	scaling  a smaller size stops no ready instance that it needs, in favor of one that isn't ready
//	success  an update succeeds only with a good build and a complete rollout, and no earlier build starts afterward
//	failure  a failed update returns to the build before it, or says why it stays; no version with a failing build is called working

const instanceKeys = "marathon/instance/"

// updateReady reads the changed instances. It returns the tasks that were ready, and that Marathon now stops by its own choice.
func (w *rolloutWorkload) updateReady(keys []string) (stopped []string) {
	for _, key := range keys {
		record := &pb.InstanceRecord{}
		if !strings.HasPrefix(key, instanceKeys) || w.state.Read(key, record) != nil {
			continue
		}
		task := record.GetTask()
		isIntended := record.Leaving != nil || record.GetCanary() || w.killed[task.GetId()]
		if w.ready[key] && record.GetKilling() && !isIntended {
			stopped = append(stopped, task.GetId())
		}
		isRunning := task.GetState() == "TASK_RUNNING" && !record.GetKilling() && !record.GetSuspended()
		if delete(w.ready, key); task.GetAppId() == rolledApp && isRunning && record.GetHealth()[0].GetAlive() {
			w.ready[key] = true
		}
	}
	return stopped
}

// checkScaling checks the ready instances that Marathon stops in an app that was scaled down. The update to a good build may stop them.
func (w *rolloutWorkload) checkScaling(stopped []string) {
	r := w.stored.GetRollout()
	if len(stopped) == 0 || r.GetTarget().GetVersion() == r.GetTarget().GetConfiguration() {
		return
	}
	target := w.definitionAt(r.Target)
	size, mayUpdate := int(target.GetInstances()), r.Phase == pb.RolloutRecord_PROGRESSING && !w.builds[buildOf(target)].fails()
	if size < int(r.FormerSize) && len(w.ready) < size && !mayUpdate {
		w.cluster.Fail("scaling", "scaling to %d stops the ready %v, and leaves %d ready instances: {%v}", size, stopped, len(w.ready), r)
	}
}

// checkResults checks the updates of the app among Marathon's operations.
func (w *rolloutWorkload) checkResults(operations []*pb.Operation) {
	for _, op := range operations {
		isOwn := len(op.Parts) > 0 && slices.ContainsFunc(op.Parts[0].Targets, func(t *pb.Target) bool { return t.Id == rolledApp })
		if !isOwn || op.Request.Kind != pb.StartOperation_APPLY {
			continue
		}
		for _, part := range op.Parts {
			if requested := w.definitionAt(&pb.AppVersion{Version: part.Version}); requested != nil && part.State == pb.Part_SUCCEEDED {
				w.checkSuccess(op, requested)
			}
		}
		if op.Parts[0].State == pb.Part_FAILED {
			w.checkFailure(op, op.Parts[0])
		}
	}
}

func (w *rolloutWorkload) checkFailure(op *pb.Operation, failed *pb.Part) {
	buildAt := func(version string) int { return buildOf(w.definitionAt(&pb.AppVersion{Version: version})) }
	before, kind := failed.Targets[0].Before, failed.Failure.GetKind()
	expectsRollback := op.Request.RollbackIfHarmless && before != nil && (kind == pb.Failure_CRASHED || kind == pb.Failure_STALLED)
	switch rollback := ordered.First(op.Parts, func(part *pb.Part) bool { return part.Undoes != nil }); {
	case failed.Failure == nil:
		w.cluster.Fail("failure", "an update has failed without a reason: %v", op)
	case failed.Failure.WorkingVersion != "" && w.builds[buildAt(failed.Failure.WorkingVersion)].fails():
		w.cluster.Fail("failure", "a failing build is called working: %v", op)
	case rollback == nil && expectsRollback && failed.Kept == "":
		w.cluster.Fail("failure", "a failed update stays, and doesn't say why: %v", op)
	case rollback != nil && rollback.Refusal != nil:
		w.cluster.Fail("failure", "a rollback was refused: %v", op)
	case rollback != nil && rollback.Version != "" && buildAt(rollback.Version) != buildAt(before.GetVersion()):
		w.cluster.Fail("failure", "a rollback restores another build than the one before the update: %v", op)
	}
}

func (w *rolloutWorkload) checkSuccess(op *pb.Operation, requested *pb.App) {
	build, r := buildOf(requested), w.stored.GetRollout()
	isReplaced := slices.ContainsFunc(w.stored.GetVersions(), func(later *pb.App) bool {
		return later.GetVersion() > requested.GetVersion() && buildOf(later) != build
	})
	switch {
	case w.builds[build].fails():
		w.cluster.Fail("success", "the failing build %d has succeeded: %v", build, op)
	case !isReplaced && (buildOf(w.definitionAt(r.GetTarget())) != build || r.Phase != pb.RolloutRecord_COMPLETE):
		w.cluster.Fail("success", "the build %d has succeeded, but its rollout is incomplete: {%v}", build, r)
	}
	w.succeeded = max(w.succeeded, build)
}
