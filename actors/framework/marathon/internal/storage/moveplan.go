package storage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/consequence"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/wire"
)

// This file handles the request to move volumes. It finds a place for all of them before it changes anything.

// movingGroup contains volumes and apps that must stay together on one host.
type movingGroup struct {
	volumes []*pb.VolumeRecord // current generations
	apps    []App
	// definitions contains the definition of each app in apps. For an app with members, it is the definition of the moving member.
	definitions []*pb.App
}

// movingGroup returns the named volumes, and all volumes that must move with them. Volumes move together if they share an app, a job, or a
// member of another framework, directly or through other volumes.
func (v View) movingGroup(names []string, users map[string][]App) (group movingGroup) {
	for names = slices.Clone(names); len(names) > 0; names = names[1:] {
		g := v.ledger.Current(names[0])
		if g == nil || slices.Contains(group.volumes, g) {
			continue
		}
		together, _ := v.relatedRequests(g.Name)
		group.volumes, names = append(group.volumes, g), append(names, together...)
		apps, definitions := companions(g.Name, users)
		for n, a := range apps {
			if !slices.Contains(group.apps, a) {
				group.apps, group.definitions = append(group.apps, a), append(group.definitions, definitions[n])
			}
			names = append(names, definition.VolumeNames(definitions[n])...)
		}
		for other := range v.ledger.All {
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
	users map[string][]App
	rooms map[string]resources.Resources // by agent ID
	disk  map[string]int64               // in MB, by top-level role
	// hosts contains the host of each volume that has to move, by its name.
	hosts map[string]*wire.VolumeHost
}

// leftHostPaths returns a consequence for each path of the host to which an app of a moving group writes.
func (v View) leftHostPaths(plan *movePlan, group movingGroup) (all []*consequence.Consequence) {
	g := ordered.First(group.volumes, func(g *pb.VolumeRecord) bool { return plan.hosts[g.Name] != nil })
	for _, a := range group.definitions {
		for _, at := range appdata.HostPaths(a) {
			if g != nil && v.sees(a.GetId()) {
				all = append(all, consequence.New(consequence.LeaveData, at,
					"app %s also writes to %s on %s; these files are not in %s, so they stay there", a.GetId(), at, g.Host, g.Name))
			}
		}
	}
	return all
}

func (t Turn) moveVolumes(msg *pb.ChangeVolume) actors.Message {
	plan := &movePlan{t.Apps.Users(), map[string]resources.Resources{}, map[string]int64{}, map[string]*wire.VolumeHost{}}
	var groups []movingGroup
	var added []Addition
	var left []*consequence.Consequence
	for _, id := range append([]string{msg.Id}, msg.With...) {
		g, refused := t.lookUpVolume(id)
		if refused != nil {
			return refused
		} else if g.State != pb.VolumeRecord_CURRENT {
			return refusal.Conflict("Volume %s is %s; only the current generation of a named volume can be moved", t.ledger.ID(g), t.ledger.State(g))
		} else if slices.ContainsFunc(groups, func(other movingGroup) bool { return slices.Contains(other.volumes, g) }) {
			continue
		}
		group := t.movingGroup([]string{g.Name}, plan.users)
		if refused := t.planMove(plan, group, msg.Host); refused != nil {
			return refused
		}
		for _, g := range group.volumes {
			if plan.hosts[g.Name] != nil {
				added = append(added, additionOf(g.Name, g.Disk))
			}
		}
		groups, left = append(groups, group), append(left, t.leftHostPaths(plan, group)...)
	}
	if refused := t.Cluster.CheckLimits(t.Rights, added...); refused != nil {
		return refused
	}
	if refused := refusal.Unaccepted(msg.Acceptance, left); refused != nil && !msg.Check {
		return refused
	}
	found := &pb.VolumesFound{}
	for _, group := range groups {
		id := ""
		for _, g := range group.volumes {
			host := plan.hosts[g.Name]
			if host != nil && !msg.Check {
				id = cmp.Or(id, t.Session.NewID())
				t.beginMove(id, g, host)
			}
			status := t.Status(t.Session.Now(), g, plan.users)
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

func (t Turn) beginMove(id string, source *pb.VolumeRecord, host *wire.VolumeHost) {
	source.MoveFailure = ""
	t.keepVolume(source)
	g := t.newVolume(source.Name, source.Role, pb.VolumeRecord_RESTORING, source.Disk)
	g.Move, g.Restored, g.Origin = &pb.VolumeMove{Id: id, Source: source.Id}, t.ledger.HasFiles(source), source.Origin
	t.ledger.Place(g, host.AgentId, host.Host)
	t.keepVolume(g)
	t.followMove(g)
}

func (v View) refuseIncoming(g *pb.VolumeRecord) *pb.Refused {
	refused := refusal.Conflict("Volume %s is being moved to %s; wait for that, or cancel it with `troupe volume delete %s`", g.Name, g.Host, v.ledger.ID(g))
	refused.Code = calls.CodeVolumeMoving
	return refused
}

// planMove adds the volumes of a group to a plan, unless they are on the requested host or on their way to it.
func (v View) planMove(plan *movePlan, group movingGroup, requested string) *pb.Refused {
	isRequested := func(g *pb.VolumeRecord) bool { return requested == g.Host || requested == g.AgentId }
	first := group.volumes[0]
	for _, g := range group.volumes {
		if v.Rights.Require(rights.Deployer, appid.Parent(g.Name)) != nil { // The sender may not be allowed to learn its name.
			return refusal.Forbidden("Not authorized: volume %s shares an app or a job with a volume of a group in which you are not a deployer", first.Name)
		}
	}
	for _, g := range group.volumes {
		switch incoming := v.ledger.Incoming(g.Name); {
		case incoming != nil && requested != "" && !isRequested(incoming):
			return v.refuseIncoming(incoming)
		case incoming != nil, g.Move != nil && (requested == "" || isRequested(g)):
			return nil
		}
	}
	if requested != "" && !slices.ContainsFunc(group.volumes, func(g *pb.VolumeRecord) bool { return !isRequested(g) }) {
		return nil
	}
	for _, g := range group.volumes {
		switch restoring := v.ledger.Restoring(g.Name); {
		case restoring != nil:
			return refusal.Conflict("Volume %s is being restored; wait for that, or abandon it with `troupe volume delete %s`", g.Name, v.ledger.ID(restoring))
		case !v.ledger.Usable(g):
			return refusal.Conflict("Volume %s can't be moved now: %s", g.Name, cmp.Or(v.problemOf(g), "its agent hasn't reported it yet"))
		}
	}
	return v.chooseHost(plan, group, requested)
}

// chooseHost prefers hosts with few volumes of peers, and then those with the most free disk space, like placeVolume.
func (v View) chooseHost(plan *movePlan, group movingGroup, requested string) *pb.Refused {
	first := group.volumes[0]
	peers := v.peerVolumes(first.Name, plan.users)
	var best *wire.VolumeHost
	var bestRest resources.Resources
	var reasons []string
	for _, host := range v.ledger.Hosts() {
		if requested == "" && host.AgentId == first.AgentId || requested != "" && !matchesHost(requested, host.Host, host.AgentId) {
			continue
		}
		room, isKnown := plan.rooms[host.AgentId]
		if !isKnown {
			room = resources.New(host.Room...)
		}
		rest, why := v.fitGroup(group, group.awayFrom(host.AgentId), host, room)
		if why != "" {
			reasons = append(reasons, host.Host+" "+why)
		} else if best == nil || cmp.Or(cmp.Compare(peers[host.AgentId], peers[best.AgentId]), cmp.Compare(bestRest.Disk(), rest.Disk())) < 0 {
			best, bestRest = host, rest
		}
	}
	switch {
	case best == nil && len(reasons) > 0:
		return refusal.Conflict("Volume %s can't be moved: %s", first.Name, strings.Join(reasons[:min(len(reasons), 5)], "; "))
	case best == nil && requested != "":
		return refusal.Conflict("Volume %s can't be moved: %.80q has no agent; `troupe agents` lists the hosts", first.Name, requested)
	case best == nil:
		return refusal.Conflict("Volume %s can't be moved: the cluster has no other host", first.Name)
	}
	plan.rooms[best.AgentId] = bestRest
	for _, g := range group.awayFrom(best.AgentId) {
		role, _, _ := strings.Cut(g.Role, "/")
		plan.hosts[g.Name], plan.disk[role] = best, plan.disk[role]+max(g.Reserved, g.Disk.GetSize())
		if left, isLimited := v.ledger.DiskQuota(role); isLimited && plan.disk[role] > left {
			return refusal.Conflict("Volume %s can't be moved: the new copies need %d MB, but the quota of the role %s leaves %d MB; "+
				"raise the quota, or delete replaced generations with `troupe volume prune`", g.Name, plan.disk[role], role, left)
		}
	}
	return nil
}

// fitGroup returns what remains of a host's room after new volumes and the apps of a group, or why the host doesn't suit them.
func (v View) fitGroup(group movingGroup, volumes []*pb.VolumeRecord, host *wire.VolumeHost, room resources.Resources) (rest resources.Resources, why string) {
	at := placement.LocationOfHost(host)
	switch {
	case len(host.Room) == 0:
		return room, "is disconnected, drained or deactivated"
	case v.isMesosAgent(host.AgentId):
		return room, "has an agent of Apache Mesos"
	}
	for _, g := range volumes {
		disk := diskOn(g, &placement.Offer{All: room})
		if disk == nil {
			return room, fmt.Sprintf("lacks %d MB of unreserved disk space for %s", max(g.Reserved, g.Disk.GetSize()), g.Name)
		}
		room = room.Subtract(resources.New(disk))
	}
	for n, def := range group.definitions {
		id, instances := group.apps[n].id(), def.GetInstances()
		if definition.HasMembers(group.apps[n].definition()) {
			instances = min(instances, 1)
		}
		switch {
		case !v.Placer.CanRunInRegion(def, at), !placement.AllowedBy(definition.ConstraintsOf(def), at, nil, 1):
			return room, "doesn't meet the constraints of " + id
		case instances == 0:
			continue
		case definition.SharedNetwork(def) != nil && !v.Cluster.HasNetwork(host.AgentId):
			return room, "is not on the network of " + id
		case room.GPUs() > 0 && !v.Placer.CanUseGPUAgents(def):
			return room, "has GPUs, which " + id + " doesn't use"
		}
		for _, p := range definition.PortsOf(def) {
			if p.Published && p.Fixed != 0 && host.Host != group.volumes[0].Host && v.Cluster.UsesPort(host.Host, p.Fixed) {
				return room, fmt.Sprintf("already has an app on the port %d of %s", p.Fixed, id)
			}
		}
		need := v.Placer.NeedsOf(def)
		for range instances {
			usable := v.Placer.Usable(def, room.Filter(func(r *resources.Resource) bool {
				return resources.Unreserved(r) || r.ReservationRole() == def.GetRole() && !resources.DynamicallyReserved(r)
			}))
			taken, fits := usable.Find(need)
			if !fits {
				return room, "lacks free " + cmp.Or(placement.Lacking(need, usable).Lacks(), "resources") + " for " + id
			}
			room = room.Subtract(taken)
		}
	}
	for _, g := range group.volumes {
		if set, _ := memberOn(g.Name, group.apps); !v.spreadsMembers(g, group.apps, at) {
			return room, "has another member of " + set.GetId() + ", or its constraints allow no further one there"
		}
		if _, apart := v.relatedRequests(g.Name); v.isOnHost(apart, host.Host) {
			return room, "has another member of the framework that has asked for " + g.Name
		}
	}
	return room, ""
}

// recheckRoom returns why the target of a move no longer suits its apps. Other tasks may have started there during the first pass.
func (v View) recheckRoom(move *volumeMove, group movingGroup) string {
	host := ordered.First(v.ledger.Hosts(), func(host *wire.VolumeHost) bool { return host.AgentId == move.targets[0].AgentId })
	if host == nil {
		return "is disconnected"
	}
	_, why := v.fitGroup(group, nil, host, resources.New(host.Room...))
	return why
}
