package recovery

import (
	"fmt"
	"maps"
	"slices"

	"github.com/troupe-project/troupe/messages/snapshots"
)

// The snapshots of two members are from different moments, so only one member of each set is restored. Marathon empties the others.

// withoutLaggingMembers omits the snapshots of members that may have lacked data, unless their set has no others.
func (p *Plan) withoutLaggingMembers(list []*snapshots.Snapshot) []*snapshots.Snapshot {
	sets, hasComplete := map[string]string{}, map[string]bool{} // by volume, and by set
	for _, v := range p.contents.volumes {
		sets[v.Name], _ = p.contents.apps.Writer(v.Name)
	}
	for _, one := range list {
		if set := sets[one.Volume]; set != "" && !one.Behind {
			hasComplete[set] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(list), func(one *snapshots.Snapshot) bool { return one.Behind && hasComplete[sets[one.Volume]] })
}

// chooseMembers selects the member of each set that has the latest snapshot, and marks the other members to be emptied. If another member
// has kept its files, they are newer than any snapshot, so no member is restored. A rollback ignores such files.
func (p *Plan) chooseMembers() {
	latest := map[string]volume{} // by set
	for _, v := range p.volumes {
		if v.set != "" && v.isReplaceable() && v.source.GetTime() > latest[v.set].source.GetTime() {
			latest[v.set] = v
		}
	}
	for i, v := range p.volumes {
		chosen, isRestorable := latest[v.set]
		survives := isRestorable && !p.rollsBack && slices.ContainsFunc(p.volumes, func(other volume) bool {
			return other.set == v.set && other.member != chosen.member && other.Used && !other.deleted && (!other.Lost || other.awaited)
		})
		p.volumes[i].hasSurvivor = survives && v.Lost && v.Used && !v.awaited
		p.volumes[i].emptied = isRestorable && !survives && v.member != chosen.member
	}
}

// findCrowdedSets notes the apps that have more members than the cluster has hosts, as in a drill on one server.
func (p *Plan) findCrowdedSets(awaited []string) {
	hosts := len(slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(slices.Clone(awaited), maps.Values(p.contents.agents))))))
	for _, id := range slices.Sorted(maps.Keys(p.contents.apps)) {
		app, policy := p.contents.apps[id], `"shareHosts": true`
		if int(app.GetMembers()) <= hosts || app.GetMemberPolicy().GetShareHosts() {
			continue
		}
		if app.GetMemberPolicy().GetCommonName() { // An update replaces the whole policy.
			policy += `, "commonName": true`
		}
		command := fmt.Sprintf(`echo '{"memberPolicy": {%s}}' | troupe app update %s --file=-`, policy, id)
		p.Obstacles = append(p.Obstacles, fmt.Sprintf("the cluster has hosts for only %d of the %d members of %s, so the others wait; "+
			"add hosts, or allow shared hosts after the restore with `%s`", hosts, app.GetMembers(), id, command))
	}
}
