package marathon

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
)

// rights returns the permissions of the current request's sender. Marathon's own changes have all permissions.
func (m *Marathon) rights() rights.Set { return m.caller.GetRights() }

// require returns a refusal unless the sender of the current request has the level for all these apps or groups.
func (m *Marathon) require(level rights.Level, ids ...string) *pb.Refused {
	for _, id := range ids {
		if err := m.rights().Require(level, id); err != nil {
			return refuse(forbidden, "%v", err)
		}
	}
	return nil
}

// sees reports whether the sender of the current request may view an app.
func (m *Marathon) sees(id string) bool { return m.rights().Level(appid.Parent(id)) >= rights.Viewer }

// refusesApp replies with a refusal unless the sender has the level in the group of an app. The refusal is the same
// whether the app exists or not.
func (m *Marathon) refusesApp(s *framework.Session, level rights.Level, id string) bool {
	refused := m.require(level, appid.Parent(appid.Absolute(id)))
	if refused != nil {
		s.Reply(refused)
	}
	return refused != nil
}

// authorizeRequest checks the apps that a request names, before other refusals can reveal anything about them.
func (m *Marathon) authorizeRequest(msg *pb.ChangeApps) *pb.Refused {
	level := rights.Deployer
	if msg.DryRun {
		level = rights.Viewer
	}
	for _, asked := range msg.Changes {
		if refused := m.require(level, appid.Parent(appid.Absolute(asked.GetApp().GetId()))); refused != nil {
			return refused
		}
	}
	return nil
}

// authorize checks the changes that result from a request.
func (m *Marathon) authorize(changes []change) *pb.Refused {
	for _, c := range changes {
		if refused := m.require(rights.Deployer, appid.Parent(c.id)); refused != nil {
			return refused
		}
	}
	return nil
}

// authorizeGroup checks the group that a request names.
func (m *Marathon) authorizeGroup(id string, msg *pb.ChangeGroup) *pb.Refused {
	if msg.Kind == pb.AppChange_UPDATE { // It changes enforceRole.
		return m.require(rights.Admin, "/")
	}
	return m.require(rights.Deployer, id)
}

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
		if id != "/" && appid.Parent(id) == "/" && m.enforced(segments(id)[0], m.groups) && m.rights().Level("/") < rights.Admin {
			return refuse(forbidden, "Not authorized: %s has enforceRole, so only an admin of / can delete the group or turn that off", id)
		}
	}
	return nil
}

// authorizeCancel requires the level for all apps of a deployment, without naming those that the sender doesn't see.
func (m *Marathon) authorizeCancel(d *deployment) *pb.Refused {
	for _, id := range affected(d.record) {
		if !m.sees(id) {
			return refuse(forbidden, "Not authorized: the deployment %s changes apps of other groups", d.id())
		}
		if refused := m.require(rights.Deployer, appid.Parent(id)); refused != nil {
			return refused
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
