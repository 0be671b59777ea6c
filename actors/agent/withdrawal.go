package agent

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

// An instance of a service is withdrawn from all routers before it is killed, so that it gets no new connections while
// it shuts down.

// awaitsWithdrawal withdraws the member of a task, and reports whether the kill was postponed until routers confirm this.
func (a *Agent) awaitsWithdrawal(ctx actors.Context, t *task, policy *mesos.KillPolicy) bool {
	n := &a.network
	m := n.members.Get(t.executor.containerID())
	if m == nil {
		return false
	}
	if m.serves() {
		if a.sharesNetwork() { // Otherwise, no confirmation can arrive.
			n.lastWithdrawal++
			m.withdrawal = n.lastWithdrawal
			ctx.After(routing.WithdrawalTimeout, &local.WithdrawalDue{Withdrawal: m.withdrawal})
		}
		a.withdraw(ctx, m)
	}
	if m.withdrawal != 0 {
		m.kills.Set(t.id(), cmp.Or(policy, m.kills.Get(t.id())))
	}
	return m.withdrawal != 0
}

func (m *member) serves() bool { return m != nil && m.entry.Service != "" && !m.entry.Withdrawn }

func (a *Agent) withdraw(ctx actors.Context, m *member) {
	m.entry = proto.CloneOf(m.entry)
	m.entry.Withdrawn = true
	a.changeMembers(ctx, &wire.UpdateMembers{Members: []*routing.Member{m.entry}, Withdrawal: m.withdrawal})
}

// finishWithdrawals kills the tasks that waited for this withdrawal or an earlier one.
func (a *Agent) finishWithdrawals(ctx actors.Context, last uint64) {
	for id, m := range a.network.members.All() {
		if m.withdrawal == 0 || m.withdrawal > last {
			continue
		}
		m.withdrawal = 0
		for taskID, policy := range m.kills.All() {
			m.kills.Delete(taskID)
			if t := a.running[id].tasks.Get(taskID); t != nil {
				a.kill(ctx, t, policy)
			}
		}
	}
}

// withdrawEnding withdraws a member that ends without a kill request, for example after a failed health check.
func (a *Agent) withdrawEnding(ctx actors.Context, e *executor) {
	if m := a.network.members.Get(e.containerID()); m.serves() && e.isEnding() {
		a.withdraw(ctx, m)
	}
}

// isEnding reports whether the executor is stopping, one of its tasks is being killed, or all of them have ended.
func (e *executor) isEnding() bool {
	active := false
	for _, t := range e.tasks.All() {
		if t.state.GetState() == mesos.TaskState_TASK_KILLING {
			return true
		}
		active = active || !t.terminal()
	}
	return !active || e.phase == executorTerminating
}
