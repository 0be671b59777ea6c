package router

import (
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
)

// instanceDomain is the end of the names that list the instances of a service, as in Mesos-DNS.
const instanceDomain = "marathon.mesos"

// resolve answers a DNS query of a member.
func (r *Router) resolve(query *local.ResolveName) *local.NameResolved {
	name, client := strings.ToLower(strings.TrimSuffix(query.Name, ".")), r.table.Members[query.Client]
	resolved := &local.NameResolved{}
	if query.Address != "" {
		if member := r.table.Members[query.Address]; len(member.GetNames()) > 0 && routing.Reaches(client.GetGroups(), member.Groups) {
			resolved.Name = member.Names[0]
		}
		return resolved
	}
	if strings.HasSuffix(name, "."+routing.Domain) {
		for _, service := range r.reachable(client, name) {
			resolved.Addresses = append(resolved.Addresses, r.virtual[service.Id])
		}
		return resolved
	}
	if app, found := strings.CutSuffix(name, "."+instanceDomain); found {
		fullName := app + "." + routing.Domain
		services := r.reachable(client, fullName)
		if len(services) == 0 && len(r.table.Named(fullName)) > 0 {
			return resolved // Mesos-DNS would reveal the instances.
		}
		for _, service := range services {
			for _, member := range r.table.MembersOf(service.Id) {
				if !member.Withdrawn && r.table.Endpoints[member.Instance] != nil {
					resolved.Addresses = append(resolved.Addresses, member.Address)
				}
			}
		}
		resolved.Foreign = len(resolved.Addresses) == 0 // Mesos-DNS also knows the apps of other networks.
		return resolved
	}
	own, service := client.GetService(), r.table.Resolve(client.GetGroups(), name)
	switch {
	case own != "" && (name == path.Base(own) || service.GetId() == own): // so that the instance can listen on its name
		resolved.Addresses = []string{client.Address}
	case service != nil:
		resolved.Addresses = []string{r.virtual[service.Id]}
	default:
		resolved.Addresses = r.table.ResolveMembers(client.GetGroups(), name)
		resolved.Foreign = len(resolved.Addresses) == 0
	}
	return resolved
}

// reachable returns the services with a name that a client may connect to.
func (r *Router) reachable(client *routing.Member, name string) []*routing.Service {
	return slices.DeleteFunc(r.table.Named(name), func(service *routing.Service) bool { return !routing.Reaches(client.GetGroups(), service.Groups) })
}
