package marathon

import (
	"net/netip"
	"slices"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/internal/membership"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/trouble"
)

// An app or pod on the network "troupe" is a service with a virtual address. Marathon publishes the services and their
// running instances through the master. The number of the address stays in the app's record as long as that exists.

// services is Marathon's state of the network "troupe".
type services struct {
	link membership.Link
	// changed contains the task IDs of instances whose endpoints may have changed in this turn.
	//
	// Invariant: it is empty.
	changed ordered.Map[string, bool]
	// changedSets contains the IDs of apps whose members' services may have changed in this turn.
	//
	// Invariant: it is empty.
	changedSets ordered.Map[string, bool]
}

// serviceDefinition returns the definition that determines an app's names; nil if the app is not a service.
func (a *app) serviceDefinition() *pb.App {
	for _, def := range []*pb.App{a.current(), a.definition()} {
		if definition.IsService(def) {
			return def
		}
	}
	if a.record.GetServiceNumber() != 0 && !a.record.GetDeleted() { // The app may be leaving the network.
		for _, i := range a.instances {
			if def := a.at(i.made.version); definition.IsService(def) {
				return def
			}
		}
	}
	return nil
}

// publishService publishes or removes the service of a changed app.
func (m *Marathon) publishService(a *app) {
	m.publishMembers(a)
	link, def := &m.services.link, a.serviceDefinition()
	if def != nil && a.record.GetServiceNumber() == 0 {
		if number := m.nextNumber(); number != 0 {
			a.record.ServiceNumber = &number
			m.keep(a)
		}
	}
	wasPublished := m.isAppService(a.id())
	if a.record.GetServiceNumber() == 0 || def == nil && !wasPublished {
		return
	}
	if def == nil {
		link.Publish(&routing.Change{RemovedServices: []string{a.id()}})
		m.noteFreeID(a.id())
	} else {
		link.Publish(&routing.Change{Services: []*routing.Service{{
			Id: a.id(), Number: a.record.GetServiceNumber(), Groups: definition.NetworkGroups(def), Exclusive: definition.HasPrimary(def),
			Names: routing.Names(a.id(), definition.SharedNetwork(def).Labels[routing.AliasesLabel]),
		}}})
	}
	if wasPublished != (def != nil) {
		for _, i := range a.instances {
			m.noteEndpoint(i)
		}
	}
}

// isAppService reports whether an ID is published as the service of an app, and not of a member.
func (m *Marathon) isAppService(id string) bool {
	service := m.services.link.Services().Services[id]
	return service != nil && service.Hostname == ""
}

// allRecords returns the records of all apps, including the remembered ones.
func (m *Marathon) allRecords() (records []*pb.AppRecord) {
	for _, a := range m.apps {
		records = append(records, a.record)
	}
	return slices.AppendSeq(records, m.past.Values())
}

// nextNumber returns the number after the highest one, so that cached addresses of deleted apps are reused late. If that is the last
// one, it returns the first free one. It returns 0 if all are taken, or the master hasn't granted the network.
func (m *Marathon) nextNumber() uint32 {
	link := &m.services.link
	link.Publish(&routing.Change{}) // The master refuses a second Marathon before it launches anything.
	if !link.Enabled() || link.Refusal() != "" {
		return 0
	}
	numbers := []uint32{0}
	for _, record := range m.allRecords() {
		numbers = append(append(numbers, record.GetServiceNumber()), record.MemberServiceNumbers...)
	}
	if highest := slices.Max(numbers); highest < routing.MaxServices {
		return highest + 1
	}
	taken := make([]bool, routing.MaxServices+1)
	for _, number := range numbers {
		taken[number] = true
	}
	return uint32(slices.Index(taken[1:], false) + 1)
}

// restoreServices replaces the published services even if none is left, since the removal of the last one may be lost.
func (m *Marathon) restoreServices() {
	for _, record := range m.allRecords() {
		if record.GetServiceNumber() != 0 || len(record.MemberServiceNumbers) > 0 {
			m.services.link.Publish(&routing.Change{})
		}
	}
}

// noteEndpoint marks an instance that has changed or is about to be removed.
func (m *Marathon) noteEndpoint(i *instance) {
	if i.app.record.GetServiceNumber() != 0 {
		m.services.changed.Set(i.taskID, true)
	}
	if len(i.app.record.MemberServiceNumbers) > 0 {
		m.services.changedSets.Set(i.app.id(), true)
	}
}

// sendServices ends a turn. An unreachable instance remains an endpoint until it is given up, because only the master
// may be unable to reach it.
func (m *Marathon) sendServices(s *framework.Session) {
	link := &m.services.link
	if m.services.changed.Len() > 0 {
		change := &routing.Change{}
		for id := range m.services.changed.All() {
			m.services.changed.Delete(id)
			i := m.instances[id]
			if i != nil && i.taskID == id && (i.runs() || i.isUnreachable()) && !i.record.GetKilling() && !i.record.GetInactive() &&
				link.Services().Services[i.app.id()] != nil && i.hasAppName() {
				change.Endpoints = append(change.Endpoints, &routing.Endpoint{Instance: id, Service: i.app.id(), Ready: i.ready()})
			} else {
				change.RemovedEndpoints = append(change.RemovedEndpoints, id)
			}
		}
		link.Publish(change)
	}
	m.republishMembers()
	link.Send(s)
}

// receiveNetwork handles the messages of the link, and requests offers for the apps that have waited for its answer.
func (m *Marathon) receiveNetwork(s *framework.Session, msg actors.Message) {
	for _, id := range m.services.link.Watched() { // A host may have become silent.
		m.markDirty(id)
	}
	if !m.services.link.Receive(s, msg) {
		return
	}
	for _, a := range m.apps {
		if a.record.GetServiceNumber() == 0 && a.serviceDefinition() != nil || a.lacksMemberNumbers() {
			m.markDirty(a.id())
		}
	}
	for _, r := range m.roles.All() {
		r.more = true
	}
}

// lacksNetwork reports whether a demand needs the network "troupe", and the agent of the offer can't provide it.
func (m *Marathon) lacksNetwork(d *demand, offer *mesos.Offer) bool {
	if definition.SharedNetwork(d.definition()) == nil {
		return false
	}
	link := &m.services.link
	return !link.Accepts(offer.GetAgentId().GetValue()) || link.Enabled() && d.joinsService() && d.app.record.GetServiceNumber() == 0
}

// resolveService returns the ID of the app that a name means for the instances of an app; empty if there is none.
func (m *Marathon) resolveService(from *pb.App, name string) string {
	groups := definition.NetworkGroups(from)
	if groups == nil {
		groups = []string{appid.Parent(from.GetId())}
	}
	return m.services.link.Services().Resolve(appid.Parent(from.GetId()), groups, name).GetId()
}

// namesOf returns how clients reach an app; nil if it is not a service.
func (m *Marathon) namesOf(a *app) *pb.ServiceNames {
	service := m.services.link.Services().Services[a.id()]
	if service == nil {
		return nil
	}
	names := &pb.ServiceNames{Names: append(slices.Clip(service.Names), routing.FullName(a.id())), Groups: service.Groups}
	if whole, err := netip.ParsePrefix(m.services.link.Range()); err == nil {
		names.Address = routing.VirtualAddress(whole, service.Number).String()
	}
	return names
}

// withNetworkRefusal replaces the reason why an app waits if the master refuses the network.
func (m *Marathon) withNetworkRefusal(a *app, waits *trouble.Trouble) *trouble.Trouble {
	if refusal := m.services.link.Refusal(); refusal != "" && definition.SharedNetwork(a.current()) != nil {
		waits.Text, waits.Reason = "app "+a.id()+" is waiting: "+refusal, refusal
	}
	return waits
}
