package marathon

import (
	"cmp"
	"fmt"
	"iter"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/version"
)

// A gift is a fixed port or a shared network that an admin of / has put into an app. It belongs to the app's group: deployers can keep it,
// move it to another app, and restore it after they have removed it. An admin's change of a service, or of an app with gifts, takes back
// those that no app of the group has afterwards.

type gift struct {
	// name is stored, and shown in messages: "port 2222/tcp", "service port 22", "balancer port 8883" or "network /proxy".
	name string
	// address is that of a port which isn't published on all addresses.
	address string
	// path is its place in the definition.
	path                  string
	hostPort, servicePort int32
	isBalanced            bool
}

func (g gift) String() string { return g.name + values.IfText(g.address != "", " at "+g.address) }

// isIn reports whether a list has the gift, or its port on all addresses.
func (g gift) isIn(list []string) bool {
	return slices.Contains(list, g.name) || slices.Contains(list, g.String())
}

func networkGift(group string) gift { return gift{name: "network " + group} }

// giftsIn returns the parts of a definition that can be gifts. The definition can be nil.
func (m *Marathon) giftsIn(def *pb.App) (all []gift) {
	for i, mapping := range def.GetContainer().GetPortMappings() {
		if port := mapping.GetHostPort(); port > 0 {
			at := fmt.Sprintf("/container/portMappings(%d)/hostPort", i)
			for protocol := range strings.SplitSeq(cmp.Or(mapping.GetProtocol(), "tcp"), ",") {
				all = append(all, gift{name: fmt.Sprintf("port %d/%s", port, protocol), address: mapping.GetHostIp(), path: at, hostPort: port})
			}
		}
	}
	for i, port := range def.GetTcp() {
		all = append(all, gift{name: fmt.Sprint("balancer port ", port.GetPort()), path: fmt.Sprintf("/tcp(%d)/port", i), isBalanced: true})
	}
	for _, one := range claimsOf(def) { // HAProxy listens on a service port, and one such as 22 can belong to a service of its host.
		if port := int32(one.port); port != 0 && (port < m.config.FirstPort || port > m.config.LastPort) {
			all = append(all, gift{name: one.what, path: one.path, servicePort: port})
		}
	}
	for _, group := range definition.NetworkGroups(def) {
		if !appid.Inside(group, appid.Parent(def.GetId())) && group != appid.Parent(def.GetId()) {
			all = append(all, networkGift(group))
		}
	}
	return all
}

// giftsOf returns what an existing or deleted app holds for its group. Only admins write unconfined definitions.
func (m *Marathon) giftsOf(record *pb.AppRecord) []string {
	held := slices.Clone(record.Retained)
	if len(record.Versions) > 0 {
		latest := record.Versions[len(record.Versions)-1]
		for _, one := range m.giftsIn(latest) {
			if !latest.GetConfined() || one.isIn(record.Given) {
				held = append(held, one.String())
			}
		}
	}
	return held
}

// recordsIn iterates over the matching records of the existing and deleted apps of a group, without its subgroups. It runs for each
// service of a project, so it allocates nothing.
func (m *Marathon) recordsIn(group string, matches func(*pb.AppRecord) bool) iter.Seq[*pb.AppRecord] {
	return func(yield func(*pb.AppRecord) bool) {
		visit := func(record *pb.AppRecord) bool {
			return !matches(record) || appid.Parent(record.GetId()) != group || yield(record)
		}
		for a := range m.apps.Below(group) {
			if !visit(a.record) {
				return
			}
		}
		for _, record := range m.past.All() {
			if !visit(record) {
				return
			}
		}
	}
}

// groupHas reports whether a gift belongs to the group of an app.
func (m *Marathon) groupHas(id string, one gift) bool {
	mayHold := func(record *pb.AppRecord) bool {
		versions := record.Versions
		return len(record.Retained)+len(record.Given) > 0 || len(versions) > 0 && !versions[len(versions)-1].GetConfined()
	}
	for record := range m.recordsIn(appid.Parent(id), mayHold) {
		if one.isIn(m.giftsOf(record)) {
			return true
		}
	}
	return false
}

// noteGifts updates the record of an app before it gets the definition of a change.
func (m *Marathon) noteGifts(a *app, c definition.Change) {
	isLimited := m.isLimited()
	isOwnChange := !isLimited && c.Asked == nil && c.After != nil // such as the return to the running version after an abort
	if isOwnChange || c.After != nil && definition.OnlyScales(c.Before, c.After) {
		return
	}
	var given []string
	for _, one := range m.giftsIn(c.After) {
		if c.After.GetConfined() && (!isLimited || m.groupHas(c.ID, one)) {
			given = append(given, one.String())
		}
	}
	if isLimited {
		a.record.Retained, a.record.AdminsOnly = sortedSet(m.giftsOf(a.record)), nil
	}
	a.record.Given = sortedSet(slices.Concat(a.record.Given, a.record.Retained, given))
	if isLimited {
		return
	}
	if a.record.Given != nil || c.Before.IsComposeService() { // Other changes, which can be many, don't read the whole group.
		m.takeBackGifts(appid.Parent(c.ID))
	}
	if c.Before == nil {
		if a.record.AdminsOnly = nil; c.After.IsComposeService() && c.After.Version == nil {
			a.record.AdminsOnly = new(true)
		}
	}
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

// takeBackGifts leaves a group only the gifts that are in the latest definitions of its apps.
func (m *Marathon) takeBackGifts(group string) {
	for _, record := range slices.Collect(m.recordsIn(group, func(record *pb.AppRecord) bool { return record.Retained != nil })) {
		record.Retained = nil
		m.keepRecord(record)
	}
}

// taskPorts returns the ports that are resources of agents, or else the default ones.
func (m *Marathon) taskPorts() resources.Ranges {
	if ports := resources.RangesFromProto(m.versions.GetTaskPorts()); len(ports) > 0 {
		return ports
	}
	return resources.Ranges{{Begin: 31000, End: 32000}}
}

// checkFixedPorts limits the new ports of a confined app to those that Troupe assigns, and to gifts. Any other one, such as 443, speaks
// for the whole host.
func (m *Marathon) checkFixedPorts(p *refusal.Problems, c definition.Change) {
	had := m.giftsIn(c.Before)
	for _, one := range m.giftsIn(c.After) {
		isKept := c.Before.GetConfined() && slices.ContainsFunc(had, func(former gift) bool { return former.String() == one.String() })
		isAllowed := func() bool { return !m.rights().Confines(appid.Parent(c.ID)) || m.groupHas(c.ID, one) }
		switch {
		case isKept:
		case one.isBalanced && !isAllowed():
			p.Add(one.path, "the %s doesn't belong to %s; ask an admin of / to apply this once", one, appid.Parent(c.ID))
		case one.servicePort != 0 && !isAllowed():
			p.Add(one.path, "the %s doesn't belong to %s; use one from %d to %d, or ask an admin of / to apply this once",
				one, appid.Parent(c.ID), m.config.FirstPort, m.config.LastPort)
		case one.hostPort == 0 || m.taskPorts().Contains(values.PortRange(one.hostPort)):
		case !isAllowed():
			p.Add(one.path, "the %s doesn't belong to %s; use a domain or a port in %s, or ask an admin of / to apply this once",
				one, appid.Parent(c.ID), m.taskPorts())
		default:
			p.Report(one.path, version.GivenPorts.Check(m.versions))
		}
	}
}

// lacksGift reports whether a confined definition needs a named port that no admin has given to its app. Agents can have different
// resources, and versions before 0.5.0 have accepted any port.
func (m *Marathon) lacksGift(a *app, def *pb.App, named []int32) bool {
	return def.GetConfined() && slices.ContainsFunc(m.giftsIn(def), func(one gift) bool {
		return slices.Contains(named, one.hostPort) && !one.isIn(a.record.Given)
	})
}

// mayShareNetwork reports whether an app can be in a network that its author has no permission for, because that is a gift of its group.
// The app must not get connections that the network's other members make to somebody else.
func (m *Marathon) mayShareNetwork(c definition.Change, network string) bool {
	if !m.groupHas(c.ID, networkGift(network)) {
		return false
	}
	var had []string
	if slices.Contains(definition.NetworkGroups(c.Before), network) {
		had = serviceNames(c.Before)
	}
	return !slices.ContainsFunc(serviceNames(c.After), func(name string) bool {
		return !slices.Contains(had, name) && m.meansOtherHost(name, network, appid.Parent(c.ID))
	})
}

func serviceNames(def *pb.App) []string {
	return routing.Names(def.GetId(), definition.SharedNetwork(def).GetLabels()[routing.AliasesLabel])
}

// meansOtherHost reports whether a new service of a group would take a name from its present owner, for a client in a network. A name
// with a dot can be that of a host on the internet. The services of the client's own group keep their names anyway.
func (m *Marathon) meansOtherHost(name, network, group string) bool {
	if strings.Contains(name, ".") {
		return true
	}
	var owners []*pb.App
	for _, a := range m.apps {
		def := a.definition()
		// Splitting the aliases of every app would take most of the time.
		mayHaveName := path.Base(a.id()) == name || definition.SharedNetwork(def).GetLabels()[routing.AliasesLabel] != ""
		if mayHaveName && appid.Parent(a.id()) != group && definition.IsService(def) && slices.Contains(serviceNames(def), name) {
			owners = append(owners, def)
		}
	}
	if owners == nil {
		return false
	}
	for _, client := range m.apps {
		home, groups := appid.Parent(client.id()), definition.NetworkGroups(client.definition())
		if home != group && routing.Reaches(groups, []string{network}) && slices.ContainsFunc(owners, func(owner *pb.App) bool {
			return home != appid.Parent(owner.GetId()) && routing.Reaches(groups, definition.NetworkGroups(owner))
		}) {
			return true
		}
	}
	return false
}
