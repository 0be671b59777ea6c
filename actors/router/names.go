package router

import (
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
)

// addressDomain is the end of names that spell an address, such as 10-108-0-2.address.mesos.
const addressDomain = "address.mesos"

// resolve answers a DNS query of a member.
func (r *Router) resolve(query *local.ResolveName) *local.NameResolved {
	client := r.table.Members[query.Client]
	if query.Address != "" {
		return &local.NameResolved{Name: r.reverseName(client, query.Address)}
	}
	return r.resolveName(client, strings.ToLower(strings.TrimSuffix(query.Name, ".")))
}

// reverseName returns the first name of an address that leads the client back to it, because Java and other verifiers discard any
// other one. For example, a container's host name can also be the name of its service.
func (r *Router) reverseName(client *routing.Member, address string) string {
	for _, name := range r.namesOf(client, address) {
		if fitsDNS(name) && slices.Contains(r.resolveName(client, name).Addresses, address) {
			return name
		}
	}
	return ""
}

// fitsDNS reports whether a name is short enough. The ID of an app can be longer.
func fitsDNS(name string) bool {
	return len(name) <= 253 && !slices.ContainsFunc(strings.Split(name, "."), func(label string) bool { return len(label) > 63 })
}

// namesOf returns the names of the member or service with an address, best first; nil if the client reaches none.
func (r *Router) namesOf(client *routing.Member, address string) []string {
	member := r.table.Members[address]
	names, groups := member.GetNames(), member.GetGroups()
	if service := r.table.ServiceAt(address); service != nil {
		names, groups = []string{routing.FullName(service.Id)}, service.Groups
	}
	if !routing.Reaches(client.GetGroups(), groups) {
		return nil
	}
	return append(slices.Clip(names), strings.ReplaceAll(address, ".", "-")+"."+addressDomain)
}

// resolveName answers a query for a name in lower case.
func (r *Router) resolveName(client *routing.Member, name string) *local.NameResolved {
	resolved := &local.NameResolved{}
	if label, found := strings.CutSuffix(name, "."+addressDomain); found {
		if address := strings.ReplaceAll(label, "-", "."); slices.Contains(r.namesOf(client, address), name) {
			resolved.Addresses = []string{address}
			return resolved
		}
	}
	if strings.HasSuffix(name, "."+routing.Domain) {
		for _, service := range r.reachable(client, name) {
			resolved.Addresses = append(resolved.Addresses, r.virtual[service.Id])
		}
		return resolved
	}
	if app, found := strings.CutSuffix(name, "."+routing.InstanceDomain); found {
		for _, service := range r.reachable(client, app+"."+routing.Domain) {
			for _, member := range r.table.MembersOf(service.Id) {
				if !member.Withdrawn && r.table.Endpoints[member.Instance] != nil {
					resolved.Addresses = append(resolved.Addresses, member.Address)
				}
			}
		}
		resolved.Foreign = len(resolved.Addresses) == 0 // Mesos-DNS also knows the apps of other networks.
		return resolved
	}
	own, service := client.GetService(), r.table.Resolve(client.Home(), client.GetGroups(), name)
	switch {
	case own != "" && !service.GetExclusive() && (name == path.Base(own) || service.GetId() == own): // so that the instance can listen on its name
		resolved.Addresses = []string{client.Address}
	case service != nil:
		resolved.Addresses = []string{r.virtual[service.Id]}
	default:
		resolved.Addresses = r.resolveHostname(client, name)
		resolved.Foreign = len(resolved.Addresses) == 0
	}
	return resolved
}

// resolveHostname returns the addresses of the containers with a name. A database's member without a container on a responding host has
// its virtual address instead, which a client can keep: it leads to the next container.
func (r *Router) resolveHostname(client *routing.Member, name string) []string {
	service := r.table.ResolveHostname(client.GetGroups(), name)
	if service == nil {
		return r.table.ResolveMembers(client.GetGroups(), name)
	}
	for _, address := range r.targets(service.Id) {
		if routing.Reaches(client.GetGroups(), r.table.Members[address].Groups) {
			return []string{address}
		}
	}
	return []string{r.virtual[service.Id]}
}

// reachable returns the services with a name that a client may connect to.
func (r *Router) reachable(client *routing.Member, name string) []*routing.Service {
	return slices.DeleteFunc(r.table.Named(name), func(service *routing.Service) bool { return !routing.Reaches(client.GetGroups(), service.Groups) })
}
