package marathon

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/internal/confine"
	"github.com/troupe-project/troupe/actors/internal/admission"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// This file contains the rules for confined apps that don't concern their tasks; see admission.go for those.

// confine decides whether the new definition is confined, and checks it if so. Its service ports must be assigned.
func (m *Marathon) confine(p *problems, c change) {
	requested, limited := c.after.Confined, m.rights().Confines(appid.Parent(c.id))
	confined := c.after.GetConfined() || requested == nil && c.before.GetConfined()
	c.after.Confined = nil
	if !confined && limited && (c.before.GetConfined() || !onlyScales(c.before, c.after)) {
		if confined = true; requested != nil {
			p.add("/confined", "only an admin of / can apply a definition that is not confined")
		}
	}
	if confined {
		if requested == nil { // A restored configuration that wasn't confined becomes a new one, which replaces its tasks.
			c.after.VersionInfo = nil
		}
		c.after.Confined = new(true)
		validateConfined(c.after, p.report)
		m.checkServicePorts(p, c)
		if (c.after.GetCpus() == 0 || c.after.GetMem() < 1) && !isPod(c.after) && !onlyScales(c.before, c.after) {
			p.add("/", "a confined app must request cpus and at least 1 MB of mem, because quotas count only what tasks request")
		}
	}
	confine.Labels(asWritten(c.after), asWritten(c.before), p.report)
}

// asWritten returns an app or pod in the form that clients send.
func asWritten(definition *pb.App) proto.Message {
	if isPod(definition) {
		return definition.Pod
	}
	return definition
}

// onlyScales reports whether two definitions differ in nothing but the number of instances. Unlike sameConfiguration, it
// also compares the fields that don't affect running tasks, such as the release command.
func onlyScales(before, after *pb.App) bool {
	if before == nil {
		return false
	}
	before, after = proto.CloneOf(before), proto.CloneOf(after)
	for _, a := range []*pb.App{before, after} {
		pb.Canonicalize(a)
		setInstances(a, 0)
		a.Version, a.VersionInfo, a.Members = nil, nil, nil
	}
	return proto.Equal(before, after)
}

// validateConfined checks the rules that depend only on the definition. They also apply to stored ones; see audit.go.
func validateConfined(a *pb.App, report func(path string, err error)) {
	add := func(path, format string, args ...any) { report(path, fmt.Errorf(format, args...)) }
	if isPod(a) {
		add("/", "a pod can't be confined, so only an admin of / can apply it; use one app for each container")
		return
	}
	confine.Fields(a, report)
	if a.GetPriority() > 0 {
		add("/priority", "expected at most 0: a confined app can't displace apps with the default priority")
	}
	if policy := a.GetAutoscale(); policy != nil && policy.Url != nil && shortNameIn(policy.GetUrl()) == "" {
		add("/autoscale/url", "a confined app can read only the URL of an app with its short name, such as http://web:8000/queue")
	}
	for _, name := range sortedKeys(a.Labels) {
		if setting, isForPort := balancerSetting(name); isForPort && !slices.Contains(balancerSettings, setting) {
			add("/labels/"+name, "a confined app can't contain templates for HAProxy; %s", admission.Remedy)
		}
	}
}

// balancerSettings are the labels for ports whose values the balancer validates. The others are templates.
var balancerSettings = strings.Fields(`GROUP ENABLED VHOST PATH BACKEND_WEIGHT PORT BIND_ADDR SSL_CERT BIND_OPTIONS MODE BALANCE STICKY
	REDIRECT_TO_HTTPS USE_HSTS AUTH BACKEND_NETWORK_ALLOWED_ACL BACKEND_HEALTHCHECK_PORT_INDEX HTTP_BACKEND_PROXYPASS_PATH
	HTTP_BACKEND_REVPROXY_PATH HTTP_BACKEND_REDIR`)

// balancerSetting returns VHOST for the label HAPROXY_0_VHOST.
func balancerSetting(label string) (setting string, isForPort bool) {
	rest, isForBalancer := strings.CutPrefix(label, "HAPROXY_")
	index, setting, _ := strings.Cut(rest, "_")
	return setting, isForBalancer && index != "" && consistsOf(index, digits)
}

// labelValues splits a label with a list, such as host names, and converts the values to lower case.
func labelValues(list string) []string {
	return strings.FieldsFunc(strings.ToLower(list), func(r rune) bool { return r == ',' || r <= ' ' })
}

// claim is a name or number by which load balancers select an app, and the place in the definition that contains it.
type claim struct {
	what, path string
	port       int // of a service port
}

func claimsOf(a *pb.App) (claims []claim) {
	for i, port := range servicePortsOf(a) {
		claims = append(claims, claim{fmt.Sprint("service port ", *port), fmt.Sprintf("/container/portMappings(%d)/servicePort", i), int(*port)})
	}
	for _, name := range sortedKeys(a.GetLabels()) {
		setting, isForPort := balancerSetting(name)
		for _, value := range labelValues(a.Labels[name]) {
			switch port, _ := strconv.Atoi(value); {
			case isForPort && setting == "VHOST", name == pb.DomainLabel, name == pb.RedirectLabel:
				value, _, _ = strings.Cut(value, "/")
				host, _, _ := strings.Cut(value, ":")
				claims = append(claims, claim{"host name " + strings.TrimSuffix(host, "."), "/labels/" + name, 0})
			case isForPort && setting == "PORT":
				claims = append(claims, claim{fmt.Sprint("service port ", port), "/labels/" + name, port})
			case name == "HAPROXY_DEPLOYMENT_GROUP":
				claims = append(claims, claim{"deployment group " + value, "/labels/" + name, 0})
			}
		}
	}
	return claims
}

// checkServicePorts limits a confined app to the ports that Marathon assigns. HAProxy listens on a service port, and any other
// one, such as 22, can belong to a service of its host. An app keeps the ports that an earlier version has accepted.
func (m *Marathon) checkServicePorts(p *problems, c change) {
	had := claimsOf(c.before)
	for _, one := range claimsOf(c.after) {
		isForeign := one.port != 0 && (one.port < int(m.config.FirstPort) || one.port > int(m.config.LastPort))
		if isForeign && !(c.before.GetConfined() && slices.Contains(had, one)) {
			p.add(one.path, "a confined app can't have the %s; expected one from %d to %d", one.what, m.config.FirstPort, m.config.LastPort)
		}
	}
}

// checkClaims rejects confined apps that would receive the requests of an app in another group. The message doesn't name
// that app, which the sender may not be allowed to see.
func (m *Marathon) checkClaims(p *problems, changes []change) {
	var groups map[string][]string // of the apps with each claim
	for _, c := range changes {
		if !c.after.GetConfined() {
			continue
		}
		had := claimsOf(c.before)
		for _, one := range claimsOf(c.after) {
			if c.before.GetConfined() && slices.Contains(had, one) {
				continue
			}
			if groups == nil {
				groups = m.groupsByClaim(changes)
			}
			if slices.ContainsFunc(groups[one.what], func(group string) bool { return group != appid.Parent(c.id) }) {
				p.at = c.at
				p.add(one.path, "the %s belongs to an app of another group; choose a different one", one.what)
			}
		}
	}
}

func (m *Marathon) groupsByClaim(changes []change) map[string][]string {
	groups, changed := map[string][]string{}, map[string]bool{}
	note := func(a *pb.App) {
		for _, one := range claimsOf(a) {
			groups[one.what] = append(groups[one.what], appid.Parent(a.GetId()))
		}
	}
	for _, c := range changes {
		changed[c.id] = true
		note(c.after)
	}
	for _, a := range m.apps {
		if !changed[a.id()] {
			note(a.definition())
		}
	}
	return groups
}
