package agent

import (
	"cmp"
	"slices"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
)

// launchTime returns the launch time of a stored task. If writing the task has failed, only the update that reports this has it.
// Without it, the master would take the task for any later launch with the same ID.
func launchTime(checkpoint *local.TaskCheckpoint) int64 {
	if checkpoint.GetLaunch() != nil {
		return checkpoint.Launch.GetLaunchedNanos()
	}
	for _, r := range slices.Backward(checkpoint.GetUpdates()) {
		if r.GetType() == wire.StatusUpdateRecord_UPDATE {
			return r.GetUpdate().GetLaunchedNanos()
		}
	}
	return 0
}

// latestLaunch removes updates of earlier launches with the same ID in the same executor.
func latestLaunch(checkpoint *local.TaskCheckpoint) *local.TaskCheckpoint {
	launched := launchTime(checkpoint)
	earlier := func(r *wire.StatusUpdateRecord) bool {
		return r.GetType() == wire.StatusUpdateRecord_UPDATE && r.GetUpdate().GetLaunchedNanos() != launched
	}
	if !slices.ContainsFunc(checkpoint.GetUpdates(), earlier) {
		return checkpoint
	}
	return &local.TaskCheckpoint{
		Task: checkpoint.GetTask(), Launch: checkpoint.GetLaunch(), Updates: slices.DeleteFunc(slices.Clone(checkpoint.GetUpdates()), earlier)}
}

// completeGroups returns the tasks of a run that don't break their group: they have a status update, so their containers
// are known, and didn't fail. If the agent failed during the launch of a group, some of its tasks lack an update or are
// missing on disk.
func completeGroups(tasks []*local.TaskCheckpoint) map[string]bool {
	whole := map[string]bool{}
	for _, t := range tasks {
		state := mesos.TaskState_TASK_STAGING
		for status := range statuses(t) {
			if state = status.GetState(); state.IsTerminal() {
				break
			}
		}
		whole[t.GetTask().GetTaskId().GetValue()] = state == mesos.TaskState_TASK_FINISHED ||
			state != mesos.TaskState_TASK_STAGING && !state.IsTerminal()
	}
	return whole
}

// statuses iterates over the updates in a task's log.
func statuses(t *local.TaskCheckpoint) func(yield func(*mesos.TaskStatus) bool) {
	return func(yield func(*mesos.TaskStatus) bool) {
		for _, record := range t.GetUpdates() {
			if record.GetType() == wire.StatusUpdateRecord_UPDATE && !yield(record.GetUpdate().GetStatus()) {
				return
			}
		}
	}
}

// After a restart, the agent shows the same completed frameworks and runs as if it had not restarted: the latest
// frameworks, and the latest runs of each. For others, the checkpoint contains only completion times, which determine
// when their directories are removed. isolation/checkpoint/survey.go selects them by the same rules.

// recentFrameworks returns the frameworks that are not completed, and the n latest completed ones. The former are
// first, followed by the completed ones, oldest first.
func recentFrameworks(all []*local.FrameworkCheckpoint, n int) (recent, over []*local.FrameworkCheckpoint) {
	open, recent, over := divide(all, n, func(f *local.FrameworkCheckpoint) (last int64) {
		for _, run := range f.GetExecutors() {
			if !run.GetCompleted() {
				return 0
			}
			last = max(last, run.GetCompletedNanos())
		}
		return last
	})
	return append(open, recent...), over
}

// recentRuns does the same for the runs of a framework, but in the order of their completion. Active runs are last, so
// that readers find the active run of a task and not an earlier one.
func recentRuns(all []*local.ExecutorCheckpoint, n int) (recent, over []*local.ExecutorCheckpoint) {
	open, recent, over := divide(all, n, func(run *local.ExecutorCheckpoint) int64 {
		if !run.GetCompleted() {
			return 0
		}
		return run.GetCompletedNanos()
	})
	return append(recent, open...), over
}

// divide returns the active elements, whose time is 0, the n latest completed ones, oldest first, and the rest.
func divide[T any](all []T, n int, since func(T) int64) (open, recent, over []T) {
	for _, one := range all {
		if since(one) == 0 {
			open = append(open, one)
		} else {
			over = append(over, one)
		}
	}
	slices.SortStableFunc(over, func(a, b T) int { return cmp.Compare(since(b), since(a)) })
	n = min(n, len(over))
	recent = slices.Clone(over[:n])
	slices.Reverse(recent)
	return open, recent, over[n:]
}
