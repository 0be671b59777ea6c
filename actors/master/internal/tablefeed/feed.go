// Package tablefeed divides the table of the network "troupe" among the routers, so that a host pays only for its own apps.
//
//	var feed tablefeed.Feed
//	feed.Subscribe(agentID, []string{"/shop"})
//	first := feed.Snapshot(agentID, true)
//	next := feed.Publish(change)[agentID]
//
// A router's part has the members that its groups reach, and those that reach its groups, because both routers check a connection.
// A service and its endpoints go to the same routers as any of its members. All routers get all hosts, because a host reaches
// every instance by its address.
//
// Guarantees:
//   - A router that applies its snapshot and all later changes has exactly its part of the published table.
//   - Routers keep the members and services that their sources haven't reported to this master yet.
//   - The work for a change of members or services grows with its receivers, not with the cluster.
package tablefeed

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/troupe-project/troupe/messages/routing"
)

// Feed is a part of the master's state. The zero value has an empty table, and no subscribers.
type Feed struct {
	table routing.Table
	// reported contains the blocks of the agents that have reported all their members, by agent ID; reportedSet has the same blocks.
	reported    map[string]string
	reportedSet routing.BlockSet
	// hasAllServices means that the services have been reported.
	hasAllServices bool

	// An entry is in a router's part if they have a topic in common.
	entries topicIndex[entry]
	routers topicIndex[string] // by agent ID
	// endpoints has the ID of each endpoint's service as its only topic.
	endpoints topicIndex[string] // by instance
	// unlimited contains the agents that get the whole table.
	unlimited map[string]bool
}

// Subscribe sets the groups of an agent's members. It returns the resulting change of the router's part; nil if there is none.
func (f *Feed) Subscribe(agentID string, groups []string) *routing.Change {
	if f.unlimited[agentID] {
		return nil
	}
	topics := routerTopics(groups)
	had, has := f.entries.withAny(f.routers.set(agentID, topics)), f.entries.withAny(topics)
	if maps.Equal(had, has) {
		return nil
	}
	change := &routing.Change{}
	for _, e := range sortedEntries(had) {
		if !has[e] {
			e.removeIn(change)
		}
	}
	for _, e := range sortedEntries(has) {
		if !had[e] {
			e.putIn(change, &f.table)
		}
	}
	return change
}

// SubscribeToAll gives a router the whole table, in the form that version 0.4.0 reads.
func (f *Feed) SubscribeToAll(agentID string) {
	if f.Unsubscribe(agentID); f.unlimited == nil {
		f.unlimited = map[string]bool{}
	}
	f.unlimited[agentID] = true
}

// Unsubscribe ends the changes for an agent.
func (f *Feed) Unsubscribe(agentID string) {
	f.routers.set(agentID, nil)
	delete(f.unlimited, agentID)
}

// Hosts returns the published hosts.
func (f *Feed) Hosts() routing.Hosts { return f.table.Hosts }

// Snapshot returns the first change for a subscribed router.
func (f *Feed) Snapshot(agentID string, withHosts bool) *routing.Change {
	change := &routing.Change{Range: f.table.Range}
	if f.unlimited[agentID] {
		change = f.table.Snapshot()
		change.AllMembersOf = slices.Sorted(maps.Keys(f.reported))
	} else {
		change.AllMembersIn, change.HasServices = f.reportedSet, f.hasServices()
		for _, e := range sortedEntries(f.entries.withAny(f.routers.topics[agentID])) {
			e.putIn(change, &f.table)
		}
	}
	if change.AllServices, change.AllHosts, change.Hosts = f.hasAllServices, withHosts, nil; withHosts {
		change.Hosts = f.table.Hosts
	}
	return change
}

// hasServices returns the value for Change.HasServices.
func (f *Feed) hasServices() *bool {
	if !f.hasAllServices {
		return nil
	}
	return new(len(f.table.Services) > 0)
}

// Publish applies a change whose hosts are listed one by one. It returns the changes for the routers that it concerns, by agent ID.
func (f *Feed) Publish(change *routing.Change) map[string]*routing.Change {
	hadServices := len(f.table.Services) > 0
	touched := f.table.Apply(change)
	p := &publication{Feed: f, parts: map[string]*routing.Change{}}

	// The first report of a source replaces what routers have from an earlier master. Only they know what that is.
	blocks, members := f.noteReports(change)
	replacesServices := change.AllServices && !f.hasAllServices
	f.hasAllServices = f.hasAllServices || change.AllServices
	changesHosts := change.Range != "" || len(change.Hosts)+len(change.RemovedHosts) > 0
	if changesHosts || len(blocks) > 0 || replacesServices || hadServices != (len(f.table.Services) > 0) {
		for id := range f.routers.withAny([]string{everyRouter}) { // any order: the result is a map
			p.parts[id] = &routing.Change{
				Range: change.Range, Hosts: change.Hosts, RemovedHosts: change.RemovedHosts,
				AllMembersIn: blocks, AllServices: replacesServices, HasServices: f.hasServices(),
			}
		}
	}
	for _, address := range union(touched.Members, members) {
		p.send(entry{memberEntry, address}, entryTopics(f.table.Members[address].GetGroups()))
	}
	p.sendServices(touched)
	for id := range f.unlimited { // any order: the result is a map
		p.parts[id] = change
	}
	return p.parts
}

// noteReports returns the blocks of the agents that report all their members for the first time, and the addresses of these members.
func (f *Feed) noteReports(change *routing.Change) (blocks routing.BlockSet, members []string) {
	network, _ := netip.ParsePrefix(f.table.Range)
	for _, id := range change.RemovedHosts {
		f.reportedSet = f.reportedSet.Without(network, f.reported[id])
		delete(f.reported, id)
	}
	if f.reported == nil {
		f.reported = map[string]string{}
	}
	for _, id := range change.AllMembersOf {
		block := f.table.Hosts.Get(id).GetBlock()
		if block == "" || f.reported[id] == block {
			continue
		}
		f.reported[id], f.reportedSet, blocks = block, f.reportedSet.With(network, block), blocks.With(network, block)
		for _, member := range f.table.MembersOn(id) {
			members = append(members, member.Address)
		}
	}
	return blocks, members
}

// publication collects the changes for the routers.
type publication struct {
	*Feed
	parts map[string]*routing.Change // by agent ID
	// receivers are the routers of lastTopics. Consecutive entries usually belong to one app.
	lastTopics []string
	receivers  map[string]bool
}

func (p *publication) part(agentID string) *routing.Change {
	if p.parts[agentID] == nil {
		p.parts[agentID] = &routing.Change{}
	}
	return p.parts[agentID]
}

// send puts an entry into the parts with its topics, and removes it from the others. A removed entry has no topics.
func (p *publication) send(e entry, topics []string) {
	if !slices.Equal(topics, p.lastTopics) {
		p.lastTopics, p.receivers = topics, p.routers.withAny(topics)
	}
	for id := range p.receivers { // any order: each has its own part
		e.putIn(p.part(id), &p.table)
	}
	if former := p.entries.set(e, topics); !slices.Equal(former, topics) {
		for id := range p.routers.withAny(former) { // any order: each has its own part
			if !p.receivers[id] {
				e.removeIn(p.part(id))
			}
		}
	}
}

// sendServices sends the services and endpoints that have changed, or whose topics have.
func (p *publication) sendServices(touched routing.Touched) {
	endpoints, topicsOf := touched.Endpoints, map[string][]string{}
	for _, id := range touched.Targets {
		service := p.table.Services[id]
		groups := slices.Clone(service.GetGroups())
		for _, member := range p.table.MembersOf(id) { // They have the former groups during an update.
			groups = append(groups, member.Groups...)
		}
		topicsOf[id] = entryTopics(union(groups))
		e, topics := entry{serviceEntry, id}, topicsOf[id]
		if service == nil {
			topics = nil
		}
		if _, changed := slices.BinarySearch(touched.Services, id); changed || !slices.Equal(topics, p.entries.topics[e]) {
			p.send(e, topics)
		}
		for instance := range p.endpoints.keys[id] { // any order: they are sorted below
			if !slices.Equal(topicsOf[id], p.entries.topics[entry{endpointEntry, instance}]) {
				endpoints = append(endpoints, instance)
			}
		}
	}
	for _, instance := range union(endpoints) {
		var service, topics []string
		if endpoint := p.table.Endpoints[instance]; endpoint != nil {
			service, topics = []string{endpoint.Service}, topicsOf[endpoint.Service]
		}
		p.endpoints.set(instance, service)
		p.send(entry{endpointEntry, instance}, topics)
	}
}
