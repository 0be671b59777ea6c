package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/operation"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/consequence"
	"github.com/troupe-project/troupe/messages/exposure"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/reason"
)

// This file has the facts from which package operation chooses a rollback, and refuses those that harm.

// A version hasn't worked if its instances began to crash within crashWindow of its deployment, and still did when it was replaced.
// A single crash can be an accident, and a pause of crashWindow ends a series.
const crashWindow, minEarlyCrashes = 10 * time.Minute, 2

// noteEarlyCrash counts a failed instance of the current configuration. Until its rollout is complete, that has the verdict.
func (m *Marathon) noteEarlyCrash(s *framework.Session, a *app) {
	if a.phase() != pb.RolloutRecord_COMPLETE {
		return
	}
	crashes := a.earlyCrashes(s)
	if crashes == nil && isRecent(s, a.versionsSinceUpdate()[0]) {
		crashes = &pb.EarlyCrashes{Configuration: new(definition.ConfigurationOf(a.definition()))}
	}
	if a.record.EarlyCrashes = crashes; crashes != nil {
		crashes.Count, crashes.LastAt = new(crashes.GetCount()+1), new(timestamp(s))
	}
}

func isRecent(s *framework.Session, at string) bool {
	return s.Now().Sub(parseMoment(at).time()) < crashWindow
}

// earlyCrashes returns nil unless a series of early crashes of the latest configuration lasts.
func (a *app) earlyCrashes(s *framework.Session) *pb.EarlyCrashes {
	crashes := a.record.EarlyCrashes
	if crashes == nil || crashes.GetConfiguration() != definition.ConfigurationOf(a.definition()) || !isRecent(s, crashes.GetLastAt()) {
		return nil
	}
	return crashes
}

// versionsSinceUpdate returns the latest version of an existing app, and those from which it results by scaling, oldest first.
func (a *app) versionsSinceUpdate() (versions []string) {
	for _, def := range slices.Backward(a.record.Versions) {
		if definition.ConfigurationOf(def) != definition.ConfigurationOf(a.definition()) {
			break
		}
		versions = slices.Insert(versions, 0, def.GetVersion())
	}
	return versions
}

// rejectCrashing marks the latest versions of an app before a change, if their instances have crashed early.
func (m *Marathon) rejectCrashing(s *framework.Session, a *app) {
	if a.earlyCrashes(s).GetCount() >= minEarlyCrashes {
		a.record.Failed, a.record.Crashed = a.withLatest(a.record.Failed), a.withLatest(a.record.Crashed)
	}
}

// rejectIncomplete marks the latest versions of an app before it gets another configuration, unless their rollout is complete. The
// deployment that has scaled such an app may have succeeded.
func (a *app) rejectIncomplete() {
	if a.record.Rollout != nil && a.phase() != pb.RolloutRecord_COMPLETE {
		a.record.Failed = a.withLatest(a.record.Failed)
	}
}

// withLatest adds versionsSinceUpdate to a list of versions, and removes those that the app no longer has.
func (a *app) withLatest(versions []string) []string {
	isDropped := func(version string) bool { return a.at(version) == nil }
	return sortedSet(slices.DeleteFunc(slices.Concat(versions, a.versionsSinceUpdate()), isDropped))
}

// noteSecretRestart remembers for which secrets a deployment restarts its apps.
func (m *Marathon) noteSecretRestart(changes []definition.Change, version string, secrets []string) {
	for _, c := range changes {
		if a := m.apps.Get(c.ID); c.Restart && secrets != nil {
			a.record.SecretRestart = &pb.SecretRestart{Version: &version, Secrets: secrets}
			m.keep(a)
		}
	}
}

// earlierWorking returns the definition that a rollback of an app would restore; nil if there is none.
func (m *Marathon) earlierWorking(a *app) *pb.App {
	if a.definition() == nil || definition.IsPod(a.definition()) {
		return nil
	}
	return a.at(m.historyOf(a).LastWorking(false))
}

// refuseRollback combines the refusal of a requested rollback's plan, which can be nil, with the consequences that only rollbacks have.
func refuseRollback(msg *pb.StartOperation, planned *pb.Refused, own []*consequence.Consequence) *pb.Refused {
	if msg.Acceptance == nil || planned != nil && planned.Code != calls.CodeUnaccepted {
		return planned
	}
	all, acceptance := slices.Concat(own, planned.GetConsequences()), msg.Acceptance
	if msg.Settings.GetForce() {
		acceptance = acceptance.Forced(all)
	}
	return refusal.Unaccepted(acceptance, all)
}

// checkRestrictionsStay refuses an automatic rollback that would lift a restriction; halt explains why. An app that is recreated after a
// rename is compared with the apps that the rollback deletes.
func (m *Marathon) checkRestrictionsStay(changes []definition.Change) *pb.Refused {
	for _, restored := range changes {
		for _, c := range changes {
			isReplaced := c.ID == restored.ID || restored.Before == nil && c.After == nil
			if restored.After != nil && c.Before != nil && isReplaced && losesProtection(c.Before, restored.After) {
				return refusal.Conflict("the previous definition of %s is less restricted. Apply a corrected definition. "+
					"To give up the new restrictions instead, such as a password, use `troupe app cancel %s`", restored.ID, c.ID)
			}
		}
	}
	return nil
}

func (v appsView) Objection(targets []*pb.Target) string {
	msg := &pb.ChangeApps{Force: true}
	for _, t := range targets {
		msg.Changes = append(msg.Changes, proto.CloneOf(t.Change))
	}
	changes, refused := v.m.admitStep(operation.Step{Change: msg, IsAutomatic: true})
	if refused == nil {
		refused = v.m.refuseUnaccepted(v.s, &consequence.Acceptance{}, changes)
	}
	if all := refused.GetConsequences(); all != nil {
		return "then " + all[0].Text
	}
	return refused.GetMessage()
}

func (v appsView) Former(deploymentID string) []*pb.App {
	if d := v.m.deployments.Get(deploymentID); d != nil {
		return d.record.Before
	}
	return nil
}

func (v appsView) Project(group string) operation.Project { return v.m.project(group) }

func (v appsView) Releases(deploymentID string) (ids []string) {
	for _, r := range v.m.sortedRuns() {
		if run := r.record.Run; deploymentID != "" && run.DeploymentId == deploymentID && run.TaskId != "" {
			ids = append(ids, run.AppId)
		}
	}
	if d := v.Deployment(deploymentID); d != nil { // Only the last runs are stored.
		for _, step := range d.Steps[:max(d.GetCurrentStep()-1, 0)] {
			for _, action := range step.Actions {
				if action.GetAction() == releaseApplication {
					ids = append(ids, action.GetApp())
				}
			}
		}
	}
	return ids
}

func (v appsView) FailsChecks(id string) bool {
	v.m.watches.read(masterSubject)
	a := v.find(id)
	return a != nil && v.m.connected && slices.ContainsFunc(a.instances, func(i *instance) bool {
		// Health checks have no result during their grace period.
		hasVerdict := i.record.GetMinRunningTime() == nil && (len(a.definition().HealthChecks) == 0 || i.unhealthy() || i.healthy())
		return !i.stale(a.definition()) && i.runs() && !i.ready() && hasVerdict
	})
}

func (v appsView) DescribeChecks(id string) string {
	a := v.find(id)
	if a == nil {
		return ""
	}
	d := &diagnosis{Marathon: v.m, s: v.s, a: a, id: id}
	d.explainChecks(slices.DeleteFunc(slices.Clone(a.instances), func(i *instance) bool { return i.stale(a.definition()) }))
	return fmt.Sprintf("%.200s", reason.Obstacle(d.reasons).GetText())
}

func (v appsView) ChangedSecrets(id, since string) (names []string) {
	if restart := v.record(id).GetSecretRestart(); restart.GetVersion() > since { // Versions and keys are times.
		names = slices.Clone(restart.Secrets)
	}
	used := exposure.ReferencesOfApp(cmp.Or(v.Definition(id), &pb.App{})).Secrets
	for _, name := range v.m.project(appid.Parent(id)).SecretsSince(since) {
		if slices.Contains(used, name) {
			names = append(names, name)
		}
	}
	return names
}
