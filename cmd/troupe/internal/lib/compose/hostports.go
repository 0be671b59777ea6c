package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/routing"
)

// A Compose file assumes one host that it has for itself. This file handles the published ports for which that matters.

// publishedPorts returns the fixed ports of the host in a new or stored app.
func publishedPorts(app object) (ports []routing.HostPort) {
	for _, mapping := range listAt(app, "container", "portMappings") {
		protocol, _ := field(mapping, "protocol").(string)
		port := routing.HostPort{Protocol: cmp.Or(protocol, "tcp")}
		port.Address, _ = netip.ParseAddr(fmt.Sprint(field(mapping, "hostIp")))
		if _, err := fmt.Sscan(fmt.Sprint(field(mapping, "hostPort")), &port.Number); err == nil && port.Number != 0 {
			ports = append(ports, port)
		}
	}
	return ports
}

// checkServicePorts refuses the apps that can't start, because Troupe's own services have their ports on all possible hosts.
func (p *Project) checkServicePorts(ctx context.Context, cluster Cluster) (err error) {
	byHost := sync.OnceValue(func() map[string][]routing.ServicePort { return cluster.ServicePorts(ctx) })
	for _, one := range p.Apps {
		if publishedPorts(one.Fields) == nil || document.Instances(one.Fields) == 0 {
			continue
		}
		hosts, where := sortedKeys(byHost()), "all hosts"
		if pinned := pinnedHost(one.Fields); pinned != "" {
			hosts, where = []string{pinned}, pinned
		}
		blocking := func(host string) []routing.ServicePort {
			return slices.DeleteFunc(slices.Clone(byHost()[host]), func(own routing.ServicePort) bool {
				return !slices.ContainsFunc(publishedPorts(one.Fields), own.Blocks)
			})
		}
		if len(hosts) == 0 || slices.ContainsFunc(hosts, func(host string) bool { return len(blocking(host)) == 0 }) {
			continue
		}
		conflict := portConflict(one, blocking(hosts[0]), where, hosts[0])
		if p.options.ByFlag { // The app then waits for another host.
			p.warnOnce(conflict.Error())
		} else {
			err = errors.Join(err, conflict)
		}
	}
	return err
}

// portConflict names the ports that an app can't have on a host, and the remedies.
func portConflict(one App, taken []routing.ServicePort, where, host string) error {
	var ports []string
	remedies := "publish another port"
	for _, port := range taken {
		ports = append(ports, fmt.Sprintf("%d (%s)", port.Number, port.Service))
		if port.Service == "troupe-lb" && !port.Address.IsLoopback() {
			remedies = fmt.Sprintf(`publish another port, or do one of the following:
  Let Troupe's load balancer serve the site by HTTPS. Remove these ports, and give the web service its own port and domain:
      expose: [80]
      x-troupe: {domain: www.example.com}
  Keep your own proxy. On %s, which then serves no domains of other apps, run:
      sudo systemctl disable --now troupe-lb
  and keep the proxy on that host:
      deploy: {placement: {constraints: ["node.hostname == %[1]s"]}}`, host)
		}
	}
	return fmt.Errorf("%s: %s can't start, because Troupe uses port %s on %s; %s", one.place(), one.ID, strings.Join(slices.Compact(ports), " and "), where, remedies)
}

// loopback takes the place of a path in the anchor of shareLoopback.
const loopback = "127.0.0.1"

// usesHostNetwork accepts an app or a job.
func usesHostNetwork(fields object) bool {
	return field(fields, "container", "network") == "HOST" ||
		slices.ContainsFunc(listAt(fields, "networks"), func(network any) bool { return field(network, "mode") == "host" })
}

func publishesOnLoopback(app object) bool {
	return slices.ContainsFunc(publishedPorts(app), func(port routing.HostPort) bool { return port.Address.IsLoopback() })
}

// loopbackUsers returns the services on the network of the host, and those that publish a port for them at 127.0.0.1; nil unless there are
// both. It omits services that can have several instances.
func (p *Project) loopbackUsers() (users []App) {
	hasClient, hasServer := false, false
	for _, one := range slices.Concat(p.Apps, p.Jobs) {
		isClient, isServer := usesHostNetwork(one.Fields), publishesOnLoopback(one.Fields)
		if (isClient || isServer) && document.Instances(one.Fields) <= 1 && !addsInstances(one.Fields) {
			users, hasClient, hasServer = append(users, one), hasClient || isClient, hasServer || isServer
		}
	}
	if !hasClient || !hasServer {
		return nil
	}
	return users
}

// shareLoopback keeps the users of 127.0.0.1 on one host with an anchor. It leaves them alone if the file places all of them, or places
// them on different hosts.
func (p *Project) shareLoopback() {
	name, users := anchorName(loopback), p.loopbackUsers()
	var ids, hosts []string
	isDeployed := true // without the anchor, which would restart them
	for _, one := range users {
		stored := p.existing.Apps[one.ID]
		if stored == nil {
			stored = p.existing.Jobs[JobName(one.ID)]
		}
		isDeployed = isDeployed && (usesHostNetwork(stored) || publishesOnLoopback(stored)) && !slices.Contains(anchorsOf(one.ID, stored), appid.Under(p.Group, name))
		ids, hosts = append(ids, one.ID), append(hosts, pinnedHost(one.Fields))
	}
	if hosts = distinct(hosts); !slices.Contains(hosts, "") || len(hosts) > 2 {
		return
	}
	if isDeployed {
		p.note(p.documents[0].Path, "%s reach each other at %s only on the same host; with several hosts, give them the same deploy.placement with node.hostname",
			strings.Join(ids, " and "), loopback)
		return
	}
	p.anchors[appid.Under(p.Group, name)] = &anchor{path: loopback, apps: ids, agent: cmp.Or(hosts...), host: cmp.Or(hosts...)}
	p.note(p.documents[0].Path, "%s use %s, so they stay on one host, that of the empty volume %s", strings.Join(ids, " and "), loopback, name)
	for _, one := range users {
		persistent := object{"name": name}
		if one.Fields["schedule"] == nil {
			persistent["shared"] = true
		}
		if container, isObject := one.Fields["container"].(object); isObject {
			add(container, "volumes", object{"containerPath": name, "mode": "RO", "persistent": persistent})
		}
	}
}
