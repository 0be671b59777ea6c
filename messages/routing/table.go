package routing

import (
	"maps"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
)

// Table is the result of changes. The zero value is empty. Only Apply may change the fields.
type Table struct {
	Range     string
	Hosts     Hosts
	Members   map[string]*Member   // by address
	Services  map[string]*Service  // by ID
	Endpoints map[string]*Endpoint // by instance
	// HasServices means that the cluster has services, which may all be outside this part of its table.
	HasServices bool

	// Addresses of members by agent ID, by service, by name and by volume, and IDs of services by short and full name.
	onHost, ofService, withName, onVolume, named index
	// IDs of services by host name, by instance and by number.
	withHostname, withInstance, withNumber index
}

// index contains sets of keys.
type index map[string]map[string]bool

func (x index) add(set, key string) {
	if x[set] == nil {
		x[set] = map[string]bool{}
	}
	x[set][key] = true
}

func (x index) remove(set, key string) {
	if delete(x[set], key); len(x[set]) == 0 {
		delete(x, set)
	}
}

func (x index) sorted(set string) []string { return slices.Sorted(maps.Keys(x[set])) }

// Touched contains the keys of the entries that were added, removed or changed, each sorted.
type Touched struct {
	Hosts, Members, Services, Endpoints []string
	// Targets contains the IDs of the services whose own entry, members or endpoints changed.
	Targets []string
}

// Apply changes the table. Its work grows with the change and the parts that it replaces, not with the table. The hosts are one such part.
//
// The single writer of a volume displaces the writers of earlier copies on other hosts, because their agents may be unable to stop them.
// A router therefore cuts off a replaced task in the same change that admits its successor. This works even if the master knows only the
// successor.
func (t *Table) Apply(change *Change) Touched {
	if t.Members == nil {
		t.Members, t.Services, t.Endpoints = map[string]*Member{}, map[string]*Service{}, map[string]*Endpoint{}
		t.onHost, t.ofService, t.withName, t.onVolume, t.named = index{}, index{}, index{}, index{}, index{}
		t.withHostname, t.withInstance, t.withNumber = index{}, index{}, index{}
	}
	if change.GetRange() != "" {
		t.Range = change.GetRange()
	}
	if change != nil && change.HasServices != nil {
		t.HasServices = *change.HasServices
	}
	var touched Touched
	t.applyHosts(change, &touched)
	t.applyMembers(change, &touched)
	t.applyServices(change, &touched)
	for _, keys := range []*[]string{&touched.Hosts, &touched.Members, &touched.Services, &touched.Endpoints, &touched.Targets} {
		slices.Sort(*keys)
		*keys = slices.DeleteFunc(slices.Compact(*keys), func(key string) bool { return key == "" })
	}
	return touched
}

// update removes entries except those that are put again, and then puts entries. It calls changed for each real
// difference, with nil for a missing entry.
func update[E interface {
	comparable
	proto.Message
}](entries map[string]E, removed []string, put []E, keyOf func(E) string, changed func(key string, before, after E)) {
	var none E
	kept := map[string]bool{}
	if len(removed) > 0 {
		for _, entry := range put {
			kept[keyOf(entry)] = true
		}
	}
	for _, key := range removed {
		if before := entries[key]; before != none && !kept[key] {
			delete(entries, key)
			changed(key, before, none)
		}
	}
	for _, entry := range put {
		key := keyOf(entry)
		if before := entries[key]; before == none || !proto.Equal(before, entry) {
			entries[key] = entry
			changed(key, before, entry)
		}
	}
}

// removals returns the keys that a change removes from entries.
func removals[E any](entries map[string]E, all bool, listed []string) []string {
	if all {
		return slices.Sorted(maps.Keys(entries))
	}
	return listed
}

func (t *Table) applyHosts(change *Change, touched *Touched) {
	if change.GetAllHosts() || len(change.GetHosts())+len(change.GetRemovedHosts()) > 0 {
		next := t.Hosts.after(change)
		t.Hosts, touched.Hosts = next, t.Hosts.differences(next)
	}
}

func (t *Table) applyMembers(change *Change, touched *Touched) {
	removed := slices.Clone(change.GetRemovedMembers())
	for _, id := range change.GetAllMembersOf() {
		removed = append(removed, t.onHost.sorted(id)...)
	}
	if blocks := BlockSet(change.GetAllMembersIn()); len(blocks) > 0 {
		network, _ := netip.ParsePrefix(t.Range)
		removed = append(removed, slices.DeleteFunc(slices.Sorted(maps.Keys(t.Members)), func(address string) bool {
			parsed, _ := netip.ParseAddr(address)
			return !blocks.Contains(network, parsed)
		})...)
	}
	for _, id := range touched.Hosts { // A host that is gone or has another block loses its members.
		for address := range t.onHost[id] {
			if !HoldsMember(t.Hosts.Get(id).GetBlock(), address) {
				removed = append(removed, address)
			}
		}
	}
	changed := func(address string, before, after *Member) {
		if before != nil {
			t.onHost.remove(before.AgentId, address)
			t.ofService.remove(before.Service, address)
		}
		if after != nil {
			t.onHost.add(after.AgentId, address)
			t.ofService.add(after.Service, address)
		}
		for _, name := range before.GetNames() {
			t.withName.remove(name, address)
		}
		for _, name := range after.GetNames() {
			t.withName.add(name, address)
		}
		for _, volume := range before.GetVolumes() {
			t.onVolume.remove(volume.Name, address)
		}
		for _, volume := range after.GetVolumes() {
			t.onVolume.add(volume.Name, address)
		}
		touched.Members = append(touched.Members, address)
		touched.Targets = append(append(touched.Targets, t.ServicesOf(before)...), t.ServicesOf(after)...)
	}
	update(t.Members, removed, change.GetMembers(), (*Member).GetAddress, changed)
	update(t.Members, t.displaced(change.GetMembers()), nil, (*Member).GetAddress, changed)
}

// displaced returns the addresses of the members that write to an outdated copy of a volume of the added ones.
func (t *Table) displaced(added []*Member) (addresses []string) {
	for _, member := range added {
		for _, volume := range member.Volumes {
			writers := lookUp(t.Members, t.onVolume.sorted(volume.Name))
			for _, writer := range writers {
				if slices.ContainsFunc(writers, func(other *Member) bool {
					return other.AgentId != writer.AgentId && other.decisionOf(volume.Name) > writer.decisionOf(volume.Name)
				}) {
					addresses = append(addresses, writer.Address)
				}
			}
		}
	}
	return addresses
}

func (m *Member) decisionOf(volume string) uint64 {
	return m.Volumes[slices.IndexFunc(m.Volumes, func(v *WrittenVolume) bool { return v.Name == volume })].Decision
}

func (t *Table) applyServices(change *Change, touched *Touched) {
	all := change.GetAllServices()
	update(t.Services, removals(t.Services, all, change.GetRemovedServices()), change.GetServices(), (*Service).GetId,
		func(id string, before, after *Service) {
			t.indexService(before, index.remove)
			t.indexService(after, index.add)
			touched.Services, touched.Targets = append(touched.Services, id), append(touched.Targets, id)
		})
	update(t.Endpoints, removals(t.Endpoints, all, change.GetRemovedEndpoints()), change.GetEndpoints(), (*Endpoint).GetInstance,
		func(instance string, before, after *Endpoint) {
			touched.Endpoints = append(touched.Endpoints, instance)
			touched.Targets = append(touched.Targets, before.GetService(), after.GetService())
		})
}

// indexService adds a service to the indexes, or removes it from them.
func (t *Table) indexService(s *Service, change func(x index, set, key string)) {
	if s == nil {
		return
	}
	for _, name := range append(slices.Clip(s.Names), FullName(s.Id)) {
		change(t.named, name, s.Id)
	}
	change(t.withNumber, strconv.Itoa(int(s.Number)), s.Id)
	if s.Hostname != "" {
		change(t.withHostname, s.Hostname, s.Id)
	}
	if s.Instance != "" {
		change(t.withInstance, s.Instance, s.Id)
	}
}

// Snapshot returns the change that makes any table equal to this one.
func (t *Table) Snapshot() *Change {
	change := &Change{
		Range: t.Range, AllHosts: true, Hosts: slices.Clone(t.Hosts), Members: values(t.Members),
		AllServices: true, Services: values(t.Services), Endpoints: values(t.Endpoints),
	}
	for _, host := range t.Hosts {
		change.AllMembersOf = append(change.AllMembersOf, host.AgentId)
	}
	if t.HasServices {
		change.HasServices = new(true)
	}
	return change
}

func values[E any](entries map[string]E) []E {
	return lookUp(entries, slices.Sorted(maps.Keys(entries)))
}

func lookUp[E any](entries map[string]E, keys []string) []E {
	found := make([]E, len(keys))
	for i, key := range keys {
		found[i] = entries[key]
	}
	return found
}

// MembersOn returns the members of a host, sorted by the text of their addresses.
func (t *Table) MembersOn(agentID string) []*Member {
	return lookUp(t.Members, t.onHost.sorted(agentID))
}

// CountOn returns the number of members of a host.
func (t *Table) CountOn(agentID string) int { return len(t.onHost[agentID]) }

// MembersOf returns the members of a service, sorted like MembersOn.
func (t *Table) MembersOf(service string) []*Member {
	if s := t.Services[service]; s.GetHostname() != "" { // Tasks of other frameworks can have the same ID and name in their own groups.
		return slices.DeleteFunc(lookUp(t.Members, t.withName.sorted(s.Hostname)), func(member *Member) bool {
			return member.Instance != s.Instance || !slices.ContainsFunc(member.Groups, func(group string) bool { return slices.Contains(s.Groups, group) })
		})
	}
	return lookUp(t.Members, t.ofService.sorted(service))
}

// ServicesOf returns the IDs of the services whose targets depend on a member, which can be nil.
func (t *Table) ServicesOf(member *Member) []string {
	ids := t.withInstance.sorted(member.GetInstance())
	if member.GetService() != "" {
		ids = append(ids, member.Service)
	}
	return ids
}

// ServiceAt returns the service with a virtual address; nil if there is none.
func (t *Table) ServiceAt(address string) *Service {
	network, err := ParseRange(t.Range)
	parsed, _ := netip.ParseAddr(address)
	if err != nil || !VirtualRange(network).Contains(parsed) {
		return nil
	}
	first, octets := VirtualRange(network).Addr().As4(), parsed.As4()
	if ids := t.withNumber.sorted(strconv.Itoa(int(octets[2]-first[2])<<8 | int(octets[3]))); len(ids) > 0 {
		return t.Services[ids[0]]
	}
	return nil
}

// Targets returns the members that get new connections to a service: the ready ones, or else the running ones, because
// members of a database cluster become healthy only after they have met. It omits hosts for which skip, if not nil,
// returns true.
func (t *Table) Targets(service string, skip func(agentID string) bool) []*Member {
	if t.Services[service].GetHostname() != "" { // Like the container's own address, this doesn't depend on its state.
		return slices.DeleteFunc(t.MembersOf(service), func(member *Member) bool { return skip != nil && skip(member.AgentId) })
	}
	var ready, running []*Member
	for _, member := range t.MembersOf(service) {
		switch endpoint := t.Endpoints[member.Instance]; {
		case endpoint.GetService() != service, member.Withdrawn, skip != nil && skip(member.AgentId):
		case endpoint.Ready:
			ready = append(ready, member)
		default:
			running = append(running, member)
		}
	}
	if len(ready) > 0 {
		return ready
	}
	return running
}

// Named returns the services with a short or full name, in all groups, sorted by ID.
func (t *Table) Named(name string) []*Service {
	return lookUp(t.Services, t.named.sorted(strings.ToLower(strings.TrimSuffix(name, "."))))
}

// Resolve returns the service that a name means for a client in these groups; nil if the client reaches none. home is the group of the
// client's definition, whose services take precedence over those of other projects in a shared network. Otherwise, the nearest group
// wins, and within a group an app's own name wins over an alias.
func (t *Table) Resolve(home string, groups []string, name string) *Service {
	name = strings.ToLower(strings.TrimSuffix(name, "."))
	candidates := t.Named(name)
	own := slices.DeleteFunc(slices.Clone(candidates), func(service *Service) bool { return path.Dir(service.Id) != home })
	if found := nearestService(own, groups, name); found != nil {
		return found
	}
	return nearestService(candidates, groups, name)
}

func nearestService(candidates []*Service, groups []string, name string) *Service {
	for _, group := range Visible(groups) {
		var found *Service
		for _, service := range candidates {
			switch {
			case !slices.Contains(service.Groups, group):
			case strings.HasSuffix(service.Id, "/"+name):
				return service
			case found == nil:
				found = service
			}
		}
		if found != nil {
			return found
		}
	}
	return nil
}

// ResolveHostname returns the service that owns a host name for a client in these groups. It returns nil if there is none, or if a
// container in a nearer group has that name.
func (t *Table) ResolveHostname(groups []string, name string) *Service {
	name = strings.ToLower(strings.TrimSuffix(name, "."))
	services, members := lookUp(t.Services, t.withHostname.sorted(name)), lookUp(t.Members, t.withName.sorted(name))
	for _, group := range Visible(groups) {
		if n := slices.IndexFunc(services, func(s *Service) bool { return slices.Contains(s.Groups, group) }); n >= 0 {
			return services[n]
		}
		if slices.ContainsFunc(members, func(m *Member) bool { return slices.Contains(m.Groups, group) }) {
			break
		}
	}
	return nil
}

// ResolveMembers returns the addresses of the members with a name in lower case, in the nearest group that a client in these
// groups reaches.
func (t *Table) ResolveMembers(groups []string, name string) (addresses []string) {
	candidates := lookUp(t.Members, t.withName.sorted(name))
	for _, group := range Visible(groups) {
		for _, member := range candidates {
			if slices.Contains(member.Groups, group) {
				addresses = append(addresses, member.Address)
			}
		}
		if len(addresses) > 0 {
			break
		}
	}
	return addresses
}
