package marathon

import (
	"cmp"
	"fmt"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// This file decides whether tasks wait for their volumes, and explains why.

// volumeAgent is storage.View.AgentOf, except that a drill lets no task start.
func (m *Marathon) volumeAgent(definition *pb.App) (agentID string, pinned bool) {
	if m.isHeld(definition) {
		return "", true
	}
	return m.volumeView().AgentOf(definition)
}

// fitsVolumes reports whether the agent of an offer has all named volumes of a definition.
func (m *Marathon) fitsVolumes(definition *pb.App, offer *mesos.Offer) bool {
	agentID, pinned := m.volumeAgent(definition)
	return !pinned || agentID == offer.GetAgentId().GetValue()
}

// formerWriter returns why the instances of an app wait for another app to leave one of their volumes; empty if they don't. That app
// no longer wants to write to it, but still has an instance that does. Apps that were writing together don't wait for each other.
func (m *Marathon) formerWriter(d *demand) string {
	if d.purpose != forInstances {
		return ""
	}
	a := d.app
	for _, mount := range appdata.Mounts(d.definition()) {
		g := m.volumes.Catalog().Current(mount.Name)
		if !m.volumes.Catalog().Usable(g) {
			return ""
		}
		for _, other := range m.apps {
			if _, stays := appdata.MountOf(other.definition(), mount.Name); other == a || stays && other.definition().GetInstances() > 0 {
				continue
			}
			for _, i := range other.instances {
				if i.agent.id.GetValue() != g.AgentId {
					continue
				}
				theirs, writes := appdata.MountOf(i.definition(), mount.Name)
				then := definition.AsOf(a.record, i.made.version)
				if _, wasPair := appdata.MountOf(then, mount.Name); writes && !(theirs.Shared && mount.Shared) && !(wasPair && then.GetInstances() > 0) {
					return fmt.Sprintf("volume %s is still in use by an old instance of %s, which must stop first; see `troupe why %[2]s`", mount.Name, other.id())
				}
			}
		}
	}
	return ""
}

// volumeProblem returns why volumes keep an app waiting, and the resource that their host lacks; empty if they don't.
func (m *Marathon) volumeProblem(d *demand) (problem, lacks string) {
	d = d.representative()
	if m.isHeld(d.definition()) {
		return heldText(d.appID()), ""
	}
	if g := m.volumeView().LaterVolume(d.appID()); g != nil {
		return m.outdatedText(m.apps.Get(d.appID()), g), ""
	}
	first, problem := m.volumeView().Obstacle(d.definition())
	if problem != "" {
		return problem, ""
	}
	if why := cmp.Or(m.formerWriter(d), m.memberInUse(d)); why != "" {
		return why, ""
	}
	why := d.offers.WorstAtVolumes(first == nil)
	lacks = why.Lacks()
	switch {
	case first == nil && (d.missing == 0 || d.awaiting() < d.missing):
		return "", ""
	case first == nil && (why == placement.InsufficientCpus || why == placement.InsufficientMemory):
		host := d.dueInstances()[0].agent.Host
		return fmt.Sprintf("%s has its volumes, but not enough free %s; free some there%s", host, lacks, m.smallerVersion(d)), lacks
	case first == nil && why == placement.Suits:
		return m.resumptionProblem(d.app), ""
	case first == nil:
		return "", ""
	case lacks != "":
		return fmt.Sprintf("%s has its volume %s, but not enough free %s; free some there%s",
			first.Host, first.Name, lacks, m.smallerVersion(d)), lacks
	case why != placement.Suits:
		return fmt.Sprintf("it can only run on %s, which has its volume %s, and there %s", first.Host, first.Name, why.Text()), ""
	}
	return fmt.Sprintf("it starts when %s, which has its volume %s, is offered; if that takes more than a few seconds, the host may be drained, deactivated or full",
		first.Host, first.Name), ""
}

// smallerVersion advises a rollback if that needs fewer resources, as the end of a sentence; otherwise it is empty.
func (m *Marathon) smallerVersion(d *demand) string {
	earlier, latest := m.earlierWorking(m.apps.Get(d.appID())), d.definition()
	isSmaller := earlier.GetCpus() < latest.GetCpus() || earlier.GetMem() < latest.GetMem() || earlier.GetDisk() < latest.GetDisk()
	return values.IfText(earlier != nil && isSmaller, ", or roll back with `troupe app rollback "+d.appID()+"`")
}

// unusableVolume returns the first volume of a demand that can't be used; nil if there is none.
func (m *Marathon) unusableVolume(d *demand) *pb.VolumeRecord {
	for _, name := range definition.VolumeNames(d.representative().definition()) {
		if g := m.volumes.Catalog().Current(name); g != nil && !m.volumes.Catalog().Usable(g) {
			return g
		}
	}
	return nil
}
