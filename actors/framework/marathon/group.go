package marathon

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
)

// Groups mostly exist through the paths of apps. The stored record only contains that a group was created, and its
// dependencies.

// regrouping collects the effects of a group change.
type regrouping struct {
	problems refusal.Problems
	changes  []definition.Change
	listed   map[string]bool // IDs of all apps and groups in the request
	groups   []*pb.GroupRecord
	gone     []string // groups to remove
	services bool     // whether the request changes apps
}

func (m *Marathon) changeGroup(s *framework.Session, msg *pb.ChangeGroup) {
	id := appid.Absolute(msg.Group.GetId())
	switch exists, refused := m.hasGroup(id), m.checkTree(msg.Group); {
	case refused != nil:
		s.Reply(refused)
		return
	case exists && msg.Kind == pb.AppChange_CREATE:
		m.refuseChange(s, id, refusal.Conflict("Group %s is already created. Use PUT to change this group.", id))
		return
	case msg.Kind == pb.AppChange_CREATE && m.apps.Get(id).definition() != nil:
		m.refuseChange(s, id, refusal.Conflict("An app with the path %s already exists.", id))
		return
	case msg.Kind == pb.AppChange_DELETE && m.projectsIn(id) != nil: // A project can have only jobs.
	case !exists && (msg.Kind == pb.AppChange_DELETE || msg.Kind == pb.AppChange_UPDATE || msg.Group.GetScaleBy() != 0 || msg.Group.GetVersion() != "" && len(m.histories(id)) == 0):
		m.refuseChange(s, id, refusal.NotFound("Group '%s' does not exist", id))
		return
	case msg.Group.GetVersion() != "" && !m.knowsGroupAt(id, msg.Group.GetVersion()):
		m.refuseChange(s, id, refusal.NotFound("Group '%s' does not exist in version %s", id, msg.Group.GetVersion()))
		return
	}
	if msg.Kind == pb.AppChange_UPDATE {
		m.enforceRole(s, id, msg.Group.EnforceRole)
		return
	}
	next := &regrouping{listed: map[string]bool{}, services: changesServices(msg.Group)}
	scale := msg.Group.GetScaleBy() != 0 || slices.Contains(msg.Group.GetFields(), "scaleBy")
	if scale && slices.ContainsFunc(msg.Group.GetFields(), func(field string) bool { return field != "id" && field != "scaleBy" }) {
		next.problems.Add("/scaleBy", "may only be combined with the 'id' field: it scales all existing apps")
	}
	switch {
	case msg.Kind == pb.AppChange_DELETE:
		m.deleteGroupApps(next, id)
		next.gone = m.groupsIn(id, nil)
	case msg.Group.GetVersion() != "":
		m.rollBack(next, id, msg.Group.GetVersion())
	case msg.Group.GetScaleBy() < 0:
		next.problems.Add("/scaleBy", "expected 0 or more, not %v", msg.Group.GetScaleBy())
	case scale:
		m.scaleGroup(next, id, msg.Group.GetScaleBy())
	default:
		m.unfold(s, next, msg.Group, "/", "")
	}
	if refused := m.authorizeRegrouping(next); refused != nil {
		s.Reply(refused)
		return
	}
	if refused := m.admit(&next.problems, next.changes, m.regrouped(next), msg.Force); refused != nil && msg.DryRun {
		s.Reply(refused)
		return
	} else if refused != nil {
		m.refuseChange(s, id, refused)
		return
	}
	if msg.DryRun {
		planned := m.plan(next.changes, m.regrouped(next))
		for _, step := range planned.Steps {
			named(step.Actions, planned.AffectedPods)
		}
		s.Reply(&pb.DeploymentsFound{Deployments: []*pb.Deployment{planned}})
		return
	}
	if refused := m.refuseUnaccepted(s, msg.Acceptance, next.changes); refused != nil {
		m.refuseChange(s, id, refused)
		return
	}
	if msg.Kind == pb.AppChange_DELETE {
		m.forgetProjects(id)
	}
	changed := m.regroup(next)
	m.sendChangeEvents(s, next.changes, msg.ClientIp, msg.Uri)
	m.noteGroups(m.deployAndReply(s, next.changes, id, msg.MinRunningTime), changed)
}

// regroup stores the groups of a request, and returns those that have changed.
func (m *Marathon) regroup(next *regrouping) (changed []*pb.ChangedGroup) {
	after := m.regrouped(next)
	for _, id := range next.gone {
		if before := m.groups[id]; before != nil && after[id] == nil {
			changed = append(changed, &pb.ChangedGroup{Before: before})
			delete(m.groups, id)
			m.journal.Forget(keyGroup + id)
		}
	}
	for _, group := range next.groups {
		if before := m.groups[group.Id]; !proto.Equal(before, group) {
			changed = append(changed, &pb.ChangedGroup{Before: before, After: group})
			m.keepGroup(group)
		}
	}
	return changed
}

// noteGroups stores the changed groups with a deployment, unless it has already ended.
func (m *Marathon) noteGroups(deploymentID string, changed []*pb.ChangedGroup) {
	if d := m.deployments.Get(deploymentID); d != nil {
		d.record.Groups = changed
		m.records.Keep(keyDeployment+deploymentID, d.record)
	}
}

// formerGroups returns the change that undoes the groups of a deployment. It leaves out those that another request has changed since.
func (m *Marathon) formerGroups(d *deployment) *regrouping {
	back := &regrouping{}
	for _, group := range d.record.Groups {
		switch id := cmp.Or(group.After, group.Before).Id; {
		case !proto.Equal(m.groups[id], group.After):
		case group.Before == nil:
			back.gone = append(back.gone, id)
		case m.apps.Get(id).definition() == nil:
			back.groups = append(back.groups, group.Before)
		}
	}
	return back
}

// admitFormerGroups refuses groups that the sender may not restore, or whose dependencies would now form a cycle.
func (m *Marathon) admitFormerGroups(groups *regrouping, apps []definition.Change) *pb.Refused {
	if len(groups.groups)+len(groups.gone) == 0 {
		return nil
	}
	m.checkDependencies(&groups.problems, apps, m.regrouped(groups))
	return cmp.Or(m.authorizeRegrouping(groups), groups.problems.Refusal())
}

// list records an app or a group in the request, and rejects duplicates.
func (r *regrouping) list(kind, id string) {
	if r.listed[id] {
		r.problems.Add("/id", "The %s %s is listed more than once in the request", kind, id)
	}
	r.listed[id] = true
}

// changesServices reports whether a request lists or scales apps in any of its groups.
func changesServices(group *pb.GroupChange) bool {
	return slices.ContainsFunc(group.GetFields(), func(field string) bool { return field == "apps" || field == "version" || field == "scaleBy" }) ||
		slices.ContainsFunc(group.GetGroups(), changesServices)
}

// unfold converts a tree of groups to changes of apps.
func (m *Marathon) unfold(s *framework.Session, next *regrouping, group *pb.GroupChange, above, at string) {
	id := appid.Under(above, group.GetId())
	next.problems.At = at
	next.list("group", id)
	m.checkGroup(&next.problems, id, above)
	definition.CheckLength(&next.problems, id, nil)
	record := &pb.GroupRecord{Id: id, EnforceRole: m.enforcesRole(next, id, group)}
	for _, dependency := range group.GetDependencies() {
		record.Dependencies = append(record.Dependencies, appid.ResolveDependency(id, dependency))
	}
	next.groups = append(next.groups, record)
	role := m.config.Role
	if id != "/" && m.mustUseGroupRole(next, definition.Segments(id)[0]) {
		role = definition.Segments(id)[0]
	}
	apps, groups := map[string]bool{}, []string(nil)
	for i, asked := range group.GetApps() {
		c := definition.Change{ID: appid.Under(id, asked.GetApp().GetId()), At: pathInRequest(at, group.GetApps(), i), Asked: asked}
		if next.problems.At = c.At; !appid.Inside(c.ID, id) {
			next.problems.Add("/id", "%s is not in the group %s", c.ID, id)
		}
		next.list("app", c.ID)
		c.Before = m.apps.Get(c.ID).definition()
		next.changes = append(next.changes, m.define(c, role))
		apps[c.ID] = true
	}
	for i, below := range group.GetGroups() {
		m.unfold(s, next, below, id, fmt.Sprintf("%s/groups(%d)", at, i))
		groups = append(groups, appid.Under(id, below.GetId()))
	}
	if slices.Contains(group.Fields, "groups") {
		next.gone = append(next.gone, slices.DeleteFunc(m.groupsIn(id, groups), func(group string) bool { return group == id })...)
	}
	for a := range m.apps.Below(id) {
		if a.definition() == nil {
			continue
		}
		list := "apps"
		if definition.IsPod(a.definition()) {
			list = "pods"
		}
		left := slices.Contains(group.Fields, list) && appid.Parent(a.id()) == id && !apps[a.id()]
		if appid.Parent(a.id()) != id && slices.Contains(group.Fields, "groups") {
			left = !slices.ContainsFunc(groups, func(group string) bool { return appid.Inside(a.id(), group) })
		}
		if left {
			next.changes = append(next.changes, definition.Change{ID: a.id(), Before: a.definition()})
		}
	}
}

// pathInRequest returns the path of the nth app in a group request, which lists pods separately.
func pathInRequest(group string, apps []*pb.AppChange, n int) string {
	list := "apps"
	if definition.IsPod(apps[n].App) {
		list = "pods"
		n -= slices.IndexFunc(apps, func(asked *pb.AppChange) bool { return definition.IsPod(asked.App) })
	}
	return fmt.Sprintf("%s/%s(%d)", group, list, n)
}

// enforcesRole returns the value of enforceRole for a group after the request.
func (m *Marathon) enforcesRole(next *regrouping, id string, group *pb.GroupChange) bool {
	top, p := id != "/" && appid.Parent(id) == "/", &next.problems
	if slices.Contains(group.GetFields(), "enforceRole") {
		if group.EnforceRole && !top {
			p.Add("/enforceRole", "only applies to top-level groups, such as /dev")
		}
		if top && next.services && m.hasGroup(id) && group.EnforceRole != m.enforced(definition.Segments(id)[0], m.groups) {
			p.Add("/enforceRole", "enforceRole cannot be modified in a request that adds, removes or modifies services; please make these changes in separate requests.")
		}
		return group.EnforceRole
	}
	return top && m.enforced(definition.Segments(id)[0], m.groups)
}

// mustUseGroupRole reports whether new apps in a top-level group must have its role after the request.
func (m *Marathon) mustUseGroupRole(next *regrouping, group string) bool {
	for _, record := range next.groups {
		if record.Id == "/"+group {
			return record.EnforceRole
		}
	}
	return m.enforced(group, m.groups)
}

// enforceRole changes only the enforceRole field of a group.
func (m *Marathon) enforceRole(s *framework.Session, id string, enforce bool) {
	record := &pb.GroupRecord{Id: id}
	if before := m.groups[id]; before != nil {
		record = proto.CloneOf(before)
	}
	record.EnforceRole = enforce
	m.keepGroup(record)
	m.journal.Answer(s, &pb.AppsChanged{})
}

func (m *Marathon) keepGroup(record *pb.GroupRecord) {
	m.groups[record.Id] = record
	m.journal.Keep(keyGroup+record.Id, record)
}

// createImplicitGroup stores a record for a top-level group that is implicitly created by a new app, if new groups
// enforce their role.
func (m *Marathon) createImplicitGroup(c definition.Change) {
	if group := definition.GroupRole(c.ID); m.config.EnforceNewGroups && c.After != nil && group != "" && m.groups["/"+group] == nil && !m.hasGroup("/"+group) {
		m.keepGroup(&pb.GroupRecord{Id: "/" + group, EnforceRole: true})
	}
}

// checkGroup rejects a group with an invalid position.
func (m *Marathon) checkGroup(p *refusal.Problems, id, above string) {
	definition.ValidatePath(p, id)
	if m.apps.Get(id).definition() != nil {
		p.Add("/id", "An app with the path %s already exists.", id)
	}
	if above != "/" && !appid.Inside(id, above) {
		p.Add("/id", "%s is not in the group %s", id, above)
	}
}

// regrouped returns the groups after the change.
func (m *Marathon) regrouped(next *regrouping) map[string]*pb.GroupRecord {
	groups := maps.Clone(m.groups)
	for _, id := range next.gone {
		delete(groups, id)
	}
	for _, group := range next.groups {
		groups[group.Id] = group
	}
	return groups
}

// groupsIn returns a group and its subgroups, except for those in or below the groups in without.
func (m *Marathon) groupsIn(id string, without []string) []string {
	return slices.DeleteFunc(values.SortedKeys(m.groups), func(group string) bool {
		return group != id && !appid.Inside(group, id) ||
			slices.ContainsFunc(without, func(other string) bool { return group == other || appid.Inside(group, other) })
	})
}

// deleteGroupApps deletes all apps in a group.
func (m *Marathon) deleteGroupApps(next *regrouping, id string) {
	for a := range m.apps.Below(id) {
		if a.definition() != nil {
			next.changes = append(next.changes, definition.Change{ID: a.id(), Before: a.definition()})
		}
	}
}

// rollBack restores all apps of a group to an earlier version, including deleted apps.
func (m *Marathon) rollBack(next *regrouping, id, version string) {
	for _, record := range m.histories(id) {
		if since := record.GetCompleteSince(); version < since { // The app would be deleted, or get a wrong definition.
			next.problems.Add("/version", "versions of %s before %s were removed; roll back to a later version, or each app by itself", record.GetId(), since)
		}
		c := definition.Change{ID: record.GetId(), Before: m.apps.Get(record.GetId()).definition(), After: proto.CloneOf(definition.AsOf(record, version))}
		if c.Before != nil || c.After != nil {
			next.changes = append(next.changes, m.restoringImages(c))
		}
	}
}

func (m *Marathon) scaleGroup(next *regrouping, id string, by float64) {
	m.deleteGroupApps(next, id)
	for i := range next.changes {
		c := &next.changes[i]
		c.After = proto.CloneOf(c.Before)
		definition.SetInstances(c.After, int32(min(math.Ceil(float64(c.Before.GetInstances())*by), math.MaxInt32)))
		*c = m.stoppingRunningVersion(*c)
	}
}

// hasGroup reports whether a group was created or contains apps.
func (m *Marathon) hasGroup(id string) bool {
	if _, created := m.groups[id]; created || id == "/" {
		return true
	}
	for a := range m.apps.Below(id) {
		if a.definition() != nil {
			return true
		}
	}
	return false
}

func (m *Marathon) findGroups(s *framework.Session, msg *pb.FindGroups) {
	found := &pb.GroupsFound{Version: m.latest.Format(values.TimeFormat)}
	for _, id := range values.SortedKeys(m.groups) {
		if m.rights().Level(id) >= rights.Viewer {
			found.Groups = append(found.Groups, m.groups[id])
		}
	}
	if group := appid.Absolute(msg.VersionsOf); msg.VersionsOf != "" {
		if !m.hasGroup(group) {
			s.Reply(refusal.NotFound("Group '%s' does not exist", group))
			return
		}
		versions := map[string]bool{}
		for _, record := range m.histories(group) {
			for _, definition := range record.GetVersions() {
				versions[definition.GetVersion()] = true
			}
		}
		found.Versions = values.SortedKeys(versions)
		slices.Reverse(found.Versions)
	}
	s.Reply(found)
}
