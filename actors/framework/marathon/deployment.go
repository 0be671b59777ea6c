package marathon

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/rollout"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// deployment is a running deployment.
type deployment struct {
	record *pb.DeploymentRecord
	// actions contains the actions of the current step by app ID. open contains the apps whose actions are incomplete;
	// a completed action can become incomplete again.
	actions   map[string]*pb.Action
	open      map[string]bool
	continued map[string]bool // apps that the next step updates; see carryOver

	releases  map[string]*run // by app ID
	promotion actors.Timer    // set while the canaries of the current step wait for their automatic promotion
	progress  progress
	failure   *pb.Abort // aborts it; nil between turns
	halted    bool      // see halt

	size int `image:"-"` // of the earlier definitions in the record; 0 until the limits need it
}

func (d *deployment) id() string { return d.record.GetDeployment().GetId() }

func (m *Marathon) addDeployment(record *pb.DeploymentRecord) *deployment {
	d := &deployment{record: record, releases: map[string]*run{}}
	d.halted = m.haltOf(d) != nil
	m.deployments.Set(d.id(), d)
	m.watches.wake(keyDeployment+d.id(), batchTime)
	for _, id := range affected(record) {
		m.locks[id] = d
	}
	m.updateStep(d)
	return d
}

// updateStep determines the actions of the current step, and which of them are incomplete.
func (m *Marathon) updateStep(d *deployment) {
	d.actions, d.open = map[string]*pb.Action{}, map[string]bool{}
	d.continued = continuedApps(d.record.GetDeployment())
	for _, action := range d.record.GetDeployment().GetCurrentActions() {
		d.actions[action.GetApp()] = action
		if m.isIncomplete(d, action) {
			d.open[action.GetApp()] = true
		}
		if action.GetAction() == canaryApplication {
			m.apps.Get(action.GetApp()).hasCanaries = true
			m.markDirty(action.GetApp())
		}
	}
	m.dirtyDeployments.Set(d.id(), true)
}

// noteProgress checks after a change of an app whether the current action of its deployment is complete.
func (m *Marathon) noteProgress(id string) {
	d := m.locks[id]
	if d == nil || d.actions[id] == nil {
		return
	}
	if m.isIncomplete(d, d.actions[id]) {
		d.open[id] = true
		return
	}
	delete(d.open, id)
	m.dirtyDeployments.Set(d.id(), true)
}

// locked returns an error if running deployments contain any of the changed apps. A deployment doesn't block a change that corrects its
// failing members.
func (m *Marathon) locked(changes []definition.Change) *pb.Refused {
	inTheWay := slices.DeleteFunc(m.deploymentsOf(changes), func(d *deployment) bool {
		return slices.ContainsFunc(changes, func(c definition.Change) bool { return m.locks[c.ID] == d && m.correctsMembers(c) })
	})
	if len(inTheWay) == 0 {
		return nil
	}
	refused := refusal.Conflict("App is locked by one or more deployments. Override with the option '?force=true'. " +
		"View details at '/v2/deployments/<DEPLOYMENT_ID>'.")
	for _, d := range inTheWay {
		refused.Deployments = append(refused.Deployments, d.id())
	}
	return refused
}

// deploy applies the changes of a group and starts a deployment for them. Other deployments of the changed apps are
// canceled.
func (m *Marathon) deploy(s *framework.Session, changes []definition.Change, group string, minRunning *durationpb.Duration) *pb.Deployment {
	m.keepComputedNumbers(changes...)
	m.wakeForUpdates(s, changes)
	m.keepStops(changes)
	minimums := map[string]*durationpb.Duration{}
	for _, c := range changes {
		if minimum := m.minRunningTime(c, minRunning); minimum > 0 && !c.Unchanged() {
			minimums[c.ID] = durationpb.New(minimum)
		}
	}
	replaced := m.deploymentsOf(changes)
	inherited := m.inheritedChanges(replaced, changes)
	for _, c := range inherited {
		if minimum := m.locks[c.ID].record.GetMinRunningTimes()[c.ID]; minimum != nil {
			minimums[c.ID] = minimum
		}
	}
	all := slices.Concat(changes, inherited)
	d := m.plan(all, m.groups)
	d.Id = new(s.NewID())
	releases := m.handOverReleases(replaced, d, all)
	replacements := replacementsOf(changes)
	returning := m.inheritReplacements(replacements)
	m.giveUp(s, replaced, all)
	for _, c := range inherited { // Their versions aren't given up.
		a := m.apps.Get(c.ID)
		if m.isUntried(a.definition()) { // It gets another try after a halt.
			a.record.Abort = nil
		}
		a.record.Failed = slices.DeleteFunc(a.record.Failed, func(version string) bool { return version == c.After.GetVersion() })
		m.keep(a)
		m.markDirty(c.ID) // It may get back a port; see portTaker.
	}
	record := &pb.DeploymentRecord{Deployment: d, MinRunningTimes: minimums, Replacements: replacements}
	gated := gatedApps(d)
	m.changeRunningVersions(s, d, changes)
	d.Version = new(m.version(s))
	for n, c := range all {
		if c.Unchanged() {
			continue
		}
		before := c.Before
		if before != nil && m.isUntried(before) { // Canceling must not return to it.
			before = m.running(c.ID)
		}
		if before == nil {
			before = &pb.App{Id: new(c.ID)}
		}
		if c.Asked.GetTogether() && definition.HasMembers(c.After) {
			record.Together = append(record.Together, c.ID)
		}
		record.Before = append(record.Before, cmp.Or(returning[c.ID], before))
		if n < len(changes) { // The definitions of the others are already stored.
			m.apply(s, c, d.GetVersion())
			m.startInDrill(c)
			m.volumeTurn(s).Require(c.After)
		}
	}
	for _, c := range changes {
		m.withdrawImage(s, c, all)
	}
	m.sendEvent(s, "group_change_success", &pb.Event{GroupId: &group, Version: d.Version})
	for _, id := range gated {
		m.markUntried(m.apps.Get(id))
	}
	begun := m.addDeployment(record)
	begun.releases = releases
	m.begin(s, begun, 0)
	m.trimHistories(changes)
	return proto.CloneOf(d)
}

// apply stores the new definition of an app. The deployment determines when tasks use it.
func (m *Marathon) apply(s *framework.Session, c definition.Change, version string) {
	m.createImplicitGroup(c)
	m.rolesChanged = m.rolesChanged || c.Before.GetRole() != c.After.GetRole()
	a := m.app(c.ID)
	defer m.markDirty(c.ID)
	defer m.keep(a)
	defer m.noteAuthor(a, version)
	m.noteGifts(a, c)
	a.record.Abort = nil
	// The deployment of a failing version may have succeeded, since it is complete as soon as the tasks have started.
	if a.fails() || m.isBetweenCrashes(s, a) {
		m.noteFailed(a)
		m.handle(a, rollout.Rejected{})
	}
	m.rejectCrashing(s, a)
	a.queue.crashed = false
	if c.After == nil {
		if c.Before != nil {
			a.define(&pb.App{Id: new(c.ID), Version: &version}, m.revisedVersions(c.ID)...)
		}
		a.record.Deleted, a.record.Rollout = new(true), nil
		return
	}
	info := proto.CloneOf(m.versionInfo(c))
	if info == nil {
		info = &pb.VersionInfo{LastConfigChangeAt: &version}
	}
	switch restored := a.at(c.Asked.GetApp().GetVersion()); {
	case c.Restart:
		info.LastScalingAt = c.Before.GetVersionInfo().LastScalingAt
	case c.ByOperation && c.RestoresSizeOf(restored): // The time shows which versions the rollback has left.
		info.LastScalingAt = new(restored.GetVersionInfo().GetLastScalingAt())
	default:
		info.LastScalingAt = &version
	}
	info.AppliedInstances = c.AppliedInstances()
	c.After.Version, c.After.VersionInfo = &version, info
	if definition.ConfigurationOf(c.After) != definition.ConfigurationOf(c.Before) {
		a.rejectIncomplete()
		a.record.ByOperation = new(c.HasTroupeDefaults(a.record))
	}
	if c.Before == nil {
		a.record.Running = nil
	}
	a.record.Deleted = nil
	m.records.Share(c.After)
	a.define(c.After, m.revisedVersions(c.ID)...)
	m.recordImages(a, c)
}

// versionInfo returns the version information of a changed app's configuration; nil if it is new. A restored
// configuration keeps its information, so instances that still run with it stay, whether a client requests the earlier
// version by its name or sends its definition. A definition doesn't undo a pull, however.
func (m *Marathon) versionInfo(c definition.Change) *pb.VersionInfo {
	switch {
	case c.Restart || c.After == nil || c.PullsNewImage():
		return nil
	case c.OtherImage:
		return c.After.GetVersionInfo()
	case c.Before != nil && definition.SameConfiguration(c.Before, c.After):
		return c.Before.GetVersionInfo()
	case c.Before == nil || c.After.VersionInfo != nil:
		return c.After.GetVersionInfo()
	case len(c.Images) > 0: // An earlier configuration may have other images.
		return nil
	}
	a := m.apps.Get(c.ID)
	for _, earlier := range slices.Backward(a.record.GetVersions()) {
		runs := func(i *instance) bool { return !i.stale(earlier) }
		finished := a.record.GetFinished()+a.record.GetAbandoned() > 0 && earlier.GetVersion() == a.record.GetRunning()
		if (finished || slices.ContainsFunc(a.instances, runs)) && definition.SameConfiguration(earlier, c.After) && !m.undoesPull(earlier, c) {
			return earlier.GetVersionInfo()
		}
	}
	return nil
}

// deploymentsOf returns the running deployments that contain any of the changed apps.
func (m *Marathon) deploymentsOf(changes []definition.Change) []*deployment {
	var found []*deployment
	for _, c := range changes {
		if d := m.locks[c.ID]; d != nil && !slices.Contains(found, d) && !c.Unchanged() {
			found = append(found, d)
		}
	}
	return found
}

// begin starts a step. After the last step, it ends the deployment.
func (m *Marathon) begin(s *framework.Session, of *deployment, step int) {
	d := of.record.GetDeployment()
	if step == len(d.GetSteps()) {
		m.end(s, of)
		m.count("deployments.counter")
		m.noteFinished(s, of.record, "has succeeded")
		m.sendEvent(s, "deployment_success", &pb.Event{Id: d.Id, Plan: m.planOf(d)})
		return
	}
	of.record.CanariesLate = false
	d.CurrentStep, d.CurrentActions = new(int32(step+1)), d.GetSteps()[step].GetActions()
	m.records.Keep(keyDeployment+d.GetId(), of.record)
	m.sendStepEvent(s, "deployment_info", d)
	for _, action := range d.GetCurrentActions() {
		switch {
		case m.precedesGate(of, action):
		case moves(action):
			a := m.apps.Get(action.GetApp())
			if m.makeCurrent(s, a); a != nil && action.GetAction() == restartApplication {
				m.handle(a, rollout.Resumed{})
			}
		case action.GetAction() == releaseApplication:
			m.startRelease(s, of, action.GetApp())
		case action.GetAction() == canaryApplication:
			m.count("canaries.started.counter")
		}
	}
	m.updateStep(of)
}

// makeCurrent makes the latest definition of an app the target of its rollout.
func (m *Marathon) makeCurrent(s *framework.Session, a *app) {
	if a == nil || a.definition() == nil {
		return
	}
	before, next, had := a.current(), a.definition(), a.wanted()
	if definition.ConfigurationOf(before) != definition.ConfigurationOf(next) { // It has changed, or a restart was requested.
		a.vacant, a.record.Failures = nil, nil
		m.resumeQueue(a)
		if a.coverage != nil && m.versions != nil { // The report of a recent deactivation can take some seconds.
			m.restartInventory(s)
		}
	}
	if before == nil || !definition.SameConfiguration(before, next) {
		m.sendHealthCheckEvents(s, before, next)
	}
	a.carryResults(before, next)
	a.record.Running = next.Version
	a.record.Untried = slices.DeleteFunc(a.record.Untried, func(version string) bool { return version == next.GetVersion() })
	if a.hasCanaries {
		m.keepCanaries(a)
	}
	a.followMembers()
	m.followEveryAgent(s, a)
	m.beginRollout(a, had)
	m.keep(a)
	m.markDirty(a.id())
}

// advance starts the next step of each deployment whose current step is complete, and aborts those that have failed.
func (m *Marathon) advance(s *framework.Session) {
	for id := range m.dirtyDeployments.All() {
		m.dirtyDeployments.Delete(id)
		m.watches.changed(id, batchTime)
		d := m.deployments.Get(id)
		if d == nil || d.halted {
			continue
		}
		switch failure := cmp.Or(d.failure, m.failedRelease(d)); {
		case failure != nil:
			m.abort(s, d, failure)
		case d.isInCanaryStep():
			m.watchCanaries(s, d)
		case len(d.open) == 0:
			m.finishStep(s, d)
		}
	}
}

func (m *Marathon) finishStep(s *framework.Session, of *deployment) {
	d := of.record.GetDeployment()
	if len(d.GetSteps()) > 0 {
		m.sendStepEvent(s, "deployment_step_success", d)
	}
	m.begin(s, of, int(d.GetCurrentStep()))
}

// isIncomplete reports whether an action is incomplete.
func (m *Marathon) isIncomplete(d *deployment, action *pb.Action) bool {
	a := m.apps.Get(action.GetApp())
	switch {
	case action.GetAction() == releaseApplication:
		r := d.releases[action.GetApp()]
		return r != nil && r.record.Run.State != runSucceeded && !m.isTolerated(r)
	case action.GetAction() == canaryApplication: // Only a promotion completes it.
		return true
	case a == nil || action.GetAction() == startApplication:
		return false
	case action.GetAction() == stopApplication:
		return true
	case d.continued[a.id()]:
		return !a.hasStarted()
	case action.GetAction() == scaleApplication && rollout.IsInterrupted(a.record.Rollout):
	case a.holdsSlots():
		return true
	case action.GetAction() != scaleApplication, a.current().GetEveryAgent(), a.hasOldInstances(), rollout.IsUndecided(a.record.Rollout):
		return !m.isUpdated(a)
	}
	return !rollout.HasSize(a.record.Rollout, m.describe(a))
}

// isDeploying reports whether the current step of a deployment scales the app or replaces its tasks.
func (m *Marathon) isDeploying(id string) bool {
	d := m.locks[id]
	return d != nil && d.actions[id] != nil && moves(d.actions[id])
}

// awaitsReadiness reports whether a deployment or a move waits until the new instances of an app are ready.
func (m *Marathon) awaitsReadiness(id string) bool {
	return m.isDeploying(id) || m.canaryDeployment(id) != nil || m.apps.Get(id).leaving != nil
}

// end removes a deployment, and stops its releases and canaries.
func (m *Marathon) end(s *framework.Session, ended *deployment) {
	m.deployments.Delete(ended.id())
	m.watches.changed(ended.id(), 0)
	for _, id := range affected(ended.record) {
		if m.locks[id] == ended {
			delete(m.locks, id)
			m.reviewVersions(id)
		}
	}
	m.stopGates(s, ended)
	m.records.Forget(keyDeployment + ended.id())
}

// stopGates stops the releases and canaries of a deployment that has ended or is halted.
func (m *Marathon) stopGates(s *framework.Session, d *deployment) {
	m.stopPromotion(s, d)
	for _, id := range affected(d.record) {
		if d.actions[id].GetAction() == canaryApplication {
			m.markDirty(id)
		}
	}
	for _, id := range values.SortedKeys(d.releases) {
		m.stopRun(s, d.releases[id], "its deployment was canceled or aborted")
	}
}

// giveUp cancels deployments. Apps that the next deployment changes keep their current definition until their step
// there, because the canceled one is obsolete.
func (m *Marathon) giveUp(s *framework.Session, canceled []*deployment, next []definition.Change) {
	for _, of := range canceled {
		m.count("deployments.dismissed.counter")
		m.dismiss(s, of, &pb.Abort{Reason: new("it was replaced by another deployment, or canceled with force")}, next)
	}
}

// dismiss ends a deployment early; running tasks stay. New tasks of its apps use the latest requested definition, unless
// that is undone or the next changes include the app.
func (m *Marathon) dismiss(s *framework.Session, of *deployment, why *pb.Abort, next []definition.Change) {
	changed, undone := map[string]bool{}, map[string]bool{}
	for _, c := range next {
		changed[c.ID] = !c.Unchanged()
	}
	for _, id := range m.undoneBy(of, next) {
		undone[id] = true
	}
	m.noteFailedVersions(of)
	m.end(s, of)
	d := of.record.GetDeployment()
	why.DeploymentId, why.Timestamp = d.Id, new(timestamp(s))
	if why.GetAppId() != "" { // The reason can contain output of tasks.
		m.noteFinished(s, of.record, "has failed")
	} else {
		m.noteFinished(s, of.record, "was canceled or replaced")
	}
	m.sendEvent(s, "deployment_failed", &pb.Event{Id: d.Id, Plan: m.planOf(d), Reason: why.Reason})
	var restored []definition.Change
	for _, id := range affected(of.record) {
		if changed[id] {
			continue
		}
		a := m.apps.Get(id)
		if undone[id] {
			restored = append(restored, m.undo(s, a, why))
		}
		m.makeCurrent(s, a)
	}
	for _, c := range restored {
		m.withdrawImage(s, c, next)
	}
}

func (m *Marathon) findDeployments(s *framework.Session, msg *pb.FindDeployments) {
	if msg.Aborted {
		s.Reply(&pb.DeploymentsFound{Aborts: m.aborts()})
		return
	}
	found := &pb.DeploymentsFound{}
	for _, d := range m.deployments.All() {
		shown := proto.CloneOf(d.record.GetDeployment())
		for _, action := range shown.GetCurrentActions() {
			if a := m.apps.Get(action.GetApp()); a != nil {
				action.ReadinessCheckResults = a.readiness()
			}
		}
		named(shown.CurrentActions, shown.AffectedPods)
		for _, step := range shown.Steps {
			named(step.Actions, shown.AffectedPods)
		}
		if shown = m.visiblePart(shown); shown != nil {
			found.Deployments = append(found.Deployments, shown)
		}
	}
	s.Reply(found)
}

func (m *Marathon) cancelDeployment(s *framework.Session, msg *pb.CancelDeployment) {
	canceled := m.deployments.Get(msg.Id)
	if msg.Force {
		if refused := m.dismissByForce(s, canceled); refused != nil {
			s.Reply(refused)
			return
		}
		m.cancelOperationsOf(msg.Id)
		m.journal.Answer(s, &pb.AppsChanged{})
		return
	}
	var back []definition.Change
	for _, before := range canceled.record.GetBefore() {
		c := definition.Change{ID: before.GetId(), Before: m.apps.Get(before.GetId()).definition()}
		if before.Version != nil {
			c.After = proto.CloneOf(before)
		}
		back = append(back, m.restoringImages(c))
	}
	groups := m.formerGroups(canceled)
	refused := cmp.Or(m.admitRestored(back), m.admitFormerGroups(groups, back))
	if refused == nil {
		refused = m.refuseUnaccepted(s, msg.Acceptance, back)
	}
	if refused != nil {
		s.Reply(refused)
		return
	}
	m.cancelOperationsOf(msg.Id)
	m.giveUp(s, []*deployment{canceled}, back)
	changed := m.regroup(groups)
	m.noteGroups(m.deployAndReply(s, back, "/", msg.MinRunningTime), changed)
}

// dismissByForce ends a deployment without restoring its apps, unless their versions are untried.
func (m *Marathon) dismissByForce(s *framework.Session, d *deployment) *pb.Refused {
	refused := m.authorizeDismissal([]*deployment{d}, nil)
	if refused == nil {
		m.giveUp(s, []*deployment{d}, nil)
	}
	return refused
}
