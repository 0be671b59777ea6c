package marathon

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/ingress"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// HAProxy routes only by its own labels. This file reports where they differ from the domains of an app.

// notInHAProxy is the cause for a domain that only the built-in balancer would serve.
const notInHAProxy = "not_in_haproxy"

// haproxyDelay is how long that cause must last to be reported. It ends by itself only while balancers reconnect.
const haproxyDelay = 10 * time.Second

// domainsOf returns the domains of an app with their problems. describe names another app.
func (m *Marathon) domainsOf(s *framework.Session, a *app, describe func(id string) string) []*pb.DomainStatus {
	statuses := m.ingress.Statuses(s.Now(), a.id(), describe)
	if len(statuses) == 0 {
		return nil
	}
	hosts := m.ingress.HAProxyHosts(s.Now())
	if len(hosts) == 0 {
		return statuses
	}
	advice := "Run the built-in balancer on the hosts that the domain points to: remove `proxy: haproxy` from /etc/troupe/lb.yaml." + adviceForHAProxy(a.definition())
	where := "all load balancers are HAProxy, "
	if !m.ingress.HasOnlyHAProxy(s.Now()) {
		where = "the load balancer on " + strings.Join(hosts, " and ") + " is HAProxy, "
		advice += " If no domain points to a host with HAProxy, set `domain_certificates: false` in its lb.yaml."
	}
	for _, status := range statuses {
		if difference := m.differenceInHAProxy(a.definition(), status); difference != "" {
			status.Problems = append(status.Problems, &pb.DomainProblem{Cause: notInHAProxy, Text: where + difference, Advice: advice})
		}
	}
	return statuses
}

// differenceInHAProxy returns why HAProxy doesn't serve a domain as the app defines it; empty if it does.
func (m *Marathon) differenceInHAProxy(def *pb.App, status *pb.DomainStatus) string {
	if len(status.Routes) > 0 && status.Routes[0].Tcp != nil {
		return "which doesn't open the ports in the field tcp"
	}
	if def.IsProtected() {
		return "which serves no app with " + pb.PasswordLabel + " or " + pb.AllowLabel
	}
	if strings.HasPrefix(status.Name, "*.") {
		return "which serves no wildcards"
	}
	route := &pb.Domain{}
	if len(status.Routes) > 0 {
		route = status.Routes[0]
	}
	isPath := func(path string) bool { return strings.TrimSuffix(path, "/") == route.Path }
	difference := "and the app's labels don't ask it to serve this name"
	m.portsOfHAProxy(def, true, func(_ int32, label func(string) string) {
		switch {
		case difference == "", !slices.Contains(labelValues(label("VHOST")), status.Name):
		case route.Path != "" && !slices.ContainsFunc(strings.Fields(label("PATH")), isPath):
			difference = "and the app's labels ask it for other paths than " + route.Path + ", which other apps may need"
		case route.StripPath && !isPath(label("HTTP_BACKEND_PROXYPASS_PATH")):
			difference = "and the app's labels don't ask it to remove the prefix " + route.Path
		default:
			difference = ""
		}
	})
	return difference
}

// adviceForHAProxy returns the sentences with the labels that are equivalent to the domains of a definition. It is empty
// unless they have the same port and path, because HAProxy applies a path to all names of a port.
func adviceForHAProxy(def *pb.App) string {
	specs := ingress.DomainsOf(def)
	if len(specs) == 0 || def.IsProtected() || len(def.Tcp) > 0 {
		return ""
	}
	first := specs[0]
	index, _, _ := portOfDomain(first, def)
	var names []string
	for _, spec := range specs {
		if index == nil || spec.IsWildcard() || spec.Path != first.Path || spec.Port != first.Port && !spec.Redirect {
			return ""
		}
		names = append(names, spec.Name)
	}
	prefix := fmt.Sprintf(" HAPROXY_%d_", *index)
	advice := " To keep HAProxy, set the label HAPROXY_GROUP to its group, and add" + prefix + "VHOST=" + strings.Join(names, ",")
	if first.Path != "" {
		advice += prefix + "PATH=" + first.Path
		if def.Labels[pb.StripPathLabel] == "true" {
			advice += prefix + "HTTP_BACKEND_PROXYPASS_PATH=" + first.Path
		}
	}
	if !strings.HasSuffix(first.Name, ".localhost") {
		advice += prefix + "REDIRECT_TO_HTTPS=true"
	}
	if def.Labels[pb.RedirectLabel] != "" {
		advice += ". It then serves the names in " + pb.RedirectLabel + " without a redirect"
	}
	return advice + "."
}
