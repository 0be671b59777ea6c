package storage

import (
	"fmt"
	"slices"

	"github.com/troupe-project/troupe/actors/framework/internal/confine"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/wire"
)

// Other frameworks request volumes in their references. The master admits these requests, and includes all of them in each report. A
// request has the same effects as an app's definition: it creates and sizes the volume, and prevents its deletion.

// volumeRequest is a request in the last report.
type volumeRequest struct {
	msg *wire.VolumeRequest
	// refusal is empty if the volume exists, or is going to.
	refusal string
}

// followRequests applies the requests in a report.
func (t Turn) followRequests(reported []*wire.VolumeRequest) {
	former := t.requests
	t.requests = ordered.Map[string, volumeRequest]{}
	fullGroups := map[string]string{}
	for _, msg := range reported {
		request := volumeRequest{msg, t.refuseRequest(msg, fullGroups)}
		if t.requests.Set(msg.Name, request); request.refusal == "" {
			t.meetRequest(msg, former.Get(msg.Name).msg)
		}
	}
	var withdrawn []*pb.VolumeRecord // volumes that are no longer requested, and were never placed
	for open := range t.open.Values() {
		if g := open.record; g.Requested && g.Id == "" && g.State == pb.VolumeRecord_CURRENT && !t.requests.Has(g.Name) {
			withdrawn = append(withdrawn, g)
		}
	}
	for _, g := range withdrawn {
		t.deleteVolume(g, nil) // It stays if an app or a job names it.
	}
}

// refuseRequest returns why a request can't be met; empty if it can. fullGroups caches the refusals of groups that have reached their
// limit, because that check is expensive.
func (v View) refuseRequest(request *wire.VolumeRequest, fullGroups map[string]string) string {
	name, group, g := request.Name, appid.Parent(request.Name), v.ledger.Current(request.Name)
	if g.GetRequested() {
		return ""
	}
	if err := v.checkMaster(); err != nil {
		return fmt.Sprintf("volume %s: %v", name, err)
	}
	switch {
	case request.Contested:
		return fmt.Sprintf("volume %s belongs to an app or a job; choose another name, or remove the volume from that definition", name)
	case g == nil && v.ledger.Restoring(name) != nil:
		return fmt.Sprintf("volume %s is being restored; if that was interrupted, repeat `troupe volume restore`", name)
	case g != nil || !request.Confined:
		return ""
	}
	if fullGroups[group] == "" {
		deployer := rights.Levels(map[string]rights.Level{group: rights.Deployer})
		fullGroups[group] = v.Cluster.CheckLimits(deployer, Addition{group, confine.Usage{confine.Volumes: 1}}).GetMessage()
	}
	return values.IfText(fullGroups[group] != "", fmt.Sprintf("volume %s isn't created: %s", name, fullGroups[group]))
}

// meetRequest adds or updates the volume of a request. former is the request in the previous report; it can be nil.
func (t Turn) meetRequest(request, former *wire.VolumeRequest) {
	g, create := t.ledger.Current(request.Name), request.Create
	if g == nil {
		g = t.newVolume(request.Name, t.Cluster.DefaultRole(request.Name), pb.VolumeRecord_CURRENT, &pb.PersistentVolume{Type: new(definition.DiskRoot)})
	}
	isResized := create.GetSize() > 0 && create.GetSize() != g.Disk.GetSize()
	if isResized {
		g.Disk.Size = new(create.Size)
	}
	// While the request stays the same, `troupe volume create` can choose another host.
	isRevised := g.Id == "" && (!g.Requested || former == nil || create.GetHost() != former.Create.GetHost() || create.GetMember() != former.Create.GetMember())
	if isRevised && (create.GetHost() != "" || former.GetCreate().GetHost() != "") {
		g.Host = create.GetHost()
	}
	if isResized || isRevised || !g.Requested {
		g.Requested, g.Disk.SingleWriter = true, new(true)
		t.keepVolume(g)
	}
}

// managedVolumes returns Marathon's part of a request to the master.
func (v View) managedVolumes() *wire.ManagedVolumes {
	managed := v.ledger.Request()
	for _, c := range v.ledger.Reported() {
		if v.Apps.IsReleased(c) {
			managed.Deletions = append(managed.Deletions, c)
		}
	}
	for name, request := range v.requests.All() {
		problem := request.refusal
		if g := v.ledger.Current(name); problem == "" && g != nil && g.Id == "" { // The master itself reports the problems of placed volumes.
			problem = v.problemOf(g)
		}
		if problem != "" {
			managed.Unmet = append(managed.Unmet, &wire.UnmetVolumeRequest{Name: name, Problem: problem})
		}
	}
	return managed
}

// relatedRequests returns the other volumes that the same definition requests. together contains those of the same member, and apart those
// of other members. Both are empty if the request names a host.
func (v View) relatedRequests(name string) (together, apart []string) {
	own := v.requests.Get(name).msg
	if own == nil || own.Create.GetHost() != "" {
		return nil, nil
	}
	for other, request := range v.requests.All() {
		switch {
		case other == name || request.refusal != "" || request.msg.FrameworkId != own.FrameworkId || request.msg.DefinitionId != own.DefinitionId:
		case request.msg.Create.GetMember() == own.Create.GetMember():
			together = append(together, other)
		default:
			apart = append(apart, other)
		}
	}
	return together, apart
}

// isOnHost reports whether any of the named volumes is on a host, or is being restored or moved there.
func (v View) isOnHost(names []string, host string) bool {
	isThere := func(g *pb.VolumeRecord) bool { return g.GetAgentId() != "" && !g.Lost && g.Host == host }
	return slices.ContainsFunc(names, func(name string) bool { return isThere(v.ledger.Current(name)) || isThere(v.ledger.Restoring(name)) })
}

// suitsRequest reports whether the agent of an offer suits a new generation of a requested volume. The agent must have the other volumes
// of the same member, and none of other members. The result is true for volumes that no framework has requested.
func (v View) suitsRequest(g *pb.VolumeRecord, offer *mesos.Offer) bool {
	agentID := offer.GetAgentId().GetValue()
	switch {
	case !g.Requested:
		return true
	case v.isMesosAgent(agentID):
		return false
	case g.Host != "":
		return true
	}
	together, apart := v.relatedRequests(g.Name)
	return !v.isOnHost(apart, offer.GetHostname()) && !slices.ContainsFunc(together, func(name string) bool {
		other := v.successor(name)
		return other.GetAgentId() != "" && !other.Lost && (other.Present || !other.Used) && other.AgentId != agentID
	})
}

// ownerOf returns the ID of the framework that requests a generation; empty if there is none. g can be nil.
func (v View) ownerOf(g *pb.VolumeRecord) string {
	return values.IfText(g.GetRequested() && g.State == pb.VolumeRecord_CURRENT, v.requests.Get(g.GetName()).msg.GetFrameworkId())
}

// refuseRequested refuses the deletion of a generation that a framework requests, because the framework would then get an empty volume.
func (v View) refuseRequested(g *pb.VolumeRecord) *pb.Refused {
	if owner := v.ownerOf(g); owner != "" {
		return refusal.Conflict("Volume %s is in use by the framework %s; remove the volume from its definitions first, or end it and its tasks with "+
			"`troupe teardown %[2]s`", g.Name, owner)
	}
	return nil
}
