package batch

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/batch"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/termination"
)

// After an outage, updates arrive late, and those of different hosts in any order. The outcome of a running attempt is therefore
// provisional: it starts the kills, and what the hosts report afterwards corrects it.
//
//   - An attempt whose tasks have all succeeded is a success, whatever the queue has assumed in the meantime.
//   - With FirstOnly, an idle task succeeds if it lasts as long as the script. A script continues after a step that has lost its
//     host, so its result doesn't count otherwise.
//   - The time limit is the outcome only if it has stopped a task.

// timeTolerance is the difference in seconds up to which the times of two hosts say nothing about the order of events.
const timeTolerance = 2

// stoppedBefore reports whether a task has certainly stopped before another one. The clocks of hosts can differ, and tasks can
// start late, so both the times and the durations must show it.
func stoppedBefore(task, other *pb.Task) bool {
	lead := other.Stopped - task.Stopped
	if task.Started != 0 && other.Started != 0 {
		lead = min(lead, lead-other.Started+task.Started)
	}
	return task.Stopped != 0 && lead > timeTolerance
}

// deadline returns the times of a task that the queue stops at the time limit.
func (a attempt) deadline() *pb.Task {
	started := a.item().Started
	if tasks := a.item().Tasks; len(tasks) == 1 { // Its start is that of the attempt, so only the clock of its host matters.
		started = cmp.Or(tasks[0].Started, started)
	}
	return &pb.Task{Started: started, Stopped: started + float64(a.job.spec().TimeSeconds)}
}

func hasStopped(task *pb.Task) bool { return task.Ended || task.Stopped != 0 }
func hasFailed(task *pb.Task) bool  { return hasStopped(task) && !task.Succeeded }

// withdrawTimeout removes the outcome TIMEOUT, unless a task has confirmed it.
func (a attempt) withdrawTimeout() {
	if item := a.item(); item.Outcome == pb.Outcome_TIMEOUT && !slices.ContainsFunc(item.Tasks, hasFailed) {
		item.Outcome = pb.Outcome_UNDECIDED
	}
}

// blameHost turns the result of a gang's program into an interruption. Tasks can notice a lost peer before or after the master does.
func (a attempt) blameHost(task *pb.Task) {
	if item := a.item(); item.Outcome == pb.Outcome_ERROR || item.Outcome == pb.Outcome_SUCCESS {
		item.Outcome, item.Message, item.Termination = pb.Outcome_INTERRUPTION, "lost with the host "+task.Host, nil
	}
}

// stopTask applies a status that is terminal or TASK_KILLING.
func (q *queue) stopTask(a attempt, rank int, status *mesos.TaskStatus) {
	j, item, state := a.job, a.item(), status.GetState()
	task, isKilled := item.Tasks[rank], state == mesos.TaskState_TASK_KILLING || state == mesos.TaskState_TASK_KILLED
	outcome, message, end := q.explain(a, rank, status)
	// The master's report about a returning agent has the time of the return, not that of the kill.
	isKilled = isKilled && status.GetReason() != mesos.TaskStatus_REASON_AGENT_REREGISTERED
	isLost := outcome == pb.Outcome_INTERRUPTION && !isKilled // at an unknown time
	if !hasStopped(task) {
		own := &pb.Task{Started: task.Started, Stopped: status.GetTimestamp()}
		endsAttempt := outcome != pb.Outcome_SUCCESS || j.spec().FirstOnly
		if endsAttempt && outcome != pb.Outcome_TIMEOUT && (!isKilled || stoppedBefore(own, a.deadline())) {
			a.withdrawTimeout()
		}
		if !isLost {
			task.Stopped = own.Stopped
		}
		a.compareWithScript(rank, outcome, isLost)
	}
	task.Ended = state != mesos.TaskState_TASK_KILLING
	switch {
	case j.idles(rank) && task.Succeeded:
		return
	case outcome == pb.Outcome_SUCCESS:
		if task.Succeeded = true; !j.spec().FirstOnly && slices.ContainsFunc(item.Tasks, isActive) {
			return
		}
	case isLost:
		a.blameHost(task)
	}
	if item.Outcome == pb.Outcome_UNDECIDED {
		item.ExitStatus, item.Termination = uint32(termination.Of(status).GetExitStatus()), end
	}
	a.decide(outcome, message)
}

// compareWithScript finds the idle tasks that have lasted as long as the script, when one of the two stops. The order of the updates
// counts unless their times contradict it.
func (a attempt) compareWithScript(rank int, outcome pb.Outcome, isLost bool) {
	tasks := a.item().Tasks
	switch script, task := tasks[0], tasks[rank]; {
	case !a.job.spec().FirstOnly || isLost:
	case rank == 0:
		for _, idle := range tasks[1:] {
			idle.Succeeded = stoppedBefore(script, idle)
		}
		// The stop of an idle task has no effect on a script that had already failed.
		if item := a.item(); outcome == pb.Outcome_ERROR && item.Outcome == pb.Outcome_INTERRUPTION && !slices.ContainsFunc(tasks[1:], hasFailed) {
			item.Outcome = pb.Outcome_UNDECIDED
		}
	case hasStopped(script):
		if task.Succeeded = !stoppedBefore(task, script); !task.Succeeded {
			a.blameHost(task)
		}
	}
}

// conclude makes the outcome final after the end of the last task.
func (a attempt) conclude() {
	item := a.item()
	// A cancellation stops the steps on all hosts at once, so the script may have exited because of it.
	isFinal := item.Outcome == pb.Outcome_REQUEUE || item.Outcome == pb.Outcome_CANCELLATION && a.job.idles(len(item.Tasks)-1)
	if !isFinal && !slices.ContainsFunc(item.Tasks, hasFailed) {
		item.Outcome, item.Message, item.ExitStatus, item.Termination = pb.Outcome_SUCCESS, "", 0, nil
	}
}

// endTime returns when an attempt has ended. For a success, it leaves out the time by which the updates were delayed.
func (a attempt) endTime(now float64) float64 {
	item, longest := a.item(), 0.0
	for rank, task := range item.Tasks {
		if !a.job.idles(rank) {
			longest = max(longest, task.Stopped-cmp.Or(task.Started, item.Started))
		}
	}
	if end := item.Started + longest; item.Outcome == pb.Outcome_SUCCESS && item.Started != 0 && longest > 0 && end < now-timeTolerance {
		return end
	}
	return now
}

// explain is like outcomeOf, and also recognizes the faults of hosts. The job avoids an unsuitable host from then on. explain also
// returns the termination to record. A task uses special signals to report that its program couldn't start, and the termination has the
// real cause instead of such a signal.
func (q *queue) explain(a attempt, rank int, status *mesos.TaskStatus) (outcome pb.Outcome, message string, _ *termination.Termination) {
	j, task, end := a.job, a.item().Tasks[rank], termination.Of(status)
	outcome, message = outcomeOf(status)
	switch lack := j.lackOf(task.Host, status, end); {
	case outcome == pb.Outcome_SUCCESS:
		end = nil
	case status.GetState() == mesos.TaskState_TASK_KILLING, status.GetState() == mesos.TaskState_TASK_KILLED:
		end = &termination.Termination{Cause: termination.Stopped}
	case outcome != pb.Outcome_ERROR:
	case j.spec().Image == "" && framework.LostItsAgent(status):
		outcome, message, end = pb.Outcome_INTERRUPTION, "stopped while the agent of "+task.Host+" didn't run", nil
	case lack != "":
		outcome, message, end = pb.Outcome_UNSUITABLE_HOST, lack, &termination.Termination{Cause: termination.UnsuitableHost}
		if !slices.Contains(j.progress.Avoided, task.AgentId) {
			j.progress.Avoided = append(j.progress.Avoided, task.AgentId)
			q.changed(j)
		}
	case end.GetSignal() == noOutputSignal:
		files := slices.Compact([]string{cmp.Or(j.spec().Output, j.spec().Error), cmp.Or(j.spec().Error, j.spec().Output)})
		message = fmt.Sprintf("can't write to %s on %s; check that its directory exists and is writable", strings.Join(files, " or "), task.Host)
		end = &termination.Termination{Cause: termination.LaunchFailed}
	case len(a.item().Tasks) > 1:
		message = fmt.Sprintf("rank %d: %s", rank, message)
	}
	return outcome, message, end
}

// lackOf returns why a host can't run a job on its file system, according to a failed task; empty if the task has failed for another
// reason.
func (j *job) lackOf(host string, status *mesos.TaskStatus, end *termination.Termination) string {
	switch {
	case j.spec().Image != "":
	case end.GetSignal() == noDirectorySignal:
		return host + " has no accessible directory " + j.spec().Directory
	case end.GetCause() == termination.UnsuitableHost:
		return host + ": " + framework.UnsuitableHost(status)
	case end.GetCause() == termination.UnknownUser:
		return host + " has no user " + j.spec().User
	}
	return ""
}

// outcomeOf interprets the status of a task that is ending without a request of the queue.
func outcomeOf(status *mesos.TaskStatus) (outcome pb.Outcome, message string) {
	message = status.GetMessage()
	switch status.GetState() {
	case mesos.TaskState_TASK_FINISHED:
		return pb.Outcome_SUCCESS, ""
	case mesos.TaskState_TASK_KILLING, mesos.TaskState_TASK_KILLED:
		return pb.Outcome_INTERRUPTION, pb.StoppedMessage
	case mesos.TaskState_TASK_DROPPED:
		return pb.Outcome_REQUEUE, message
	case mesos.TaskState_TASK_FAILED, mesos.TaskState_TASK_ERROR:
	default:
		return pb.Outcome_INTERRUPTION, message
	}
	switch status.GetReason() {
	case mesos.TaskStatus_REASON_MAX_COMPLETION_TIME_REACHED:
		return pb.Outcome_TIMEOUT, timeoutMessage
	case mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY:
		return pb.Outcome_OUT_OF_MEMORY, message
	case mesos.TaskStatus_REASON_AGENT_RESTARTED, mesos.TaskStatus_REASON_EXECUTOR_TERMINATED, mesos.TaskStatus_REASON_EXECUTOR_REREGISTRATION_TIMEOUT:
		return pb.Outcome_INTERRUPTION, message
	}
	if termination.Of(status).GetCause() == termination.StatusLost { // Only a program that ends by itself leaves a status.
		return pb.Outcome_INTERRUPTION, "ended without an exit status, as in a reboot of its host"
	}
	return pb.Outcome_ERROR, message
}

const timeoutMessage = "exceeded its time limit"
