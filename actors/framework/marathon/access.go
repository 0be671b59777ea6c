package marathon

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/storage"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/task"
	"github.com/troupe-project/troupe/actors/internal/admission"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
)

// authorize is the table of permissions: it lists each request with the level and the groups that it requires. Receive
// checks it before any handler runs, so a refusal doesn't reveal whether an app or a volume exists. A request that isn't
// listed is refused.
//
// Handlers check only what a request doesn't name: lists omit what the sender may not view, and admit checks the changes
// that result from a request.
func (m *Marathon) authorize(msg actors.Message) *pb.Refused {
	const viewer, deployer, admin = rights.Viewer, rights.Deployer, rights.Admin
	switch msg := msg.(type) {
	case *pb.FindInfo, *pb.FindDeployments, *pb.FindQueue, *pb.FindMoves:
		return nil
	case *pb.FindApps:
		if msg.Project != "" {
			return m.require(viewer, msg.Project)
		}
		return m.requireFor(viewer, optional(msg.Id)...)
	case *pb.FindVersions:
		return m.requireFor(viewer, msg.Id)
	case *pb.FindGroups:
		return m.require(viewer, optional(msg.VersionsOf)...)
	case *pb.FindHistory:
		return m.require(viewer, msg.Group)
	case *pb.DeleteHistory:
		return m.require(deployer, msg.Group)
	case *pb.FindVolumes:
		if msg.Id == "" {
			return nil
		}
		return m.requireFor(viewer, storage.WithoutGeneration(msg.Id))
	case *pb.FindRuns:
		if msg.Id == "" {
			return nil
		}
		return m.requireForRun(viewer, msg.Id)
	case *pb.ChangeApps:
		if msg.DryRun {
			return m.requireFor(viewer, requestedApps(msg)...)
		}
		return m.requireFor(deployer, requestedApps(msg)...)
	case *pb.StartOperation:
		if msg.Deployment != "" {
			if refused := m.requireForDeployment(deployer, msg.Deployment); refused != nil {
				return refused
			}
		}
		named := slices.Concat(requestedApps(&pb.ChangeApps{Changes: msg.Changes}), msg.Remove, msg.Apps)
		return cmp.Or(m.requireFor(deployer, named...), m.require(deployer, append(optional(msg.Group), optional(msg.Revision.GetGroup())...)...))
	case *pb.FindRevisions:
		if msg.NewKey {
			return m.require(deployer, msg.Group)
		}
		return m.require(viewer, msg.Group)
	case *pb.FindOperations:
		if msg.Id == "" {
			return nil
		}
		return m.requireForOperation(msg.Id)
	case *pb.CancelOperation:
		return m.requireForOperation(msg.Id)
	case *pb.ResumeOperation:
		return m.requireForOperation(msg.Id)
	case *pb.ChangeGroup:
		if msg.Kind == pb.AppChange_UPDATE { // It changes enforceRole.
			return m.require(admin, "/")
		}
		return m.require(deployer, msg.Group.GetId())
	case *pb.KillTasks:
		if msg.AppId != "" {
			return m.requireFor(deployer, msg.AppId)
		}
		return m.requireFor(deployer, appsOf(m.chosen(msg))...)
	case *pb.MoveInstances:
		if len(msg.AgentIds) > 0 {
			return m.require(admin, "/")
		}
		return m.requireFor(deployer, appsOf(m.instancesToMove(msg))...)
	case *pb.Rebalance:
		if appid.Absolute(msg.Id) == "/" { // all apps that the sender may deploy
			return nil
		}
		return m.require(deployer, msg.Id)
	case *pb.ResetDelay:
		return m.requireFor(deployer, msg.AppId)
	case *pb.ForgetBalancers:
		return m.require(admin, "/")
	case *pb.RenewCertificates:
		return m.requireFor(deployer, msg.AppId)
	case *pb.StartRun:
		return m.requireFor(deployer, msg.AppId)
	case *pb.RenewRun:
		return m.requireForRun(deployer, msg.Id)
	case *pb.DeleteRun:
		return m.requireForRun(deployer, msg.Id)
	case *pb.CancelDeployment:
		return m.requireForDeployment(deployer, msg.Id)
	case *pb.PromoteDeployment:
		return m.requireForDeployment(deployer, msg.Id)
	case *pb.ChangeVolume:
		for _, id := range msg.With {
			if refused := m.requireFor(deployer, storage.WithoutGeneration(id)); refused != nil {
				return refused
			}
		}
		return m.requireFor(deployer, storage.WithoutGeneration(msg.Id))
	case interface{ GetCaller() *local.Caller }:
		return refusal.Forbidden("Not authorized: no permission is defined for the request %T", msg)
	}
	return nil // Timers have no sender, and the gateway requires a level in / for requests without the field caller.
}

// optional returns the ID of a request that lists objects if it names none.
func optional(id string) []string {
	if id == "" {
		return nil
	}
	return []string{id}
}

func requestedApps(msg *pb.ChangeApps) (ids []string) {
	for _, asked := range msg.Changes {
		ids = append(ids, asked.GetApp().GetId())
	}
	return ids
}

func appsOf(instances []*instance) (ids []string) {
	for _, i := range instances {
		ids = append(ids, i.app.id())
	}
	return ids
}

// rights returns the permissions of the current request's sender. Marathon's own changes have all permissions.
func (m *Marathon) rights() rights.Set { return m.caller.GetRights() }

// levelFor returns the sender's level in the group of an app or a volume.
func (m *Marathon) levelFor(id string) rights.Level { return m.rights().Level(appid.Parent(id)) }

// sees reports whether the sender may view an app or a volume.
func (m *Marathon) sees(id string) bool { return m.levelFor(id) >= rights.Viewer }

// require returns a refusal unless the sender has the level in all these groups.
func (m *Marathon) require(level rights.Level, groups ...string) *pb.Refused {
	for _, group := range groups {
		switch err := m.rights().Require(level, appid.Absolute(group)); {
		case err == nil:
		case level == rights.Viewer: // Commands read an object before they change it, so this refusal comes first.
			return refusal.Forbidden("%v. Changes and backups require the level deployer", err)
		default:
			return refusal.Forbidden("%v", err)
		}
	}
	return nil
}

// requireFor is like require, for the groups of these apps or volumes.
func (m *Marathon) requireFor(level rights.Level, ids ...string) *pb.Refused {
	for _, id := range ids {
		if refused := m.require(level, appid.Parent(appid.Absolute(id))); refused != nil {
			return refused
		}
	}
	return nil
}

// requireForRun treats a run that the sender may not view like one that doesn't exist.
func (m *Marathon) requireForRun(level rights.Level, id string) *pb.Refused {
	r := m.runs.Get(id)
	if r == nil || !m.sees(r.record.Run.AppId) {
		return refusal.NotFound("Run '%s' does not exist", id)
	}
	return m.requireFor(level, r.record.Run.AppId)
}

// requireForDeployment requires the level for all apps of a deployment, without naming those that the sender doesn't see.
func (m *Marathon) requireForDeployment(level rights.Level, id string) *pb.Refused {
	d := m.deployments.Get(id)
	if d == nil {
		return refusal.NotFound("DeploymentPlan %s does not exist", id)
	}
	if slices.ContainsFunc(affected(d.record), func(app string) bool { return !m.sees(app) }) {
		return refusal.Forbidden("Not authorized: the deployment %s changes apps of other groups", id)
	}
	return m.requireFor(level, affected(d.record)...)
}

// admitRestored checks the earlier definitions that a request restores by ending a deployment, like those of a rollback.
// It can confine them. An admin of / may write any definition, so that user can always cancel a deployment.
func (m *Marathon) admitRestored(back []definition.Change) *pb.Refused {
	if m.rights().Level("/") >= rights.Admin {
		return nil
	}
	if refused := m.check(&refusal.Problems{}, back, m.groups, true); refused != nil {
		return refused
	}
	return m.authorizePrerequisites(back, m.groups)
}

// authorizeDismissal checks a request that ends deployments by force. That can restore the running versions of other apps.
func (m *Marathon) authorizeDismissal(ended []*deployment, next []definition.Change) *pb.Refused {
	var back []definition.Change
	for _, d := range ended {
		for _, id := range m.undoneBy(d, next) {
			a := m.apps.Get(id)
			if m.levelFor(id) < rights.Deployer {
				return refusal.Forbidden("Not authorized: ending the deployment %s would roll back apps of other groups", d.id())
			}
			back = append(back, definition.Change{ID: id, Before: a.definition(), After: proto.CloneOf(a.current())})
		}
	}
	if len(back) == 0 {
		return nil
	}
	if refused := m.admitRestored(back); refused != nil {
		return refused
	}
	for _, c := range back {
		if c.After.GetConfined() && isPrivileged(m.apps.Get(c.ID).current()) {
			return refusal.Forbidden("Not authorized: only an admin of / can restore the version of %s that is not confined; cancel the deployment without force", c.ID)
		}
	}
	return nil
}

// undoWouldLiftRestrictions reports whether the untried version of an app is confined, and a deployer of only the app's
// group couldn't replace it with the running one.
func (m *Marathon) undoWouldLiftRestrictions(id string) bool {
	a := m.apps.Get(id)
	return m.isUntried(a.definition()) && a.current() != nil && liftsRestrictions(a.definition(), a.current())
}

// liftsRestrictions reports whether a return from a confined definition to an earlier one needs more than the level deployer.
func liftsRestrictions(latest, earlier *pb.App) bool {
	deployer := rights.Levels(map[string]rights.Level{appid.Parent(earlier.GetId()): rights.Deployer})
	forbidden := func(v admission.Violation) bool { return v.Forbidden }
	return latest.GetConfined() && (isPrivileged(earlier) || slices.ContainsFunc(task.Violations(earlier, latest, deployer), forbidden))
}

// isPrivileged reports whether only an admin of / may return to a definition. A service of Compose that is merely from before a deployer's
// first change gives nobody more access.
func isPrivileged(def *pb.App) bool { return !def.GetConfined() && !needsNoPrivilege(def) }

// authorizeRegrouping checks the records of groups that a request changes. An enforced role subjects a group to its
// quota, so only an admin of / can end that.
func (m *Marathon) authorizeRegrouping(next *regrouping) *pb.Refused {
	released := slices.Clone(next.gone)
	for _, record := range next.groups {
		if refused := m.require(rights.Deployer, record.Id); refused != nil {
			return refused
		}
		if !record.EnforceRole {
			released = append(released, record.Id)
		}
	}
	for _, id := range released {
		if id != "/" && appid.Parent(id) == "/" && m.enforced(definition.Segments(id)[0], m.groups) && m.rights().Level("/") < rights.Admin {
			return refusal.Forbidden("Not authorized: %s has enforceRole, so only an admin of / can delete the group or turn that off", id)
		}
	}
	return nil
}

// visibleApps iterates over the apps below a group that the sender may view, sorted by ID. It doesn't touch the others, so
// the list of a team takes no longer in a large cluster.
func (m *Marathon) visibleApps(group string) iter.Seq[*app] {
	if m.rights().Level(group) >= rights.Viewer {
		return m.apps.Below(group)
	}
	groups := slices.DeleteFunc(m.rights().Groups(rights.Viewer), func(granted string) bool { return !appid.Inside(granted, group) })
	slices.SortFunc(groups, func(a, b string) int { return strings.Compare(a+"/", b+"/") })
	return func(yield func(*app) bool) {
		for _, granted := range groups {
			for a := range m.apps.Below(granted) {
				if !yield(a) {
					return
				}
			}
		}
	}
}

// visiblePart removes the apps that the sender may not view from a copy of a deployment. It returns nil if none is left.
func (m *Marathon) visiblePart(d *pb.Deployment) *pb.Deployment {
	if m.sees("/") {
		return d
	}
	hidden := func(id string) bool { return !m.sees(id) }
	hiddenAction := func(action *pb.Action) bool { return hidden(cmp.Or(action.GetApp(), action.GetPod())) }
	d.AffectedApps, d.AffectedPods = slices.DeleteFunc(d.AffectedApps, hidden), slices.DeleteFunc(d.AffectedPods, hidden)
	if len(d.AffectedApps)+len(d.AffectedPods) == 0 {
		return nil
	}
	d.CurrentActions = slices.DeleteFunc(d.CurrentActions, hiddenAction)
	for _, step := range d.Steps {
		step.Actions = slices.DeleteFunc(step.Actions, hiddenAction)
	}
	return d
}

// visibleOffers removes reserved resources for senders that don't see all groups, because reservations name their apps.
func (m *Marathon) visibleOffers(unused []*pb.UnusedOffer) []*pb.UnusedOffer {
	if m.sees("/") {
		return unused
	}
	for _, one := range unused {
		one.Offer = proto.CloneOf(one.Offer)
		one.Offer.ExecutorIds = nil
		one.Offer.Resources = slices.DeleteFunc(one.Offer.Resources, func(r *mesos.Resource) bool {
			return len(r.Reservations) > 0 || r.Reservation != nil || r.GetDisk().GetPersistence() != nil
		})
	}
	return unused
}

// noteAuthor records the sender of the current request as the author of a new version, and forgets the authors of
// versions that are no longer stored.
func (m *Marathon) noteAuthor(a *app, version string) {
	authors := map[string]string{}
	for _, definition := range a.record.GetVersions() {
		author := a.record.GetAuthors()[definition.GetVersion()]
		if definition.GetVersion() == version {
			author = m.caller.GetPrincipal()
		}
		if author != "" {
			authors[definition.GetVersion()] = author
		}
	}
	if a.record.Authors = nil; len(authors) > 0 {
		a.record.Authors = authors
	}
}
