package marathon

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/ingress"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/secrets"
)

// HAProxy protects apps by their labels, for example with a password. The built-in balancer must not serve a domain without
// this protection. Marathon decides, and sends such a domain without instances.
// HAProxy doesn't use the instances in routes.

// unprotective contains the settings of a port without which nobody gets more access to a host name. The last three apply
// only to the service port, which the built-in balancer doesn't open. All others count as protective, also unknown ones.
var unprotective = strings.Fields(`GROUP VHOST BACKEND_WEIGHT PORT MODE BALANCE STICKY BACKEND_HEALTHCHECK_PORT_INDEX

	HTTP_BACKEND_PROXYPASS_PATH HTTP_BACKEND_REVPROXY_PATH HTTP_BACKEND_REDIR BIND_ADDR BIND_OPTIONS SSL_CERT`)

// protection is what the labels for HAProxy require of a domain.
type protection struct {
	// unmet is the first label that the built-in balancer doesn't implement; empty if there is none.
	unmet string
	hsts  bool
}

// protectionOf reads the labels of a definition that apply to one of its domains, which is served with or without TLS.
func protectionOf(definition *pb.App, domain ingress.Domain, secure bool) (found protection) {
	for _, label := range values.SortedKeys(definition.GetLabels()) {
		value := strings.ToLower(strings.TrimSpace(definition.Labels[label]))
		setting, isForPort := balancerSetting(label)
		isOn, isOff := slices.Contains([]string{"true", "t", "yes", "y"}, value), slices.Contains([]string{"false", "f", "no", "n"}, value)
		switch {
		case !strings.HasPrefix(label, "HAPROXY_"), value == "":
		case label == "HAPROXY_GROUP", label == "HAPROXY_APP_ID", strings.HasPrefix(label, "HAPROXY_DEPLOYMENT_"):
		case isForPort && (slices.Contains(unprotective, setting) || isForOtherPort(definition, label, domain)):
		case isForPort && setting == "USE_HSTS":
			found.hsts = found.hsts || !isOff
		case isForPort && (setting == "ENABLED" && isOn || setting == "PATH" && value == "/" || setting == "REDIRECT_TO_HTTPS" && (secure || isOff)):
		case isForPort && setting == "PATH" && domain.Path != "" && strings.TrimSpace(definition.Labels[label]) == domain.Path:
		case found.unmet == "":
			found.unmet = label
		}
	}
	return found
}

// undoWouldOpenDomains reports whether an untried version has a protection that the running one lacks.
func (m *Marathon) undoWouldOpenDomains(id string) bool {
	latest := m.apps.Get(id).definition()
	return m.isUntried(latest) && opensDomains(latest, m.running(id))
}

// losesProtection reports whether the return to an earlier definition lifts a restriction of an app's tasks or domains.
func losesProtection(latest, earlier *pb.App) bool {
	return liftsRestrictions(latest, earlier) || opensDomains(latest, earlier)
}

// opensDomains reports whether the domains of the running definition lack a protection of the latest one.
func opensDomains(latest, running *pb.App) bool {
	now, before := latest.GetLabels(), running.GetLabels()
	hasOtherUsers := now[pb.PasswordLabel] != "" && secrets.Name(now[pb.PasswordLabel]) != secrets.Name(before[pb.PasswordLabel])
	admitsMore := hasOtherUsers || !allowsAllOf(now[pb.AllowLabel], before[pb.AllowLabel])
	return slices.ContainsFunc(ingress.DomainsOf(running), func(d ingress.Domain) bool {
		return admitsMore || protectionOf(latest, d, true).unmet != "" && protectionOf(running, d, true).unmet == ""
	})
}

// allowsAllOf reports whether each network of the other list is inside one of the first list. An empty list allows all addresses.
func allowsAllOf(list, other string) bool {
	if list == "" || list == other {
		return true
	}
	allowed, _ := pb.ParseNetworks(list)
	networks, err := pb.ParseNetworks(other)
	return err == nil && !slices.ContainsFunc(networks, func(inner netip.Prefix) bool {
		return !slices.ContainsFunc(allowed, func(outer netip.Prefix) bool { return outer.Bits() <= inner.Bits() && outer.Contains(inner.Addr()) })
	})
}

// isForOtherPort reports whether it is certain that a label such as HAPROXY_1_AUTH doesn't apply to a domain.
func isForOtherPort(def *pb.App, label string, domain ingress.Domain) bool {
	text := strings.Split(label, "_")[1]
	index, err := strconv.Atoi(text)
	ports := definition.PortsOf(def)
	served, _, _ := portOfDomain(domain, def)
	if err != nil || index >= len(ports) || served == nil || int(*served) == index {
		return false
	}
	hosts := labelValues(def.Labels["HAPROXY_"+text+"_VHOST"])
	sameServer := ports[index].Container != 0 && ports[index].Container == ports[*served].Container
	return !sameServer && !slices.Contains(hosts, domain.Name)
}
