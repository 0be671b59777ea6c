package marathon

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/internal/confine"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/ingress"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/task"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/internal/admission"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// This file contains the rules for confined apps that don't concern their tasks; see admission.go for those.

// confine decides whether the new definition is confined, and checks it if so. Its service ports must be assigned.
func (m *Marathon) confine(p *refusal.Problems, c definition.Change) {
	requested, limited := c.After.Confined, m.rights().Confines(appid.Parent(c.ID))
	confined := c.After.GetConfined() || requested == nil && c.Before.GetConfined()
	if !limited && m.dependsOnNeeds(c) {
		confined = m.canConfine(c)
	}
	c.After.Confined = nil
	if !confined && limited && (c.Before.GetConfined() || !definition.OnlyScales(c.Before, c.After)) {
		if confined = true; requested != nil {
			p.Add("/confined", "only an admin of / can apply a definition that is not confined")
		}
	}
	if confined {
		if requested == nil { // A restored configuration that wasn't confined becomes a new one, which replaces its tasks.
			c.After.VersionInfo = nil
		}
		c.After.Confined = new(true)
		validateConfined(c.After, p.Report)
		m.checkFixedPorts(p, c)
		if requestsNothing(c.After) && !definition.IsPod(c.After) && !definition.OnlyScales(c.Before, c.After) {
			p.Add("/", "a confined app must request cpus and at least 1 MB of mem, because quotas count only what tasks request")
		}
	}
	confine.Labels(asWritten(c.After), asWritten(c.Before), p.Report)
}

func requestsNothing(def *pb.App) bool { return def.GetCpus() == 0 || def.GetMem() < 1 }

// dependsOnNeeds reports whether an admin's service of Compose is confined exactly if it can be. A new one then runs as if a deployer had
// applied it. An admin can still add a privilege later, unless a deployer has changed the service. An unconfined one stays so.
func (m *Marathon) dependsOnNeeds(c definition.Change) bool {
	isWritten := c.Asked != nil && c.Asked.Kind != pb.AppChange_RESTORE && c.After.Version == nil
	switch {
	case !isWritten || !c.After.IsComposeService() || c.Asked.App.Confined != nil:
		return false
	case c.Before == nil:
		return confine.IsDefault(m.versions, definition.SharedNetwork(c.After) != nil)
	}
	return c.Before.GetConfined() && m.apps.Get(c.ID).record.GetAdminsOnly() && !c.OnlyScales()
}

// canConfine reports whether the new definition of a change would be accepted and would start if it were confined.
func (m *Marathon) canConfine(c definition.Change) bool {
	c.After = proto.CloneOf(c.After)
	c.After.Confined = new(true)
	p := &refusal.Problems{}
	m.checkClaims(p, []definition.Change{c})
	if definition.ImageOf(c.After) != definition.ImageOf(c.Before) {
		p.Report("/container/docker/image", confine.Registry(definition.ImageOf(c.After)))
	}
	return p.Refusal() == nil && needsNoPrivilege(c.After)
}

// needsNoPrivilege reports whether a service of Compose has nothing that confinement forbids.
func needsNoPrivilege(def *pb.App) bool {
	if !def.IsComposeService() || requestsNothing(def) {
		return false
	}
	def = proto.CloneOf(def)
	def.Confined = new(true)
	p := &refusal.Problems{}
	validateConfined(def, p.Report)
	checkRoutingLabels(p, def, ingress.DomainsOf(def))
	p.Report("/", confine.CheckSize(confine.Size(def)))
	return p.Refusal() == nil && len(task.Violations(def, nil, nil)) == 0
}

// asWritten returns an app or pod in the form that clients send.
func asWritten(def *pb.App) proto.Message {
	if definition.IsPod(def) {
		return def.Pod
	}
	return def
}

// validateConfined checks the rules that depend only on the definition. They also apply to stored ones; see audit.go.
func validateConfined(a *pb.App, report func(path string, err error)) {
	add := func(path, format string, args ...any) { report(path, fmt.Errorf(format, args...)) }
	if definition.IsPod(a) {
		add("/", "a pod can't be confined, so only an admin of / can apply it; use one app for each container")
		return
	}
	confine.Fields(a, report)
	if a.GetPriority() > 0 {
		add("/priority", "expected at most 0: a confined app can't displace apps with the default priority")
	}
	if policy := a.GetAutoscale(); policy != nil && policy.Url != nil && definition.ShortNameIn(policy.GetUrl()) == "" {
		add("/autoscale/url", "a confined app can read only the URL of an app with its short name, such as http://web:8000/queue")
	}
	for _, name := range values.SortedKeys(a.Labels) {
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
	return setting, isForBalancer && index != "" && definition.ConsistsOf(index, definition.Digits)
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
	for i, port := range definition.ServicePortsOf(a) {
		claims = append(claims, claim{fmt.Sprint("service port ", *port), fmt.Sprintf("/container/portMappings(%d)/servicePort", i), int(*port)})
	}
	for _, name := range values.SortedKeys(a.GetLabels()) {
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

// checkClaims rejects confined apps that would receive the requests of an app in another group. The message doesn't name
// that app, which the sender may not be allowed to see.
func (m *Marathon) checkClaims(p *refusal.Problems, changes []definition.Change) {
	var groups map[string][]string // of the apps with each claim
	for _, c := range changes {
		if !c.After.GetConfined() {
			continue
		}
		had := claimsOf(c.Before)
		for _, one := range claimsOf(c.After) {
			if c.Before.GetConfined() && slices.Contains(had, one) {
				continue
			}
			if groups == nil {
				groups = m.groupsByClaim(changes)
			}
			if slices.ContainsFunc(groups[one.what], func(group string) bool { return group != appid.Parent(c.ID) }) {
				p.At = c.At
				p.Add(one.path, "the %s belongs to an app of another group; choose a different one", one.what)
			}
		}
	}
}

func (m *Marathon) groupsByClaim(changes []definition.Change) map[string][]string {
	groups, changed := map[string][]string{}, map[string]bool{}
	note := func(a *pb.App) {
		for _, one := range claimsOf(a) {
			groups[one.what] = append(groups[one.what], appid.Parent(a.GetId()))
		}
	}
	for _, c := range changes {
		changed[c.ID] = true
		note(c.After)
	}
	for _, a := range m.apps {
		if !changed[a.id()] {
			note(a.definition())
		}
	}
	return groups
}
