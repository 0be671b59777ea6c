package agent

import (
	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/hosttask"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// An agent without a master stops the tasks on the hosts' file system, before their frameworks start them elsewhere with the same files.

func (a *Agent) hostTasks() (found []*task) {
	for e := range a.executors() {
		for _, t := range e.tasks.All() {
			if hosttask.Submitter(t.state.GetLabels()) != "" && !t.terminal() {
				found = append(found, t)
			}
		}
	}
	return found
}

// scheduleHostTasksStop starts the timer when the agent first lacks a master.
func (a *Agent) scheduleHostTasksStop(ctx actors.Context) {
	if r := &a.registration; !r.stopsHostTasks && len(a.hostTasks()) > 0 {
		r.stopsHostTasks, r.hostTasksStop = true, ctx.After(hosttask.StopAfter, &local.HostTasksStopDue{})
	}
}

func (a *Agent) cancelHostTasksStop(ctx actors.Context) {
	if r := &a.registration; r.stopsHostTasks {
		r.stopsHostTasks = false
		ctx.Cancel(r.hostTasksStop)
	}
}

func (a *Agent) hostTasksStopDue(ctx actors.Context) {
	if !a.registration.stopsHostTasks {
		return
	}
	a.registration.stopsHostTasks = false
	for _, t := range a.hostTasks() {
		ctx.Log().Warn().Str("task", t.id()).Msg("no master; stopping a task on the hosts' file system")
		a.kill(ctx, t, &mesos.KillPolicy{GracePeriod: &mesos.DurationInfo{Nanoseconds: new(int64(hosttask.StopGrace))}})
	}
}
