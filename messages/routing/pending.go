package routing

import (
	"maps"
	"slices"
)

// Pending combines changes of a table into one, for receivers that have its earlier state. The zero value is empty.
type Pending struct {
	addressRange                        string
	allServices                         bool
	allMembersOf                        keys
	hosts, members, services, endpoints keys
}

type keys map[string]bool

func (k *keys) add(list []string) {
	for _, key := range list {
		if *k == nil {
			*k = keys{}
		}
		(*k)[key] = true
	}
}

// Add notes a change and its result. Removed members are passed on even if the table didn't have them.
func (p *Pending) Add(change *Change, touched Touched) {
	if change.GetRange() != "" {
		p.addressRange = change.Range
	}
	p.allServices = p.allServices || change.GetAllServices()
	p.allMembersOf.add(change.GetAllMembersOf())
	p.hosts.add(touched.Hosts)
	p.members.add(touched.Members)
	p.members.add(change.GetRemovedMembers())
	p.services.add(touched.Services)
	p.endpoints.add(touched.Endpoints)
}

// IsEmpty reports whether nothing has changed.
func (p *Pending) IsEmpty() bool {
	return p.addressRange == "" && !p.allServices && len(p.allMembersOf)+len(p.hosts)+len(p.members)+len(p.services)+len(p.endpoints) == 0
}

// Take returns the combined change with the current entries of the table, and empties p.
func (p *Pending) Take(t *Table) *Change {
	change := &Change{Range: p.addressRange, AllServices: p.allServices, AllMembersOf: slices.Sorted(maps.Keys(p.allMembersOf))}
	for _, id := range change.AllMembersOf {
		p.members.add(t.onHost.sorted(id))
	}
	for _, id := range slices.Sorted(maps.Keys(p.hosts)) {
		if host := t.Hosts.Get(id); host != nil {
			change.Hosts = append(change.Hosts, host)
		} else {
			change.RemovedHosts = append(change.RemovedHosts, id)
		}
	}
	change.Members, change.RemovedMembers = split(t.Members, p.members)
	if p.allServices {
		change.Services, change.Endpoints = values(t.Services), values(t.Endpoints)
	} else {
		change.Services, change.RemovedServices = split(t.Services, p.services)
		change.Endpoints, change.RemovedEndpoints = split(t.Endpoints, p.endpoints)
	}
	*p = Pending{}
	return change
}

func split[E any](entries map[string]E, changed keys) (present []E, removed []string) {
	for _, key := range slices.Sorted(maps.Keys(changed)) {
		if entry, exists := entries[key]; exists {
			present = append(present, entry)
		} else {
			removed = append(removed, key)
		}
	}
	return present, removed
}
