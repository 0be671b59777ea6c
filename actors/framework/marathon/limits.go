package marathon

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/internal/confine"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
)

// This file refuses requests with which users other than the admins of / would exhaust the memory or the log of the masters.
// Package confine contains the limits of groups, and history.go removes old versions.

// maxListedGroups limits the groups and their dependencies in one request.
const maxListedGroups = 2000

// isLimited reports whether the limits apply to the sender of the current request.
func (m *Marathon) isLimited() bool { return m.rights().Level("/") < rights.Admin }

// checkName refuses an ID that is too long to work with.
func (m *Marathon) checkName(id string) *pb.Refused {
	if len(id) > confine.MaxName && m.isLimited() {
		return refusal.Invalid("The ID %.40s… has %d characters; expected at most %d", id, len(id), definition.LongestID)
	}
	return nil
}

// checkTree refuses a tree of groups that is too large to unfold.
func (m *Marathon) checkTree(root *pb.GroupChange) *pb.Refused {
	if !m.isLimited() {
		return nil
	}
	listed := 0
	for open := []*pb.GroupChange{root}; len(open) > 0; open = append(open[1:], open[0].GetGroups()...) {
		if listed += 1 + len(open[0].GetDependencies()); listed > maxListedGroups {
			return refusal.Invalid("The request lists more than %d groups and dependencies of groups; change fewer groups at once", maxListedGroups)
		}
		if refused := m.checkName(open[0].GetId()); refused != nil {
			return refused
		}
		for _, asked := range open[0].GetApps() {
			if refused := m.checkName(asked.GetApp().GetId()); refused != nil {
				return refused
			}
		}
	}
	return nil
}

// checkLimits refuses changes that exceed a limit. groups are the records after the change. It precedes the validation,
// whose effort grows with the size of the definitions.
func (m *Marathon) checkLimits(changes []definition.Change, groups map[string]*pb.GroupRecord) *pb.Refused {
	for _, c := range changes {
		if c.After == nil || !m.willConfine(c) {
			continue
		}
		if err := confine.CheckSize(confine.Size(c.After)); err != nil && !c.OnlyScales() {
			p := &refusal.Problems{At: c.At}
			p.Add("/", "%v", err)
			return p.Refusal()
		}
	}
	if !m.isLimited() {
		return nil
	}
	var grown growth
	newVolumes := map[string]bool{}
	for _, c := range changes {
		if c.Unchanged() {
			continue
		}
		size, kept := 0, m.neededSize(m.apps.Get(c.ID))
		switch {
		case c.After == nil:
		case c.OnlyScales():
			size = confine.Size(c.Before)
		default:
			if size = confine.Size(c.After); kept+size > maxAppHistory && kept > confine.Size(c.Before) {
				return refusal.Conflict("The running versions of %s would have more than %d MB; wait for its deployment, or scale it to 0",
					c.ID, maxAppHistory>>20)
			}
		}
		usage := usageOfApp(c.After, size)
		usage.Add(usageOfApp(c.Before, confine.Size(c.Before)), -1)
		for _, name := range definition.VolumeNames(c.After) {
			if m.volumes.Catalog().Current(name) == nil && !newVolumes[name] {
				newVolumes[name] = true
				usage[confine.Volumes]++
			}
		}
		grown.add(m.rights(), appid.Parent(c.ID), usage)
	}
	for _, id := range values.SortedKeys(groups) {
		if before := m.groups[id]; before != groups[id] {
			usage := usageOfGroup(groups[id])
			usage.Add(usageOfGroup(before), -1)
			grown.add(m.rights(), id, usage)
		}
	}
	return m.checkGrowth(grown)
}

// willConfine reports whether the new definition of a change is confined, unless the change only scales the app.
func (m *Marathon) willConfine(c definition.Change) bool {
	return c.After.GetConfined() || c.After.Confined == nil && c.Before.GetConfined() || m.rights().Confines(appid.Parent(c.ID))
}

// checkAddition refuses something new in a group if it exceeds a limit.
func (m *Marathon) checkAddition(group string, usage confine.Usage) *pb.Refused {
	var grown growth
	grown.add(m.rights(), group, usage)
	return m.checkGrowth(grown)
}

// growth contains what a request adds to each share.
type growth []shareGrowth

type shareGrowth struct {
	share rights.Share
	usage confine.Usage
}

func (g *growth) add(who rights.Set, group string, usage confine.Usage) {
	for _, share := range who.Shares(rights.Deployer, group) {
		at := slices.IndexFunc(*g, func(one shareGrowth) bool { return one.share == share })
		if at < 0 {
			at, *g = len(*g), append(*g, shareGrowth{share: share})
		}
		(*g)[at].usage.Add(usage, 1)
	}
}

func (m *Marathon) checkGrowth(grown growth) *pb.Refused {
	for _, one := range grown {
		if err := m.usageOfShare(one.share).Check(one.share, one.usage); err != nil {
			return refusal.Invalid("%v", err)
		}
	}
	return nil
}

// usageOfApp returns the usage of a definition with this size, which can be nil. It counts as many instances as Marathon may
// start without another request.
func usageOfApp(a *pb.App, size int) confine.Usage {
	if a == nil {
		return confine.Usage{}
	}
	instances := int64(max(0, a.GetInstances(), definition.MaximumOf(a.GetAutoscale())))
	if a.GetEveryAgent() { // The admins of / determine the number of agents.
		instances = 1
	}
	return confine.Usage{
		confine.Apps: 1, confine.DefinitionBytes: int64(size), confine.ServicePorts: int64(len(definition.ServicePortsOf(a))),
		confine.Instances: instances, confine.TaskBytes: instances * int64(size),
	}
}

func usageOfGroup(record *pb.GroupRecord) confine.Usage {
	if record == nil {
		return confine.Usage{}
	}
	return confine.Usage{confine.Groups: 1, confine.DefinitionBytes: int64(confine.Size(record))}
}

func usageOfRun(definition proto.Message) confine.Usage {
	size := int64(confine.Size(definition))
	return confine.Usage{confine.Instances: 1, confine.DefinitionBytes: size, confine.TaskBytes: size}
}

func (m *Marathon) usageOfShare(share rights.Share) (usage confine.Usage) {
	deployments := map[*deployment]bool{}
	for a := range m.apps.Below(share.Group) {
		sizes := m.versionSizes(a.record)
		var own confine.Usage
		if a.definition() != nil {
			own = usageOfApp(a.definition(), sizes[len(sizes)-1])
		}
		// A deleted app counts until its tasks have ended.
		own[confine.Apps], own[confine.DefinitionBytes] = 1, int64(m.neededSize(a))
		usage.Add(own, 1)
		if d := m.locks[a.id()]; d != nil && !deployments[d] {
			deployments[d] = true
			if d.size == 0 {
				d.size = confine.Size(&pb.DeploymentRecord{Before: d.record.Before})
			}
			usage[confine.DefinitionBytes] += int64(d.size)
		}
	}
	for id, record := range m.groups { // any order: the result is a sum
		if share.Contains(id) {
			usage.Add(usageOfGroup(record), 1)
		}
	}
	for r := range m.runs.Values() {
		if r.record.Definition != nil && share.Contains(r.record.Run.AppId) {
			if r.usage == (confine.Usage{}) {
				r.usage = usageOfRun(r.record.Definition)
			}
			usage.Add(r.usage, 1)
		}
	}
	for g := range m.volumes.Catalog().All {
		if share.Contains(g.Name) {
			usage.Add(confine.Usage{confine.Volumes: 1, confine.DefinitionBytes: int64(confine.Size(g.Disk))}, 1)
		}
	}
	return usage
}
