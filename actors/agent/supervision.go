package agent

import (
	"slices"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
)

// The agent supervises its built-in executors. A panic can interrupt any of their turns, and loses the message of that turn, which
// may be a launch, a kill or an exit status. Their requests to the containerizer therefore pass through the agent, which keeps the
// responses until the task has ended. A restarted executor gets its tasks as after a restart of the agent, and then everything
// that it may have missed.

// supervisedContainer is a container that a built-in executor has launched, or waits for.
type supervisedContainer struct {
	id *mesos.ContainerID
	// The responses of the containerizer; nil until they arrive.
	launched   *local.ContainerLaunched
	failed     *local.ContainerLaunchFailed
	terminated *local.ContainerTerminated
	signaled   bool
}

// containerMessage is a request to the containerizer, or its response.
type containerMessage interface {
	actors.Message
	GetContainerId() *mesos.ContainerID
}

// rootID returns the ID of the executor's container in which a container is nested, or its own.
func rootID(id *mesos.ContainerID) string {
	for id.GetParent() != nil {
		id = id.GetParent()
	}
	return id.GetValue()
}

// relayRequest passes a request of a built-in executor to the containerizer, unless it repeats that of an earlier life.
func (a *Agent) relayRequest(ctx actors.Context, request containerMessage) {
	id := request.GetContainerId()
	e := a.running[rootID(id)]
	if e == nil || e.actor.IsZero() || e.actor != ctx.Sender() {
		ctx.Log().Warn().Stringer("from", ctx.Sender()).Msg("ignoring a request for a container of another executor")
		return
	}
	known := e.containers.Get(id.GetValue())
	switch request.(type) {
	case *local.LaunchContainer, *local.WaitContainer:
		if known != nil {
			return
		}
		e.containers.Set(id.GetValue(), &supervisedContainer{id: id})
	case *local.KillContainer:
		if known != nil {
			known.signaled = true
		}
	}
	ctx.Send(a.containers, request)
}

// relayResponse passes a response to the built-in executor that waits for it, and reports whether there is one.
func (a *Agent) relayResponse(ctx actors.Context, response containerMessage) bool {
	id := response.GetContainerId()
	e := a.running[rootID(id)]
	if e == nil || !e.containers.Has(id.GetValue()) {
		return false
	}
	c := e.containers.Get(id.GetValue())
	switch response := response.(type) {
	case *local.ContainerLaunched:
		c.launched = response
	case *local.ContainerLaunchFailed:
		c.failed = response
	case *local.ContainerTerminated:
		c.terminated = response
	}
	ctx.Send(e.actor, response)
	return true
}

// executorRestarted provides the state of an executor that has panicked. The executor ignores all earlier messages, and may
// panic again before it has handled these.
func (a *Agent) executorRestarted(ctx actors.Context, msg *local.ExecutorRestarted) {
	e := a.running[msg.GetContainerId()]
	if e == nil || e.actor.IsZero() || e.actor != ctx.Sender() {
		return
	}
	ctx.Log().Warn().Stringer("executor", e).Uint32("restarts", msg.GetRestarts()).Msg("resuming a restarted executor")
	a.destroyOrphans(ctx, e)
	resume, lost := e.resumption()
	resume.Restarts = msg.GetRestarts()
	ctx.Reply(resume)
	for c := range e.containers.Values() {
		for _, response := range []actors.Message{c.launched, c.failed, c.terminated} {
			if response.ProtoReflect().IsValid() {
				ctx.Reply(response)
			}
		}
	}
	if !resume.Subscribed {
		return
	}
	for _, l := range lost {
		e.send(ctx, l.event())
	}
	for t := range e.tasks.Values() {
		if t.isActive() && (t.killSent || t.groupBroken) {
			t.sendKill(ctx, t.killPolicy)
		}
	}
	if e.phase == executorTerminating {
		e.send(ctx, &executorv1.Event{Type: executorv1.Event_SHUTDOWN.Enum()})
	}
}

// destroyOrphans destroys the nested containers that the executor was killing for a task whose ID has been reused.
func (a *Agent) destroyOrphans(ctx actors.Context, e *executor) {
	used := map[string]bool{e.containerID(): true}
	for t := range e.tasks.Values() {
		used[t.container().GetValue()] = true
	}
	for id, c := range e.containers.All() {
		if !used[id] {
			e.containers.Delete(id)
			ctx.Send(a.containers, &local.DestroyContainer{ContainerId: c.id})
		}
	}
}

// resumption returns the state of a restarted executor, and the delivered launches for which it hasn't requested any container.
func (e *executor) resumption() (resume *local.ResumeExecutor, lost []*launch) {
	resume = &local.ResumeExecutor{Subscribed: !e.peer.IsZero(), Framework: e.framework.info}
	isRequested := func(t *task) bool { return t.recovered || e.containers.Has(t.container().GetValue()) }
	hasRun := func(t *task) bool { return t.recovered || t.runningSince != 0 }
	for t := range e.tasks.Values() {
		switch group := t.activeGroup(); {
		case !t.isActive():
		case slices.ContainsFunc(group, isRequested):
			c, recovered := e.containers.Get(t.container().GetValue()), t.forRecovery()
			recovered.Launching, recovered.Signaled = !slices.ContainsFunc(group, hasRun), c != nil && c.signaled
			resume.Tasks = append(resume.Tasks, recovered)
		case t == group[0] && !e.framework.terminating: // Otherwise the updates that name the containers were ignored.
			lost = append(lost, &launch{tasks: group, group: t.group != ""})
		}
	}
	for c := range e.containers.Values() {
		if l := c.launched; l != nil {
			resume.Containers = append(resume.Containers, &local.RecoveredContainer{
				ContainerId: c.id, Pid: l.Pid, NetworkInfos: l.NetworkInfos, CgroupInfo: l.CgroupInfo})
		}
	}
	resume.AwaitsLaunch = !e.everSent || len(lost) > 0
	return resume, lost
}
