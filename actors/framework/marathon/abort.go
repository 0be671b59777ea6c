package marathon

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// Release and canary steps are gates: the versions that a deployment would start after one are untried until their own
// step begins. Two rules keep an untried version from running, however the deployment ends:
//
//   - A change that is based on an untried version, such as scaling it, gets the gates again (isNewVersion).
//   - If the deployment ends early and no change continues it, the app gets its running version back (undo).
//     A failure that would lift a restriction in this way doesn't end the deployment (halt).
//
// Scaling and restarts must not wait for a promotion, so they also apply to the running version (changeRunningVersions).
// Scaling to 0 leaves no canaries to promote, so it drops the untried version (stoppingRunningVersion).

// isUntried reports whether a stored definition was planned after a gate and has never been the running one.
func (m *Marathon) isUntried(definition *pb.App) bool {
	record := m.past.Get(definition.GetId())
	if a := m.apps.Get(definition.GetId()); a != nil {
		record = a.record
	}
	return slices.Contains(record.GetUntried(), definition.GetVersion())
}

// isNewVersion reports whether a change starts a configuration that has to pass the app's gates. Scaling, restarts and
// rollbacks don't. Their definitions are copies of stored ones, or equal to the running one.
func (m *Marathon) isNewVersion(c definition.Change) bool {
	if c.PullsNewImage() {
		return true
	}
	if c.Unchanged() || c.After.Version != nil && !m.isUntried(c.After) {
		return false
	}
	running := m.running(c.ID)
	return running == nil || !definition.SameConfiguration(running, c.After) || m.hasUntriedImages(c)
}

func (m *Marathon) hasUntried(d *deployment) bool {
	return slices.ContainsFunc(affected(d.record), func(id string) bool { return m.isUntried(m.apps.Get(id).definition()) })
}

// abandons reports whether a change drops a version of a deployment without a new one. The apps that are deployed together with
// it may need that version.
func (m *Marathon) abandons(c definition.Change) bool {
	return m.rollsBack(c) || m.isUntried(c.Before) && !c.Unchanged() && (c.After == nil || !m.isNewVersion(c))
}

// rollsBack reports whether a request deletes an app that is being deployed, or restores a configuration that it has run.
func (m *Marathon) rollsBack(c definition.Change) bool {
	return m.locks[c.ID] != nil && c.Before != nil && !m.isUntried(c.After) &&
		(c.After == nil || c.Asked.GetApp().GetVersion() != "" && !c.Unchanged() && definition.ConfigurationOf(c.After) != definition.ConfigurationOf(c.Before))
}

// undoneBy returns the apps that get their running version back if these changes replace their deployment. Besides untried
// versions, these are the services of Compose whose update still waits when another service of their project is rolled back.
func (m *Marathon) undoneBy(d *deployment, next []definition.Change) (undone []string) {
	changed, rolledBack := map[string]bool{}, map[string]bool{}
	for _, c := range next {
		if changed[c.ID] = !c.Unchanged(); m.locks[c.ID] == d && m.rollsBack(c) {
			rolledBack[appid.Parent(c.ID)] = true
		}
	}
	for _, id := range affected(d.record) {
		latest, running := m.apps.Get(id).definition(), m.running(id)
		waits := latest.IsComposeService() && running != nil && definition.ConfigurationOf(running) != definition.ConfigurationOf(latest)
		if !changed[id] && (m.isUntried(latest) || waits && rolledBack[appid.Parent(id)]) {
			undone = append(undone, id)
		}
	}
	return undone
}

// running returns the definition of an app's new tasks; nil if there is none.
func (m *Marathon) running(id string) *pb.App {
	if a := m.apps.Get(id); a != nil {
		return a.current()
	}
	return nil
}

// changeRunningVersions applies changes that only scale or restart an untried version to the running one, too. It adds a first
// step for them to a planned deployment that has canaries. A release ends by itself, so they can wait for it.
func (m *Marathon) changeRunningVersions(s *framework.Session, d *pb.Deployment, changes []definition.Change) {
	if !slices.ContainsFunc(d.Steps, func(step *pb.Step) bool { return step.Actions[0].GetAction() == canaryApplication }) {
		return
	}
	first := &pb.Step{}
	for _, c := range changes {
		running := m.running(c.ID)
		if running == nil || c.After == nil || c.Unchanged() || !m.isUntried(c.Before) || !definition.SameConfiguration(c.Before, c.After) || c.OtherImage {
			continue
		}
		now := definition.Change{ID: c.ID, Before: running, After: proto.CloneOf(running), Restart: c.Restart, KeepsImages: true}
		if instances := c.After.GetInstances(); instances != c.Before.GetInstances() && !running.GetEveryAgent() && (instances <= 1 || !definition.Exclusive(running)) {
			definition.SetInstances(now.After, instances)
		}
		if !now.Unchanged() {
			m.apply(s, now, m.version(s))
			m.makeCurrent(s, m.apps.Get(c.ID))
			first.Actions = append(first.Actions, action(kindOf(now), c.ID))
		}
	}
	if len(first.Actions) > 0 {
		d.Steps = append([]*pb.Step{first}, d.Steps...)
		d.TotalSteps = new(int32(len(d.Steps)))
	}
}

// stoppingRunningVersion completes a change that only scales an app. If it stops an app whose latest version needs a promotion,
// it applies to the running version instead. The next start would otherwise give the untried one to all instances. As after a
// failure, no restriction is lifted.
func (m *Marathon) stoppingRunningVersion(c definition.Change) definition.Change {
	d, running := m.locks[c.ID], m.running(c.ID)
	if d == nil || c.After.GetInstances() > 0 || !m.isUntried(c.Before) || !hasAction(d.record.GetDeployment().GetSteps(), canaryApplication, c.ID) ||
		running.GetAutoscale() != nil || m.undoWouldLiftRestrictions(c.ID) || m.undoWouldOpenDomains(c.ID) {
		return c
	}
	c.After = proto.CloneOf(running)
	definition.SetInstances(c.After, 0)
	definition.AdjustAnonymousVolumes(c.After)
	return m.restoringImages(c)
}

// precedesGate reports whether a current action is one of changeRunningVersions. Only then has an app a second update.
func (m *Marathon) precedesGate(d *deployment, current *pb.Action) bool {
	plan := d.record.GetDeployment()
	if plan.GetCurrentStep() != 1 || !moves(current) || !m.isUntried(m.apps.Get(current.GetApp()).definition()) {
		return false
	}
	return hasAction(plan.Steps[1:], scaleApplication, current.GetApp()) || hasAction(plan.Steps[1:], restartApplication, current.GetApp())
}

// gatedApps returns the apps whose updates begin after the first gate of a plan.
func gatedApps(d *pb.Deployment) (ids []string) {
	isGated, seen := false, map[string]bool{}
	for _, step := range d.Steps {
		for _, action := range step.Actions {
			if isGated = isGated || isGate(action); moves(action) && !seen[action.GetApp()] {
				if seen[action.GetApp()] = true; isGated {
					ids = append(ids, action.GetApp())
				}
			}
		}
	}
	return ids
}

// markUntried marks the latest version of an app, unless it is the running one.
func (m *Marathon) markUntried(a *app) {
	if m.isUntried(a.definition()) || a.definition().GetVersion() == a.record.GetRunning() {
		return
	}
	stored := slices.DeleteFunc(a.record.Untried, func(version string) bool { return a.at(version) == nil })
	a.record.Untried = append(stored, a.definition().GetVersion())
	m.keep(a)
}

// abort ends or halts a deployment whose release or canary has failed.
func (m *Marathon) abort(s *framework.Session, d *deployment, failure *pb.Abort) {
	s.Log().Warn().Str("deployment", d.id()).Str("reason", failure.GetReason()).Msg("deployment aborted")
	m.count("deployments.aborted.counter")
	former, liftsRestriction := m.returningApps(d)
	if liftsRestriction || slices.ContainsFunc(affected(d.record), m.undoWouldLiftRestrictions) || slices.ContainsFunc(affected(d.record), m.undoWouldOpenDomains) {
		m.halt(s, d, failure)
		return
	}
	m.dismiss(s, d, failure, nil)
	for _, app := range former {
		m.recreate(s, app)
	}
}

// halt stops a failed deployment without undoing it. A deployer can make any release or canary fail, so a failure must not
// restore what that user may not write. Nor may it remove the protection of a domain. The deployment keeps its apps locked
// until a request cancels or replaces it, and these requests are authorized.
func (m *Marathon) halt(s *framework.Session, d *deployment, failure *pb.Abort) {
	d.halted, d.failure = true, nil
	failure.DeploymentId, failure.Timestamp = new(d.id()), new(timestamp(s))
	m.stopGates(s, d)
	for _, id := range affected(d.record) {
		if a := m.apps.Get(id); m.isUntried(a.definition()) {
			a.record.Abort = failure
			m.keep(a)
			m.markDirty(id)
		}
	}
}

// haltOf returns the failure that has halted a deployment; nil if there is none.
func (m *Marathon) haltOf(d *deployment) *pb.Abort {
	for _, id := range affected(d.record) {
		if a := m.apps.Get(id); a != nil && a.record.Abort != nil && a.record.Abort.GetDeploymentId() == d.id() {
			return a.record.Abort
		}
	}
	return nil
}

// undo makes the running version of an app its latest definition again. A new app is deleted.
func (m *Marathon) undo(s *framework.Session, a *app, why *pb.Abort) definition.Change {
	previous := a.current()
	c := m.restoringImages(definition.Change{ID: a.id(), Before: a.definition(), After: proto.CloneOf(previous)})
	m.apply(s, c, m.version(s))
	if previous != nil {
		c.After.VersionInfo = previous.VersionInfo // The file that has failed doesn't count as applied.
	}
	a.record.Abort = why
	return c
}

// aborts returns the reasons why apps were not updated, as far as the sender of the request may see them.
func (m *Marathon) aborts() []*pb.Abort {
	var all []*pb.Abort
	seen := map[string]bool{}
	for _, record := range m.histories("/") {
		if abort := record.Abort; abort != nil && !seen[abort.GetDeploymentId()] && m.sees(record.GetId()) {
			all, seen[abort.GetDeploymentId()] = append(all, abort), true
		}
	}
	slices.SortStableFunc(all, func(a, b *pb.Abort) int { return strings.Compare(a.GetTimestamp(), b.GetTimestamp()) })
	return all
}
