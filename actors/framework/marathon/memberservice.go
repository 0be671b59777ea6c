package marathon

import (
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/routing"
)

// Each member on the network "troupe" is a service of its own, so that its name resolves while it has no container. The service names
// the member's instance, because a former copy can still run with the same host name. All of this is stored, so it doesn't depend on
// the member's host after a failover.

// memberServiceDefinition returns the definition that determines the services of an app's members; nil if they have none.
func (a *app) memberServiceDefinition() *pb.App {
	for _, def := range []*pb.App{a.current(), a.definition()} {
		if definition.HasMembers(def) && definition.SharedNetwork(def) != nil {
			return def
		}
	}
	return nil
}

func (a *app) lacksMemberNumbers() bool {
	return len(a.record.MemberServiceNumbers) < int(definition.MemberCount(a.memberServiceDefinition()))
}

// publishMembers gives the members of a changed app their virtual addresses, and publishes or removes their services.
func (m *Marathon) publishMembers(a *app) {
	// If Marathon isn't on the network yet, the placement of the first member asks for it.
	for a.lacksMemberNumbers() && (m.services.link.Enabled() || len(a.instances) > 0) {
		number := m.nextNumber()
		if number == 0 {
			break
		}
		a.record.MemberServiceNumbers = append(a.record.MemberServiceNumbers, number)
		m.keep(a)
	}
	m.updateMemberServices(a)
}

func (m *Marathon) updateMemberServices(a *app) {
	def := a.memberServiceDefinition()
	for n := range int32(len(a.record.MemberServiceNumbers)) {
		switch id := appid.Member(a.id(), n); {
		case m.isAppService(id): // See noteFreeID.
		case n >= definition.MemberCount(def):
			m.services.link.Publish(&routing.Change{RemovedServices: []string{id}})
		default:
			m.services.link.Publish(&routing.Change{Services: []*routing.Service{{
				Id: id, Number: a.record.MemberServiceNumbers[n], Groups: definition.NetworkGroups(def),
				Hostname: definition.MemberName(a.id(), n), Instance: a.memberTask(n),
			}}})
		}
	}
}

// memberTask returns the ID of the task that has a member's current volumes; empty if there is none.
func (a *app) memberTask(number int32) string {
	for _, i := range a.instances {
		if own, isMember := i.member(); isMember && own == number && !i.record.GetWiped() {
			return i.taskID
		}
	}
	return ""
}

// noteFreeID lets a member take the ID of a removed service. One deployment can replace the app /db-1 by the members of /db.
func (m *Marathon) noteFreeID(id string) {
	if isNumbered(id) {
		m.services.changedSets.Set(id[:strings.LastIndexByte(id, '-')], true)
	}
}

// republishMembers ends a turn.
func (m *Marathon) republishMembers() {
	for id := range m.services.changedSets.All() {
		m.services.changedSets.Delete(id)
		if a := m.apps.Get(id); a != nil {
			m.updateMemberServices(a)
		}
	}
}
