package compose

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/messages/marathon"
)

// Replicas on one host can't share a published port. Each of them therefore runs on another host, unless a load balancer
// serves the port.

// isBalanced reports whether a load balancer is meant to serve the ports of a service's replicas.
func (s *composeService) isBalanced() bool {
	return s.hasFormerRules(s.Name) || slices.ContainsFunc(sortedKeys(s.app["labels"].(object)), func(name string) bool {
		return name == marathon.PublishedPortsLabel || strings.HasPrefix(name, "HAPROXY_")
	})
}

// fixedPorts returns the ports that each instance of an app needs on its host.
func fixedPorts(app object) (ports []string) {
	for _, mapping := range listAt(app, "container", "portMappings") {
		if port, _ := field(mapping, "hostPort").(int); port != 0 {
			ports = append(ports, fmt.Sprint(port))
		}
	}
	return distinct(ports)
}

// useServicePorts moves the fixed ports of an app to the load balancer, which supports only TCP on all addresses.
func useServicePorts(app object) {
	var moved []string
	for _, entry := range listAt(app, "container", "portMappings") {
		mapping, _ := entry.(object)
		if port, _ := mapping["hostPort"].(int); port != 0 && mapping["hostIp"] == nil && mapping["protocol"] == nil {
			mapping["hostPort"], mapping["servicePort"] = 0, port
			moved = append(moved, fmt.Sprint(port))
		}
	}
	if labels, _ := app["labels"].(object); moved != nil && labels != nil && labels[marathon.PublishedPortsLabel] == nil {
		labels[marathon.PublishedPortsLabel] = strings.Join(moved, ",")
	}
}

// protectingLabel returns the first label with which HAProxy restricts the access to an app; empty if it has none.
func protectingLabel(app object) string {
	labels, _ := app["labels"].(object)
	for _, name := range sortedKeys(labels) {
		if strings.HasPrefix(name, "HAPROXY_") && (strings.HasSuffix(name, "_AUTH") || strings.HasSuffix(name, "_ALLOWED_ACL")) {
			return name
		}
	}
	return ""
}

// checkReplicas refuses the services whose replicas can't all have their ports, and notes ports that bypass a password.
// hosts is 0 if their number is unknown.
func (p *Project) checkReplicas(hosts int) (err error) {
	for _, one := range p.Apps {
		ports, replicas, before := fixedPorts(one.Fields), document.Instances(one.Fields), p.existing.Apps[one.ID]
		if label := protectingLabel(one.Fields); label != "" && ports != nil {
			p.note(one.place(), "%s doesn't protect port %s of %s, which opens on its host without the load balancer; to close it, replace `ports` with `expose`",
				label, strings.Join(ports, " and "), one.ID)
		}
		if ports == nil || replicas < 2 || before != nil && field(before, "labels", marathon.ComposeLabel) == nil {
			continue
		}
		// A stack can be updated while one of its hosts is down.
		hadRoom := document.Instances(before) >= replicas && slices.ContainsFunc(listAt(before, "container", "portMappings"), func(mapping any) bool {
			return slices.Contains(ports, fmt.Sprint(field(mapping, "hostPort")))
		})
		obstacle := ""
		switch {
		case slices.ContainsFunc(listAt(one.Fields, "container", "volumes"), func(volume any) bool { return field(volume, "persistent", "shared") == true }):
			obstacle = "its volumes keep them on one host"
		case slices.ContainsFunc(listAt(one.Fields, "constraints"), isOneHost):
			obstacle = "its constraints keep them on one host"
		case hosts > 0 && hosts < replicas && !hadRoom:
			obstacle = "the cluster has " + count(hosts, "active host")
		}
		if obstacle == "" {
			p.note(one.place(), "%s runs each replica on another host, which opens port %s", one.ID, strings.Join(ports, " and "))
		} else {
			err = errors.Join(err, fmt.Errorf("%s: each of the %d replicas of %s needs port %s of its host, but %s; use fewer replicas, publish a web app "+
				"with `expose` and the label TROUPE_DOMAIN, or let HAProxy serve the port with the label HAPROXY_GROUP=external (docs/reference/compose.md)",
				one.place(), replicas, one.ID, strings.Join(ports, " and "), obstacle))
		}
	}
	p.checkSharedPorts(hosts)
	return err
}

// checkSharedPorts warns of ports that more services publish than the cluster has hosts.
func (p *Project) checkSharedPorts(hosts int) {
	users := map[string][]string{}
	for _, one := range p.Apps {
		for _, port := range fixedPorts(one.Fields) {
			if document.Instances(one.Fields) != 0 {
				users[port] = append(users[port], one.ID)
			}
		}
	}
	for _, port := range sortedKeys(users) {
		if hosts > 0 && len(users[port]) > hosts {
			p.warnOnce(fmt.Sprintf("%s can't all start: each needs its own host for port %s, also with another protocol or address, but the cluster has %s",
				strings.Join(users[port], " and "), port, count(hosts, "active host")))
		}
	}
}

// isOneHost reports whether a constraint is the conversion of node.hostname == NAME.
func isOneHost(constraint any) bool {
	fields, _ := constraint.([]any)
	return len(fields) == 3 && fields[0] == "@hostname" && fields[1] == "LIKE" && !strings.ContainsAny(fmt.Sprint(fields[2]), "|*+?[")
}
