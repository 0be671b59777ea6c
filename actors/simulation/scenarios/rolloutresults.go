package scenarios

import (
	"slices"
	"strings"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Further checks of Rollouts:
//
//	scaling  a smaller size stops no ready instance that it needs, in favor of one that isn't ready
//	success  an update succeeds only with a good build and a complete rollout, and no earlier build starts afterward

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
		part := op.Parts[0]
		if requested := w.definitionAt(&pb.AppVersion{Version: part.Version}); requested != nil && part.State == pb.Part_SUCCEEDED {
			w.checkSuccess(op, requested)
		}
	}
}

func (w *rolloutWorkload) checkSuccess(op *pb.Operation, requested *pb.App) {
	build, r := buildOf(requested), w.stored.GetRollout()
	switch target := buildOf(w.definitionAt(r.GetTarget())); {
	case w.builds[build].fails():
		w.cluster.Fail("success", "the failing build %d has succeeded: %v", build, op)
	case target < build, target == build && r.Phase != pb.RolloutRecord_COMPLETE:
		w.cluster.Fail("success", "the build %d has succeeded, but its rollout is incomplete: {%v}", build, r)
	}
	w.succeeded = max(w.succeeded, build)
}
