package marathon

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/task"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// A one-off command for a member gets the member's volumes, for example to repair a database that crashes at its start. The command waits
// until the member's task has ended by itself. The member's next task then waits until the command is over.

// runTarget returns the app that an ID means. For the ID of a member, such as /shop/db-1, it also returns the number.
func (m *Marathon) runTarget(id string) (a *app, member *int32) {
	if a = m.apps.Get(id); a.definition() != nil {
		return a, nil
	}
	if set := m.apps.Get(id[:max(0, strings.LastIndexByte(id, '-'))]); set != nil && set.set != nil {
		for _, q := range set.set.queues {
			if q.key == id {
				return set, new(q.number)
			}
		}
	}
	return nil, nil
}

// memberInstance returns the instance of a member; nil if it has none.
func (a *app) memberInstance(number int32) *instance {
	return ordered.First(a.instances, func(i *instance) bool { return i.record.GetMember() == number })
}

// memberRuns returns the commands that have a member's volumes or wait for them, oldest first.
func (m *Marathon) memberRuns(appID string, number int32) (runs []*run) {
	for r := range m.runs.Values() {
		if r.record.Member != nil && r.record.GetMember() == number && r.record.Run.AppId == appID && !r.isOver() {
			runs = append(runs, r)
		}
	}
	return runs
}

// memberInUse returns why a member, or a command for it, waits for another task with its volumes; empty if it doesn't.
func (m *Marathon) memberInUse(d *demand) string {
	a, number := m.apps.Get(d.appID()), d.number
	if a != nil && d.purpose == forRun && d.run.record.Member != nil {
		if number = d.run.record.GetMember(); a.memberInstance(number) != nil {
			return fmt.Sprintf("the member %s has a task, which must exit first; `troupe exec %s` runs a command in that task",
				definition.MemberName(a.id(), number), appid.Member(a.id(), number))
		}
	} else if !d.isMember() {
		return ""
	}
	if runs := m.memberRuns(a.id(), number); len(runs) > 0 && runs[0] != d.run {
		holder := runs[0].record.Run
		return fmt.Sprintf("the one-off command %s has the volumes of the member %s", holder.Id, definition.MemberName(a.id(), number)) +
			values.IfText(holder.Active, "; wait for its end, or stop it with `troupe kill "+holder.TaskId+"`")
	}
	return ""
}

// servingMember returns why a command can't expect to get the volumes of a member; empty if it can.
func (a *app) servingMember(number int32) string {
	if i := a.memberInstance(number); i == nil || !i.serves() {
		return ""
	}
	return fmt.Sprintf("the member %s is healthy, and keeps its volumes; run the command in it with `troupe exec %s`, "+
		"or first stop all members with `troupe app stop %s`", definition.MemberName(a.id(), number), appid.Member(a.id(), number), a.id())
}

// followMemberRuns requests offers for the waiting commands of a changed app. It ends those whose member has recovered, because they would
// otherwise run at some later restart.
func (m *Marathon) followMemberRuns(s *framework.Session, a *app) {
	for n := range definition.MemberCount(a.current()) {
		for _, r := range slices.DeleteFunc(m.memberRuns(a.id(), n), func(r *run) bool { return r.request == nil }) {
			if reason := a.servingMember(n); reason != "" {
				m.stopRun(s, r, reason)
			} else if m.memberInUse(r.request) == "" {
				m.role(r.record.Definition.GetRole()).more = true
			}
		}
	}
}

// beginMemberRun completes the task of a command for a member. It records the member's state like a launch of the member, because a command
// on the first volumes of a set would otherwise count as their database.
func (m *Marathon) beginMemberRun(s *framework.Session, r *run, info *mesos.TaskInfo) {
	if a := m.apps.Get(r.record.Run.AppId); a != nil && r.record.Member != nil {
		number := r.record.GetMember()
		task.AddMemberVariables(info, a.current(), number, m.volumeTurn(s).BeginMemberState(a.current(), number))
	}
}

// endMemberRun lets the member of a command start without the delay of its earlier failures.
func (m *Marathon) endMemberRun(r *run) {
	if a := m.apps.Get(r.record.Run.AppId); a != nil && a.set != nil && r.record.Member != nil {
		m.resumeMembers(a, func(d *demand) bool { return d.number == r.record.GetMember() })
		m.role(r.record.Definition.GetRole()).more = true
	}
}
