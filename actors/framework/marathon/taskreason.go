package marathon

import (
	"cmp"
	"fmt"
	"time"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/messages/marathon/appstate"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/outputfiles"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/termination"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/units"
)

// This file explains tasks that are unreachable, unhealthy or have failed.

// recently is the maximum age of a failure that is shown for an app that works.
const recently = 10 * time.Minute

// explainLostVolumes adds the instances that can't be replaced, because their unreachable hosts have their volumes.
func (d *diagnosis) explainLostVolumes(instances []*instance) {
	for _, i := range instances {
		switch {
		case i.state != mesos.TaskState_TASK_UNREACHABLE:
		case i.hasNamedVolumes(): // Giving up the instance doesn't help, because the next one needs the same host.
			d.block(appstate.Unreachable, "an instance is on the unreachable host "+i.hostLabel()+", which has its volumes").
				OfTask(i.taskID).Advise("Start the host.")
		case len(i.volumes()) > 0: // Such an instance outlasts the removal of its agent.
			d.block(appstate.Unreachable, "an instance waits for the unreachable host "+i.hostLabel()+", which has its persistent volumes").
				OfTask(i.taskID).Advise("Start the host.").
				Then("If it is permanently lost, give up the instance and its data", reason.MarkGone, i.agent.id.GetValue()).
				Then("If that agent is not found", reason.Wipe, d.a.id(), i.taskID)
		}
	}
}

func (i *instance) hasNamedVolumes() bool { return len(definition.VolumeNames(i.definition())) > 0 }

// explainUnreachable adds the other unreachable hosts. The step names the agent, because the hostname would mean the host's current
// agent if it has registered with another ID.
func (d *diagnosis) explainUnreachable(instances []*instance) {
	for _, i := range instances {
		if i.state == mesos.TaskState_TASK_UNREACHABLE && !i.hasNamedVolumes() && len(i.volumes()) == 0 {
			one := d.note(appstate.Unreachable, "an instance is on the unreachable host "+i.hostLabel()).OfTask(i.taskID).Advise("Start the host.")
			one.Then("If it is permanently lost, give up the instance", reason.MarkGone, i.agent.id.GetValue())
			one.Blocking = d.status.State != appstate.Running
		}
	}
}

// explainChecks adds the first instance that fails its health check, or refuses the requests for its domain.
func (d *diagnosis) explainChecks(instances []*instance) {
	// When all new instances of an update are ready, the others are about to stop.
	a := d.a
	isReplaced := d.isDeploying(a.id()) && a.readyOrFinished() >= a.current().GetInstances()
	for _, i := range instances {
		if i.runs() && i.unhealthy() && !isReplaced {
			cause := text.FirstLine(i.whyNotHealthy())
			one := d.block(appstate.CheckFails, "its health check fails"+values.IfText(cause != "", ": "+cause)).OfTask(i.taskID)
			one.Advise("Check that it listens on the port of the health check, and that `troupe trouble` shows no problem of the network.")
			withCheckOutput(one.Then("Show its output", reason.AppLogs, a.id()))
			return
		}
	}
	if address := a.closedPort(); address != "" {
		d.block("port_closed", "its port for the load balancer refuses connections at "+address).
			Advise("Check that the app listens on this port, on all addresses. In a Compose file, `expose` sets the port.").
			Then("Show its output", reason.AppLogs, a.id())
	}
	if i := a.unreadyScheduler(); i != nil {
		cause := cmp.Or(text.FirstLine(i.record.GetSchedulerReason()), "it hasn't subscribed yet")
		d.block("scheduler_unready", "its scheduler isn't ready: "+cause).OfTask(i.taskID).Then("Show its output", reason.AppLogs, a.id())
	}
}

// withCheckOutput names the task, because the app's ID would mean its replacement, whose checks haven't run yet.
func withCheckOutput(one *reason.Reason) {
	one.Then("If the check is a command, show the output of that", reason.CheckLogs, one.TaskId, outputfiles.Checks)
}

// explainEarlierCheck adds the first instance that has recently recovered, as between the outages of an app that flaps.
func (d *diagnosis) explainEarlierCheck(instances []*instance) {
	for _, i := range instances {
		for _, n := range values.SortedKeys(i.record.GetHealth()) {
			result := i.record.GetHealth()[n]
			age := d.s.Now().Sub(parseMoment(result.GetLastFailure()).time())
			// The timestamps have a fixed width. A failure before the first success is part of the start.
			if result.GetAlive() && result.GetLastFailure() > result.GetFirstSuccess() && age < recently {
				cause := text.FirstLine(result.GetLastFailureCause())
				one := d.note("was_unhealthy", fmt.Sprintf("its health check passes now, but failed %v ago: %s", age.Round(time.Second), cause))
				withCheckOutput(one.OfTask(i.taskID).Then("Show its output", reason.AppLogs, d.a.id()))
				return
			}
		}
	}
}

// explainSecrets adds the secrets that have changed with the latest version of an app whose instances fail.
func (d *diagnosis) explainSecrets() {
	if reason.Obstacle(d.reasons) == nil || reason.Find(d.reasons, appstate.CheckFails, appstate.Failed) == nil {
		return
	}
	versions := d.historyOf(d.a).Versions
	if len(versions) < 2 {
		return
	}
	for _, name := range (appsView{d.Marathon, d.s}).ChangedSecrets(d.id, versions[1].GetVersion()) {
		d.note("secret_changed", "the secret "+name+" has changed since the app's previous version").
			Then("If the new value is wrong, restore the former one", reason.RestoreSecret, name)
	}
}

// explainFailure adds the last failure, if there is one.
func (d *diagnosis) explainFailure(isBlocking bool) {
	last, id := d.status.LastFailure, d.a.id()
	if last == nil {
		return
	}
	end, message := termination.Stored(last.Termination, last.GetMessage()), text.FirstLine(last.GetMessage())
	host := hostLabel(d.hostName(last.GetHost()), last.GetHost())
	if end.GetCause() == termination.PortRefused {
		one := d.note("port_refused", "on "+host+": "+message).OfTask(last.GetTaskId())
		one.Advise("It starts as soon as an agent has the port.").Blocking = isBlocking
		return
	}
	age := units.FormatAge(d.s.Now().Sub(parseMoment(last.GetTimestamp()).time()))
	summary := fmt.Sprintf("the last finished instance, %s ago on %s, ended as %s: %s", age, host, last.GetState(), message)
	if end.GetCause() == termination.SchedulerFailure {
		summary = fmt.Sprintf("its scheduler reported a failure %s ago: %s", age, message)
	}
	one := d.note(appstate.Failed, summary)
	one.OfTask(last.GetTaskId()).Blocking = isBlocking
	adviseWithRollback := func(advice string) {
		if one.Advise(advice); d.earlierWorking(d.a) != nil {
			one.Then("Or restore an earlier version", reason.RollBack, id)
		}
	}
	switch cause := end.GetCause(); { // A container that hasn't started has no output.
	case cause == termination.NoSpaceForImage:
		adviseWithRollback("Free space on the disk of the host.")
	case cause == termination.HostMemory:
		one.Then("Find the tasks that use the most memory", reason.ListUsage)
	case end.LacksImage():
		adviseWithRollback("Check the name of the image, and that the host can reach the registry and has its credentials.")
	case end.NeverStarted():
		adviseWithRollback("Correct the setting that the message names.")
	default:
		logs := reason.AppLogs // They include the last failed instance only while one is missing.
		if cause != termination.SchedulerFailure && len(d.a.instances) >= max(1, int(d.status.App.GetInstances())) {
			logs = reason.PreviousLogs
		}
		if one.Then("Show its output", logs, id); cause == termination.Unhealthy {
			withCheckOutput(one)
		} else if cause == termination.MemoryLimit && d.status.App.IsComposeService() {
			one.Advise("Increase its mem_limit, or reduce its memory usage.")
		}
	}
}
