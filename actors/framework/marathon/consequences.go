package marathon

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/effects"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/messages/consequence"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// This file refuses a request whose plan has a consequence that the request doesn't accept. Requests without an acceptance come from
// clients of the original Marathon, and aren't checked. Neither are the later steps of an operation, such as its rollback.

// refuseUnaccepted plans valid changes as a dry run would. Changes without a new definition are deletions.
func (m *Marathon) refuseUnaccepted(s *framework.Session, acceptance *consequence.Acceptance, changes []definition.Change) *pb.Refused {
	if acceptance == nil {
		return nil
	}
	var removed []string
	var kept []definition.Change
	for _, c := range changes {
		if c.After == nil {
			removed = append(removed, c.ID)
		}
	}
	for _, c := range changes {
		if c.Removed = removed; c.After != nil {
			kept = append(kept, c)
		}
	}
	return m.refusePlan(acceptance, m.planned(s, kept), removed)
}

// refusePlan is like refuseUnaccepted for the result of Marathon.planned, to which it adds the effects on other apps.
func (m *Marathon) refusePlan(acceptance *consequence.Acceptance, plan *pb.AppsPlanned, removed []string) *pb.Refused {
	if acceptance == nil {
		return nil
	}
	effects.Add(plan, m.visibleDefinitions(), removed, nil) // Its refusals concern only the unlisted apps that stay.
	var all []*consequence.Consequence
	for _, c := range plan.Changes {
		for _, effect := range slices.Concat(c.Volumes, c.Warnings) {
			if effect.Kind != "" {
				all = append(all, consequence.New(effect.Kind, effect.Name, "app %s %s", c.After.GetId(), effect.Text))
			}
		}
	}
	for _, id := range removed {
		if a := m.apps.Get(id); a != nil && m.sees(id) {
			all = append(all, deletedData(a.instances)...)
		}
	}
	return refusal.Unaccepted(acceptance, all)
}

// refuseOperation checks the changes in all parts of a new operation together. If they are invalid, their steps report that.
func (m *Marathon) refuseOperation(s *framework.Session, acceptance *consequence.Acceptance, op *pb.Operation) *pb.Refused {
	if acceptance == nil {
		return nil
	}
	var changes []definition.Change
	seen := map[string]bool{}
	for _, part := range op.Parts {
		for _, t := range part.Targets {
			if t.Change == nil || seen[t.Id] {
				continue
			}
			if c, refused := m.change(proto.CloneOf(t.Change)); refused == nil {
				definition.AdjustMembers(c)
				definition.AdjustAnonymousVolumes(c.After)
				m.keepComputedNumbers(c)
				c.ByOperation = true
				seen[t.Id], changes = true, append(changes, c)
			}
		}
	}
	return m.refuseUnaccepted(s, acceptance, changes)
}

// deletedData returns a consequence for each app that loses volumes without a name if these instances are given up. Instances of the
// same app must be adjacent.
func deletedData(instances []*instance) (all []*consequence.Consequence) {
	var volumes []string
	for n, i := range instances {
		for _, volume := range i.volumes() {
			volumes = append(volumes, volume.GetContainerPath()+" on "+i.agent.Host)
		}
		if isLast := n == len(instances)-1 || instances[n+1].app != i.app; isLast && volumes != nil {
			all = append(all, effects.Deletion(i.app.id(), strings.Join(volumes, ", ")))
			volumes = nil
		}
	}
	return all
}
