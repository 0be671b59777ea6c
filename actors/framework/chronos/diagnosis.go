package chronos

import (
	"fmt"
	"strings"
	"time"

	pb "github.com/troupe-project/troupe/messages/chronos"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/text"
)

// This file decides the state of a job, and its reasons. Commands and pages only render them.

func (j *job) state(status *pb.JobStatus) string {
	switch {
	case len(status.Runs) > 0:
		return "running"
	case status.Queued:
		return "waiting"
	case status.Retry != 0:
		return "retrying"
	case len(status.Job.Parents) == 0 && status.Left == 0:
		return "finished"
	case status.Job.Disabled:
		return "disabled"
	case j.record.Paused:
		return "paused"
	}
	return "idle"
}

// reasons returns why a job isn't running, and why its last run has failed.
func (j *job) reasons(status *pb.JobStatus) (list []*reason.Reason) {
	name := j.name()
	switch {
	case status.Queued:
		list = append(list, j.waitReason(status))
	case status.Retry != 0:
		at := time.UnixMilli(status.Retry).UTC().Format(time.RFC3339)
		retry := reason.Blocker("retry", name, "its next attempt is at "+at)
		retry.Until = at
		list = append(list, retry)
	case status.State == "finished":
		list = append(list, reason.New("finished", name, "its schedule has no runs left").Then("Run it anyway", reason.RunJob, name))
	case status.Job.Disabled:
		list = append(list, reason.New("disabled", name, "it is disabled").Then("Run it anyway", reason.RunJob, name))
	case j.record.Paused:
		paused := reason.New("paused", name, "its group is stopped")
		list = append(list, paused.Then("Start the group", reason.StartGroup, status.Job.Group()))
	case len(status.Awaited) > 0:
		awaits := reason.New("awaits", name, "it waits until "+strings.Join(status.Awaited, ", ")+" succeeds")
		awaits.Blocking = len(status.Awaited) < len(status.Job.Parents) // Only then has its round begun.
		list = append(list, awaits)
	}
	if len(status.Past) == 0 {
		return list
	}
	if run := status.Past[len(status.Past)-1]; run.State != mesos.TaskState_TASK_FINISHED.String() {
		result := strings.TrimSuffix(fmt.Sprintf("its last run, on %s, ended as %s: %s", hostOf(run), run.State, text.FirstLine(run.Message)), ": ")
		list = append(list, reason.New("failed", name, result).OfTask(run.TaskId).Then("Show its output", reason.JobLogs, name))
	}
	return list
}

// waitReason returns why a due job isn't launched.
func (j *job) waitReason(status *pb.JobStatus) *reason.Reason {
	if status.Unused == "" {
		return reason.Blocker("no_offers", j.name(), "Chronos has received no offer for it").Then("Show the agents", reason.ListAgents)
	}
	one := reason.Blocker("no_room", j.name(), status.Unused)
	switch one.Lacks = j.obstacle.lacks(); j.obstacle.kind {
	case noVolume:
		one.Then("Show the hosts and problems of its volumes", reason.ListVolumes)
	case noMatch:
		one.Then("Compare its constraints with the agents' attributes", reason.ListAgents)
	case hostNotOffered, outdatedAgent:
		one.Then("Show the state and the version of each host", reason.ListAgents)
	case noRouter:
		one.Then("Show the reason", reason.ListProblems)
	default:
		if len(status.Hosts) == 0 { // Otherwise, further agents wouldn't help.
			one.Advise(reason.AddRoom)
		}
	}
	return one
}
