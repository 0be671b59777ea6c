package marathon

import (
	"slices"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/effects"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Definitions can come from files that describe whole apps (see `troupe apply`). Only the number of instances has two
// owners then: the file, and whoever scales the app. The latest change of either counts.

// outdated reports whether an app is no longer the one with which its file was compared.
func (c change) outdated() bool {
	return configurationOf(c.asked.GetApp()) != configurationOf(c.before)
}

// hasInterruptedUpdate reports whether an app runs instances of an earlier configuration that no deployment will replace, because
// theirs was ended by force. Updates of an app with everyAgent skip deactivated agents, so it must also have been marked as failed.
func (m *Marathon) hasInterruptedUpdate(a *app) bool {
	latest := a.definition()
	if m.locks[a.id()] != nil || latest.GetEveryAgent() && !slices.Contains(a.record.Failed, latest.GetVersion()) {
		return false
	}
	return slices.ContainsFunc(active(a.instances), func(i *instance) bool { return i.stale(latest) && !i.record.GetKilling() })
}

// declaredInstances returns the number of instances of an existing app after its file was applied.
func (c change) declaredInstances() int32 {
	current, last, asked := c.before.GetInstances(), c.before.GetVersionInfo(), c.instancesInFile()
	switch {
	case asked == nil:
		return current
	case c.asked.ForceInstances || *asked < 0: // A negative number is rejected later.
		return *asked
	case last == nil || last.AppliedInstances == nil: // The app was created in another way, or its file had no number.
		if current == 1 { // This is the default, so nobody has scaled it up.
			return *asked
		}
		return max(current, *asked)
	case *last.AppliedInstances == *asked:
		return current // It was scaled since.
	}
	return *asked
}

// instancesInFile returns nil if the change doesn't come from a file, or the file has no number of instances or members.
func (c change) instancesInFile() *int32 {
	switch {
	case !c.asked.GetDeclared():
		return nil
	case isPod(c.asked.App) && c.asked.App.Pod.Scaling != nil:
		return c.asked.App.Pod.Scaling.Instances
	case slices.Contains(c.asked.Fields, "instances"):
		return c.asked.App.Instances
	}
	return c.asked.App.Members
}

// appliedInstances returns the number of instances in the file that was applied last; nil if there was none.
func (c change) appliedInstances() *int32 {
	if asked := c.instancesInFile(); asked != nil {
		return asked
	}
	if last := c.before.GetVersionInfo(); last != nil {
		return last.AppliedInstances
	}
	return nil
}

func setInstances(a *pb.App, instances int32) {
	a.Instances = &instances
	if isPod(a) {
		a.Pod.Scaling.Instances = &instances
	}
}

// inheritedChanges returns the incomplete changes of replaced deployments that changes from files continue. The fix of an
// app then also completes the apps that were waiting for it, whose files already equal their definitions. Other
// changes continue a deployment that has untried versions, unless they abandon it.
func (m *Marathon) inheritedChanges(replaced []*deployment, changes []change) (inherited []change) {
	if len(replaced) == 0 {
		return nil
	}
	changed, declared := map[string]bool{}, true
	for _, c := range changes {
		changed[c.id], declared = !c.unchanged(), declared && c.asked.GetDeclared()
	}
	for _, d := range replaced {
		if !declared && (!m.hasUntried(d) || slices.ContainsFunc(changes, m.abandons)) {
			continue
		}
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
			if pending[id] == "" || changed[id] {
				continue
			}
			c := change{id: id, after: m.apps.Get(id).definition(), restart: pending[id] == restartApplication}
			if before.Version != nil {
				c.before = before
			}
			inherited = append(inherited, m.restoringImages(c))
		}
	}
	return inherited
}

// replyWithPlan answers a dry run of valid changes.
func (m *Marathon) replyWithPlan(s *framework.Session, changes []change, msg *pb.ChangeApps) {
	var visible []*pb.App
	for _, a := range m.apps {
		if a.definition() != nil && m.sees(a.id()) {
			visible = append(visible, a.definition())
		}
	}
	planned, p := m.planned(s, changes), &problems{}
	for _, refusal := range effects.Add(planned, visible, msg.Remove, msg.Unlisted) {
		p.at = changes[refusal.Index].at
		p.add(refusal.Path, "%s", refusal.Text)
	}
	if refused := p.refusal(); refused != nil {
		s.Reply(refused)
		return
	}
	s.Reply(planned)
}

// planned returns the effect of changes.
func (m *Marathon) planned(s *framework.Session, changes []change) *pb.AppsPlanned {
	planned := &pb.AppsPlanned{}
	for _, c := range changes {
		planned.Changes = append(planned.Changes, &pb.PlannedChange{
			Before: c.before, After: c.after, Same: c.unchanged(), Restart: c.before != nil && kindOf(c) == restartApplication, Replaced: m.replaced(c),
			Unfinished:    c.before != nil && (m.locks[c.id] != nil || m.app(c.id).fails() || m.app(c.id).queue.failedRecently(s)),
			BalancerPorts: m.balancerPorts(s, c.after),
		})
	}
	for n, c := range changes {
		if c.pullsNewImage() {
			planned.Changes[n].NewImages = c.images
		}
	}
	m.addPlannedGates(planned.Changes, changes)
	m.addVolumeEffects(planned.Changes, changes)
	return planned
}

// replaced returns the number of existing instances that a change replaces.
func (m *Marathon) replaced(c change) int32 {
	a, next := m.apps.Get(c.id), m.versionInfo(c).GetLastConfigChangeAt()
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
	return max(0, min(stale, c.after.GetInstances()-fresh))
}
