package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/internal/confine"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/calls"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/version"
	"github.com/troupe-project/troupe/messages/wire"
)

// This file handles the request to move volumes. It finds a place for all of them before it changes anything.

// movingGroup contains volumes and apps that must stay together on one host.
type movingGroup struct {
	volumes []*pb.VolumeRecord // current generations
	apps    []*app
	// definitions contains the definition of each app in apps. For an app with members, it is the definition of the moving member.
	definitions []*pb.App
}

// movingGroup returns the named volumes, and all volumes that must move with them. Volumes move together if they share an app, a job, or a
// member of another framework, directly or through other volumes.
func (m *Marathon) movingGroup(names []string, users map[string][]*app) (group movingGroup) {
	for names = slices.Clone(names); len(names) > 0; names = names[1:] {
		g := m.volumes.Current(names[0])
		if g == nil || slices.Contains(group.volumes, g) {
			continue
		}
		together, _ := m.relatedRequests(g.Name)
		group.volumes, names = append(group.volumes, g), append(names, together...)
		apps, definitions := companions(g.Name, users)
		for n, a := range apps {
			if !slices.Contains(group.apps, a) {
				group.apps, group.definitions = append(group.apps, a), append(group.definitions, definitions[n])
			}
			names = append(names, volumeNames(definitions[n])...)
		}
		for other := range m.volumes.All {
			if other.State == pb.VolumeRecord_CURRENT && sharesJob(g, other) {
				names = append(names, other.Name)
			}
		}
	}
	return group
}

func sharesJob(a, b *pb.VolumeRecord) bool {
	return slices.ContainsFunc(a.Claims, func(own *wire.VolumeClaim) bool {
		return slices.ContainsFunc(b.Claims, func(claim *wire.VolumeClaim) bool {
			return own.FrameworkId == claim.FrameworkId && slices.ContainsFunc(own.Jobs, func(job string) bool { return slices.Contains(claim.Jobs, job) })
		})
	})
}

// awayFrom returns the volumes that aren't on an agent.
func (group movingGroup) awayFrom(agentID string) []*pb.VolumeRecord {
	return slices.DeleteFunc(slices.Clone(group.volumes), func(g *pb.VolumeRecord) bool { return g.AgentId == agentID })
}

// movePlan contains the hosts and resources that the groups of a request have taken so far.
type movePlan struct {
	users map[string][]*app
	rooms map[string]resources.Resources // by agent ID
	disk  map[string]int64               // in MB, by top-level role
	// hosts contains the host of each volume that has to move, by its name.
	hosts map[string]*wire.VolumeHost
}

func (m *Marathon) moveVolumes(s *framework.Session, msg *pb.ChangeVolume) actors.Message {
	if err := m.checkFeature(version.VolumeMoves); err != nil {
		return refuse(invalid, "%v", err)
	}
	plan := &movePlan{m.usersByVolume(), map[string]resources.Resources{}, map[string]int64{}, map[string]*wire.VolumeHost{}}
	var groups []movingGroup
	var grown growth
	for _, id := range append([]string{msg.Id}, msg.With...) {
		g, refused := m.lookUpVolume(id)
		if refused != nil {
			return refused
		} else if g.State != pb.VolumeRecord_CURRENT {
			return refuse(conflict, "Volume %s is %s; only the current generation of a named volume can be moved", m.volumes.ID(g), m.volumes.State(g))
		} else if slices.ContainsFunc(groups, func(other movingGroup) bool { return slices.Contains(other.volumes, g) }) {
			continue
		}
		group := m.movingGroup([]string{g.Name}, plan.users)
		if refused := m.planMove(plan, group, msg.Host); refused != nil {
			return refused
		}
		for _, g := range group.volumes {
			if plan.hosts[g.Name] != nil {
				grown.add(m.rights(), appid.Parent(g.Name), confine.Usage{confine.Volumes: 1, confine.DefinitionBytes: int64(confine.Size(g.Disk))})
			}
		}
		groups = append(groups, group)
	}
	if refused := m.checkGrowth(grown); refused != nil {
		return refused
	}
	found := &pb.VolumesFound{}
	for _, group := range groups {
		id := ""
		for _, g := range group.volumes {
			host := plan.hosts[g.Name]
			if host != nil && !msg.Check {
				id = cmp.Or(id, s.NewID())
				m.beginMove(s, id, g, host)
			}
			status := m.volumeStatus(s, g, plan.users)
			if host != nil && msg.Check {
				status.Move = &pb.VolumeMoveStatus{State: "possible", Host: host.Host}
			} else if status.Move.GetState() == "failed" { // It is already on the host.
				status.Move = nil
			}
			found.Volumes = append(found.Volumes, status)
		}
	}
	return found
}

func (m *Marathon) beginMove(s *framework.Session, id string, source *pb.VolumeRecord, host *wire.VolumeHost) {
	source.MoveFailure = ""
	m.keepVolume(source)
	g := m.newVolume(s, source.Name, source.Role, pb.VolumeRecord_RESTORING, source.Disk)
	g.Move, g.Restored, g.Origin = &pb.VolumeMove{Id: id, Source: source.Id}, m.volumes.HasFiles(source), source.Origin
	m.volumes.Place(g, host.AgentId, host.Host)
	m.keepVolume(g)
	m.followMove(s, g)
}

func (m *Marathon) refuseIncoming(g *pb.VolumeRecord) *pb.Refused {
	refused := refuse(conflict, "Volume %s is being moved to %s; wait for that, or cancel it with `troupe volume delete %s`", g.Name, g.Host, m.volumes.ID(g))
	refused.Code = calls.CodeVolumeMoving
	return refused
}

// planMove adds the volumes of a group to a plan, unless they are on the requested host or on their way to it.
func (m *Marathon) planMove(plan *movePlan, group movingGroup, requested string) *pb.Refused {
	isRequested := func(g *pb.VolumeRecord) bool { return requested == g.Host || requested == g.AgentId }
	first := group.volumes[0]
	for _, g := range group.volumes {
		if m.requireFor(rights.Deployer, g.Name) != nil { // The sender may not be allowed to learn its name.
			return refuse(forbidden, "Not authorized: volume %s shares an app or a job with a volume of a group in which you are not a deployer", first.Name)
		}
	}
	for _, g := range group.volumes {
		switch incoming := m.volumes.Incoming(g.Name); {
		case incoming != nil && requested != "" && !isRequested(incoming):
			return m.refuseIncoming(incoming)
		case incoming != nil, g.Move != nil && (requested == "" || isRequested(g)):
			return nil
		}
	}
	if requested != "" && !slices.ContainsFunc(group.volumes, func(g *pb.VolumeRecord) bool { return !isRequested(g) }) {
		return nil
	}
	for _, g := range group.volumes {
		switch restoring := m.volumes.Restoring(g.Name); {
		case restoring != nil:
			return refuse(conflict, "Volume %s is being restored; wait for that, or abandon it with `troupe volume delete %s`", g.Name, m.volumes.ID(restoring))
		case !m.volumes.Usable(g):
			return refuse(conflict, "Volume %s can't be moved now: %s", g.Name, cmp.Or(m.problemOf(g), "its agent hasn't reported it yet"))
		case !m.agentSupports(g.AgentId, version.VolumeMoves):
			return refuse(conflict, "Volume %s can't be moved until the agent on %s is upgraded", g.Name, g.Host)
		}
	}
	return m.chooseHost(plan, group, requested)
}

// chooseHost prefers hosts with few volumes of peers, and then those with the most free disk space, like placeVolume.
func (m *Marathon) chooseHost(plan *movePlan, group movingGroup, requested string) *pb.Refused {
	first := group.volumes[0]
	peers := m.peerVolumes(first.Name, plan.users)
	var best *wire.VolumeHost
	var bestRest resources.Resources
	var reasons []string
	for _, host := range m.volumes.Hosts() {
		if requested == "" && host.AgentId == first.AgentId || requested != "" && !matchesHost(requested, host.Host, host.AgentId) {
			continue
		}
		room, isKnown := plan.rooms[host.AgentId]
		if !isKnown {
			room = resources.New(host.Room...)
		}
		rest, why := m.fitGroup(group, group.awayFrom(host.AgentId), host, room)
		if why != "" {
			reasons = append(reasons, host.Host+" "+why)
		} else if best == nil || cmp.Or(cmp.Compare(peers[host.AgentId], peers[best.AgentId]), cmp.Compare(bestRest.Disk(), rest.Disk())) < 0 {
			best, bestRest = host, rest
		}
	}
	switch {
	case best == nil && len(reasons) > 0:
		return refuse(conflict, "Volume %s can't be moved: %s", first.Name, strings.Join(reasons[:min(len(reasons), 5)], "; "))
	case best == nil && requested != "":
		return refuse(conflict, "Volume %s can't be moved: %.80q has no agent; `troupe agents` lists the hosts", first.Name, requested)
	case best == nil:
		return refuse(conflict, "Volume %s can't be moved: the cluster has no other host", first.Name)
	}
	plan.rooms[best.AgentId] = bestRest
	for _, g := range group.awayFrom(best.AgentId) {
		role, _, _ := strings.Cut(g.Role, "/")
		plan.hosts[g.Name], plan.disk[role] = best, plan.disk[role]+max(g.Reserved, g.Disk.GetSize())
		if left, isLimited := m.volumes.DiskQuota(role); isLimited && plan.disk[role] > left {
			return refuse(conflict, "Volume %s can't be moved: the new copies need %d MB, but the quota of the role %s leaves %d MB; "+
				"raise the quota, or delete replaced generations with `troupe volume prune`", g.Name, plan.disk[role], role, left)
		}
	}
	return nil
}

// fitGroup returns what remains of a host's room after new volumes and the apps of a group, or why the host doesn't suit them.
func (m *Marathon) fitGroup(group movingGroup, volumes []*pb.VolumeRecord, host *wire.VolumeHost, room resources.Resources) (rest resources.Resources, why string) {
	at := locationOfHost(host)
	switch {
	case len(host.Room) == 0:
		return room, "is disconnected, drained or deactivated"
	case !m.agentSupports(host.AgentId, version.VolumeMoves):
		return room, "needs an upgrade of its agent"
	}
	for _, g := range volumes {
		disk := diskOn(g, &openOffer{all: room})
		if disk == nil {
			return room, fmt.Sprintf("lacks %d MB of unreserved disk space for %s", max(g.Reserved, g.Disk.GetSize()), g.Name)
		}
		room = room.Subtract(resources.New(disk))
	}
	for n, definition := range group.definitions {
		id, instances := group.apps[n].id(), definition.GetInstances()
		if hasMembers(group.apps[n].definition()) {
			instances = min(instances, 1)
		}
		switch {
		case !m.canRunInRegion(definition, at), !allowedBy(constraintsOf(definition), at, nil, 1):
			return room, "doesn't meet the constraints of " + id
		case instances == 0:
			continue
		case sharedNetwork(definition) != nil && !m.services.link.Accepts(host.AgentId):
			return room, "is not on the network of " + id
		case room.GPUs() > 0 && !m.canUseGPUAgents(definition):
			return room, "has GPUs, which " + id + " doesn't use"
		}
		for _, p := range portsOf(definition) {
			if p.published && p.fixed != 0 && host.Host != group.volumes[0].Host && m.usesPorts(host.Host, []int32{p.fixed}) {
				return room, fmt.Sprintf("already has an app on the port %d of %s", p.fixed, id)
			}
		}
		need := resources.New(m.config.needs(definition)...)
		for range instances {
			usable := m.usable(definition, room.Filter(func(r *resources.Resource) bool {
				return resources.Unreserved(r) || r.ReservationRole() == definition.GetRole() && !resources.DynamicallyReserved(r)
			}))
			taken, fits := usable.Find(need)
			if !fits {
				return room, "lacks free " + cmp.Or(descriptions[lacking(need, usable)].lacks, "resources") + " for " + id
			}
			room = room.Subtract(taken)
		}
	}
	for _, g := range group.volumes {
		if set, _ := memberOn(g.Name, group.apps); !m.spreadsMembers(g, group.apps, at) {
			return room, "has another member of " + set.GetId() + ", or its constraints allow no further one there"
		}
		if _, apart := m.relatedRequests(g.Name); m.isOnHost(apart, host.Host) {
			return room, "has another member of the framework that has asked for " + g.Name
		}
	}
	return room, ""
}

// recheckRoom returns why the target of a move no longer suits its apps. Other tasks may have started there during the first pass.
func (m *Marathon) recheckRoom(move *volumeMove, group movingGroup) string {
	host := ordered.First(m.volumes.Hosts(), func(host *wire.VolumeHost) bool { return host.AgentId == move.targets[0].AgentId })
	if host == nil {
		return "is disconnected"
	}
	_, why := m.fitGroup(group, nil, host, resources.New(host.Room...))
	return why
}
