package marathon

import (
	"slices"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/effects"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Definitions can come from files that describe whole apps (see `troupe apply`). Only the number of instances has two
// owners then: the file, and whoever scales the app. The latest change of either counts.

// hasInterruptedUpdate reports whether an app runs instances of an earlier configuration that no deployment will replace, because
// theirs was ended by force. Updates of an app with everyAgent skip deactivated agents, so it must also have been marked as failed.
func (m *Marathon) hasInterruptedUpdate(a *app) bool {
	latest := a.definition()
	if m.locks[a.id()] != nil || latest.GetEveryAgent() && !slices.Contains(a.record.Failed, latest.GetVersion()) {
		return false
	}
	return slices.ContainsFunc(active(a.instances), func(i *instance) bool { return i.stale(latest) && !i.record.GetKilling() })
}

// inheritedChanges returns the incomplete changes of replaced deployments that the next one continues. The correction of an app then
// also completes the apps that were waiting for it. Scaling or a restart doesn't wait for other apps, unless their versions are untried.
// A change that abandons its deployment continues only the apps whose definitions are in the request.
func (m *Marathon) inheritedChanges(replaced []*deployment, changes []definition.Change) (inherited []definition.Change) {
	if len(replaced) == 0 {
		return nil
	}
	changed, defined := map[string]bool{}, map[string]bool{}
	for _, c := range changes {
		changed[c.ID], defined[c.ID] = !c.Unchanged(), c.Defines()
	}
	abandons, corrects := slices.ContainsFunc(changes, m.abandons), slices.ContainsFunc(changes, definition.Change.Defines)
	for _, d := range replaced {
		continuesAll := !abandons && (corrects || m.hasUntried(d))
		pending := map[string]string{} // actions by app ID
		plan := d.record.GetDeployment()
		for _, step := range plan.GetSteps()[max(0, plan.GetCurrentStep()-1):] {
			for _, action := range step.GetActions() {
				if moves(action) {
					pending[action.GetApp()] = action.GetAction()
				}
			}
		}
		for _, before := range d.record.GetBefore() {
			id := before.GetId()
			if pending[id] == "" || changed[id] || !continuesAll && !defined[id] {
				continue
			}
			c := definition.Change{ID: id, After: m.apps.Get(id).definition(), Restart: pending[id] == restartApplication}
			if before.Version != nil {
				c.Before = before
			}
			inherited = append(inherited, m.restoringImages(c))
		}
	}
	return inherited
}

// replyWithPlan answers a dry run of valid changes.
func (m *Marathon) replyWithPlan(s *framework.Session, changes []definition.Change, msg *pb.ChangeApps) {
	planned, p := m.planned(s, changes), &refusal.Problems{}
	for _, problem := range effects.Add(planned, m.visibleDefinitions(), msg.Remove, msg.Unlisted) {
		p.At = changes[problem.Index].At
		p.Add(problem.Path, "%s", problem.Text)
	}
	if refused := p.Refusal(); refused != nil {
		s.Reply(refused)
		return
	}
	s.Reply(planned)
}

// visibleDefinitions returns the apps and pods that the sender may see, sorted by ID.
func (m *Marathon) visibleDefinitions() (visible []*pb.App) {
	for _, a := range m.apps {
		if a.definition() != nil && m.sees(a.id()) {
			visible = append(visible, a.definition())
		}
	}
	return visible
}

// planned returns the effect of changes.
func (m *Marathon) planned(s *framework.Session, changes []definition.Change) *pb.AppsPlanned {
	planned := &pb.AppsPlanned{}
	for _, c := range changes {
		planned.Changes = append(planned.Changes, &pb.PlannedChange{
			Before: c.Before, After: c.After, Same: c.Unchanged(), Restart: c.Before != nil && kindOf(c) == restartApplication, Replaced: m.replaced(c),
			Unfinished:    c.Before != nil && (m.locks[c.ID] != nil || m.app(c.ID).fails() || m.app(c.ID).queue.failedRecently(s)),
			BalancerPorts: m.balancerPorts(s, c.After),
		})
	}
	for n, c := range changes {
		if c.PullsNewImage() {
			planned.Changes[n].NewImages = c.Images
		}
		planned.Changes[n].Volumes = slices.Concat(m.unusedVolumeEffects(c), m.leftVolumes(c), m.closedPortEffects(c))
	}
	m.addPlannedGates(planned.Changes, changes)
	m.volumeView().AddEffects(planned.Changes, changes)
	return planned
}

// replaced returns the number of existing instances that a change replaces.
func (m *Marathon) replaced(c definition.Change) int32 {
	a, next := m.apps.Get(c.ID), m.versionInfo(c).GetLastConfigChangeAt()
	if a == nil {
		return 0
	}
	var stale, fresh int32
	for _, i := range active(a.instances) {
		switch {
		case i.record.GetKilling():
		case i.made.configuration == next:
			fresh++
		default:
			stale++
		}
	}
	return max(0, min(stale, c.After.GetInstances()-fresh))
}
