package marathon

import (
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/trouble"
)

// This file describes the health of a replicated database, for `troupe app show`, `why` and `trouble`.

func (i *instance) memberName() string {
	return definition.MemberName(i.app.id(), i.record.GetMember())
}

// unhealthyMembers returns the numbers of the members that should serve, but don't.
func (a *app) unhealthyMembers() (numbers []int32) {
	for n := range min(definition.MemberCount(a.current()), a.current().GetInstances()) {
		if !slices.ContainsFunc(a.instances, func(i *instance) bool { return i.record.GetMember() == n && i.serves() }) {
			numbers = append(numbers, n)
		}
	}
	return numbers
}

// lacksMajority reports whether an app has members, of which at most half serve.
func (a *app) lacksMajority() bool {
	return definition.HasMembers(a.current()) && 2*len(a.unhealthyMembers()) >= int(a.current().GetMembers())
}

// healthNotes names the unhealthy members of an app, and the problem with its primary.
func (m *Marathon) healthNotes(a *app) (notes []*pb.ScalingNote) {
	if numbers := a.unhealthyMembers(); len(numbers) > 0 {
		var names []string
		for _, n := range numbers {
			names = append(names, definition.MemberName(a.id(), n))
		}
		text := "the member " + names[0] + " isn't healthy"
		if len(names) > 1 {
			text = "the members " + strings.Join(names, ", ") + " aren't healthy"
		}
		notes = append(notes, scalingNote("members_unhealthy", text+values.IfText(a.lacksMajority(), ", so it has no majority"),
			"See `troupe why "+appid.Member(a.id(), numbers[0])+"`."))
	}
	if problem := m.primaryProblem(a); problem != "" {
		notes = append(notes, scalingNote("primary_unclear", problem, "The database chooses its primary. See `troupe app logs "+a.id()+"`."))
	}
	return notes
}

// primaryProblem returns why an app with running members doesn't have exactly one primary; empty if it has, or needs none.
func (m *Marathon) primaryProblem(a *app) string {
	if !definition.HasPrimary(a.current()) || a.current().GetInstances() == 0 || !slices.ContainsFunc(a.instances, (*instance).runs) {
		return ""
	}
	var names []string
	for _, i := range m.claimants(a) {
		names = append(names, i.memberName())
	}
	slices.Sort(names)
	switch holder := a.primary(); {
	case holder == nil && slices.ContainsFunc(a.instances, func(i *instance) bool { return !i.checksPrimary() }):
		return "" // The update that adds the check may not have reached the primary.
	case holder == nil:
		return "no member passes the check for the primary, so its name refuses connections"
	case len(names) > 1:
		return "several members pass the check for the primary (" + strings.Join(names, ", ") + "), and its name stays with " + holder.memberName()
	case !slices.Contains(names, holder.memberName()):
		return "its name stays with " + holder.memberName() + ", whose check for the primary has no result"
	}
	return ""
}

// primaryTrouble reports a primaryProblem that has lasted longer than a failover; nil until then.
func (m *Marathon) primaryTrouble(s *framework.Session, id string) *trouble.Trouble {
	since := min(m.troubles.primaries.Get(id), momentOf(s.Now())) // The clock may have been set back.
	if m.troubles.primaries.Set(id, since); s.Now().Sub(since.time()) < symptomDelay {
		return nil
	}
	return &trouble.Trouble{
		Kind: "app_primary", Severity: trouble.Severity_CRITICAL, Since: inSeconds(since.time()), Step: reason.Do(reason.Explain, id),
		Text: "app " + id + " needs exactly one primary",
	}
}
