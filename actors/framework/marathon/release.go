package marathon

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/messages/backoff"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/rights"
)

// The release step of a deployment runs a command with the new version of an app before any instance has that version.

const (
	// defaultReleaseTimeout is in seconds.
	defaultReleaseTimeout = 1800
	// maxRetryDelay limits the exponential backoff of a release with retries.
	maxRetryDelay = 10 * time.Second
)

// prerequisites returns the apps that run because an app that depends on them gets a new version, each with the ID of the
// first such app. It adds their definitions to the graph. The deployment doesn't lock them, so several deployments may run
// one of them, one after the other.
func (m *Marathon) prerequisites(changes []definition.Change, g *graph) map[string]string {
	found, deleted := map[string]string{}, map[string]bool{}
	for _, c := range changes {
		if c.After == nil {
			deleted[c.ID] = true
		}
	}
	candidates := map[string][]*pb.App{} // by app or group, on which thousands of apps may depend
	candidatesIn := func(dependency string) []*pb.App {
		list, known := candidates[dependency]
		if known {
			return list
		}
		members := append([]string{dependency}, g.members(dependency)...)
		for a := range m.apps.Below(dependency) {
			members = append(members, a.id())
		}
		for _, member := range members {
			if def := cmp.Or(g.apps[member], m.apps.Get(member).definition()); def.RunsItself() && !deleted[member] {
				list = append(list, def)
			}
		}
		candidates[dependency] = list
		return list
	}
	var visit func(id string, c definition.Change)
	visit = func(id string, c definition.Change) {
		for _, dependency := range g.direct(id) {
			for _, def := range candidatesIn(dependency) {
				if member := def.GetId(); found[member] == "" && m.isNewVersion(c) {
					found[member], g.apps[member] = c.ID, def
					visit(member, c)
				}
			}
		}
	}
	for _, c := range changes {
		if c.After != nil {
			visit(c.ID, c)
		}
	}
	return found
}

// needsRelease reports whether a change runs the app's own release.
func (m *Marathon) needsRelease(c definition.Change) bool {
	return c.After.GetRelease() != nil && m.isNewVersion(c)
}

// authorizePrerequisites refuses changes that would run an app which the sender may not deploy.
func (m *Marathon) authorizePrerequisites(changes []definition.Change, groups map[string]*pb.GroupRecord) *pb.Refused {
	if m.rights().Level("/") >= rights.Deployer {
		return nil
	}
	return m.requireFor(rights.Deployer, values.SortedKeys(m.prerequisites(changes, graphOf(changes, groups)))...)
}

// startRelease starts the release of an app for the current step.
func (m *Marathon) startRelease(s *framework.Session, d *deployment, id string) {
	def := m.apps.Get(id).definition()
	release := def.GetRelease()
	if def == nil { // A prerequisite may have been changed since the deployment was planned.
		d.failure = &pb.Abort{AppId: &id, Reason: new(id + " was deleted before its release")}
	}
	if release == nil || d.releases[id] != nil {
		return
	}
	timeout := release.GetTimeoutSeconds()
	if timeout == 0 && !def.IsComposeService() { // Compose never interrupts a migration.
		timeout = defaultReleaseTimeout
	}
	d.releases[id] = m.addRun(s, definition.ForRun(def, release.GetCmd(), release.Args), nil, &pb.Run{DeploymentId: d.id(), TimeoutSeconds: timeout})
}

// hasRetries reports whether a run whose task has failed is launched again.
func (r *run) hasRetries() bool {
	retries, _ := strconv.Atoi(r.record.Definition.GetLabels()[pb.RetriesLabel])
	return r.isRelease() && r.record.Run.State == runRunning && int(r.record.Launches) <= retries
}

// retryRelease launches a release again after a delay. Another leader launches it at once.
func (m *Marathon) retryRelease(s *framework.Session, r *run, failure string) {
	r.record.Run.Active, r.adopted = false, false
	m.setRunState(s, r, runWaiting, "it is retried after a failure: "+failure)
	s.After(backoff.Nth(r.record.Launches-1, time.Second, maxRetryDelay), r.due(pb.RunDue_RETRY))
}

// isTolerated reports whether a release has failed without effect on its deployment.
func (m *Marathon) isTolerated(r *run) bool {
	return r.record.Run.State == runFailed && m.apps.Get(r.record.Run.AppId).definition().GetLabels()[pb.OptionalLabel] == "true"
}

// failedRelease returns the reason to abort a deployment if a release of its current step has failed.
func (m *Marathon) failedRelease(d *deployment) *pb.Abort {
	if len(d.releases) == 0 {
		return nil
	}
	for _, action := range d.record.GetDeployment().GetCurrentActions() {
		if r := d.releases[action.GetApp()]; r != nil && action.GetAction() == releaseApplication && r.record.Run.State == runFailed && !m.isTolerated(r) {
			of := r.record.Run
			return &pb.Abort{AppId: new(of.AppId), TaskId: values.TextOf(of.TaskId), Reason: new("the release of " + of.AppId + " failed: " + of.Message)}
		}
	}
	return nil
}

// handOverReleases gives the releases of replaced deployments to the next one if it would only repeat them. Scaling an
// app, or fixing another one, then doesn't interrupt a migration.
func (m *Marathon) handOverReleases(replaced []*deployment, next *pb.Deployment, changes []definition.Change) map[string]*run {
	taken := map[string]*run{}
	hasNewer := len(replaced) > 0 && slices.ContainsFunc(changes, func(c definition.Change) bool {
		latest := m.apps.Get(c.ID).definition()
		return c.After != nil && c.After != latest && (latest == nil || c.OtherImage || !definition.SameConfiguration(latest, c.After))
	})
	for _, d := range replaced {
		for _, id := range values.SortedKeys(d.releases) {
			r, a := d.releases[id], m.apps.Get(id)
			if r.record.Run.State == runFailed || a.definition() == nil || !hasAction(next.Steps, releaseApplication, id) || taken[id] != nil {
				continue
			}
			after := a.definition()
			if at := slices.IndexFunc(changes, func(c definition.Change) bool { return c.ID == id }); at >= 0 {
				if changes[at].OtherImage && changes[at].After != after { // An inherited change has the stored definition.
					continue
				}
				after = changes[at].After
			}
			// A finished prerequisite runs again for the next version of the apps that depend on it. In Compose, scaling or restarting
			// the version for which it has run doesn't count.
			repeats := after.RunsItself() && r.hasResult() && (hasNewer || !after.IsComposeService())
			if ran := a.at(r.record.Run.Version); ran != nil && definition.SameExceptInstances(ran, after) && !repeats {
				delete(d.releases, id)
				taken[id], r.record.Run.DeploymentId = r, next.GetId()
				m.records.Keep(keyRun+r.id(), r.record)
			}
		}
	}
	return taken
}
