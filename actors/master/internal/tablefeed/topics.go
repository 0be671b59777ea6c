package tablefeed

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/routing"
)

// Each group has two topics: one for the entries in it, and one for the entries that reach it. No entry has the topic everyRouter.
const inGroup, reachesGroup, everyRouter = "in ", "reaches ", "every router"

// entryTopics returns the topics of an entry in these groups.
func entryTopics(groups []string) []string {
	return union(prefixed(inGroup, groups), prefixed(reachesGroup, routing.Visible(groups)))
}

// routerTopics returns the topics of a router whose members are in these groups.
func routerTopics(groups []string) []string {
	return union(prefixed(inGroup, routing.Visible(groups)), prefixed(reachesGroup, groups), []string{everyRouter})
}

func prefixed(prefix string, groups []string) (topics []string) {
	for _, group := range groups {
		topics = append(topics, prefix+group)
	}
	return topics
}

// union returns a sorted list without duplicates.
func union(lists ...[]string) []string {
	all := slices.Concat(lists...)
	slices.Sort(all)
	return slices.Compact(all)
}

// topicIndex relates keys and topics in both directions. The zero value is empty.
type topicIndex[K comparable] struct {
	topics map[K][]string
	keys   map[string]map[K]bool
}

// set replaces the topics of a key, and returns the former ones.
func (x *topicIndex[K]) set(key K, topics []string) (former []string) {
	if x.topics == nil {
		x.topics, x.keys = map[K][]string{}, map[string]map[K]bool{}
	}
	former = x.topics[key]
	for _, topic := range former {
		if delete(x.keys[topic], key); len(x.keys[topic]) == 0 {
			delete(x.keys, topic)
		}
	}
	for _, topic := range topics {
		if x.keys[topic] == nil {
			x.keys[topic] = map[K]bool{}
		}
		x.keys[topic][key] = true
	}
	if x.topics[key] = topics; len(topics) == 0 {
		delete(x.topics, key)
	}
	return former
}

// withAny returns the keys that have one of the topics.
func (x *topicIndex[K]) withAny(topics []string) map[K]bool {
	found := map[K]bool{}
	for _, topic := range topics {
		maps.Copy(found, x.keys[topic])
	}
	return found
}

// entry identifies a member, service or endpoint by its key in the table.
type entry struct {
	kind entryKind
	key  string
}

type entryKind int

const (
	memberEntry entryKind = iota
	serviceEntry
	endpointEntry
)

func sortedEntries(set map[entry]bool) []entry {
	return slices.SortedFunc(maps.Keys(set), func(a, b entry) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), strings.Compare(a.key, b.key))
	})
}

func (e entry) putIn(change *routing.Change, table *routing.Table) {
	switch e.kind {
	case memberEntry:
		change.Members = append(change.Members, table.Members[e.key])
	case serviceEntry:
		change.Services = append(change.Services, table.Services[e.key])
	case endpointEntry:
		change.Endpoints = append(change.Endpoints, table.Endpoints[e.key])
	}
}

func (e entry) removeIn(change *routing.Change) {
	switch e.kind {
	case memberEntry:
		change.RemovedMembers = append(change.RemovedMembers, e.key)
	case serviceEntry:
		change.RemovedServices = append(change.RemovedServices, e.key)
	case endpointEntry:
		change.RemovedEndpoints = append(change.RemovedEndpoints, e.key)
	}
}
