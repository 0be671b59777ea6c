package marathon

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/operation"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/consequence"
	"github.com/troupe-project/troupe/messages/images"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/version"
)

// This file stores the revisions of projects, and publishes them. Package operation has their rules.

// maxRevisionBytes limits the names in a request. maxProjectBytes applies to each top-level group, except for the admins of /.
const maxRevisionBytes, maxProjectBytes = 32 << 10, 4 << 20

// projects contains the groups that have revisions.
type projects struct {
	byGroup ordered.Map[string, *pb.ProjectRecord]
	// storing contains the commits that aren't durable yet, oldest first.
	storing []pendingCommit
	// changed means that a project has changed since the last check for problems.
	changed bool
}

// pendingCommit is the commit of a revision, or an operation with due steps.
type pendingCommit struct {
	group, key string
	operation  string
	change     uint64 // 0 until the end of the turn
}

func (m *Marathon) project(group string) operation.Project {
	empty := &pb.ProjectRecord{Format: operation.Format, Group: group}
	return operation.Project{ProjectRecord: cmp.Or(m.projects.byGroup.Get(group), empty)}
}

// checkRevisions returns why revisions can't be used. Until the master has reported the versions, existing projects show that they can.
func (m *Marathon) checkRevisions() error {
	if !m.config.PublishReferences {
		return errors.New("revisions can't be used, because Marathon publishes no references")
	}
	if len(m.versions.GetServers()) == 0 && m.projects.byGroup.Len() > 0 {
		return nil
	}
	return version.CheckMaster(m.versions, "revisions of projects")
}

func (m *Marathon) findRevisions(s *framework.Session, msg *pb.FindRevisions) {
	p, view := m.project(msg.Group), appsView{m, s}
	found := &pb.RevisionsFound{Revisions: proto.CloneOf(p.ProjectRecord).Revisions, Modified: p.Modified(view)}
	found.TakesSteps = m.checkSteps() == nil
	if slices.Reverse(found.Revisions); msg.NewKey && msg.Group != "/" && m.checkRevisions() == nil {
		found.Key = m.version(s)
	}
	if msg.Rollback != nil {
		var refused *pb.Refused
		if found.Rollback, refused = p.PlanRollback(msg.GetRollback(), view); refused != nil {
			s.Reply(refused)
			return
		}
	}
	for _, a := range found.Rollback.GetApps() {
		if a.After != nil { // The plan shows the definition as it would be stored. The rollback itself reports problems.
			m.confine(&refusal.Problems{}, definition.Change{ID: a.After.GetId(), Before: a.Before, After: a.After})
		}
	}
	s.Reply(found)
}

// newRevision returns the operation of a request, or why it can't start. Its revision is the last of the returned ones.
func (m *Marathon) newRevision(s *framework.Session, msg *pb.StartOperation) ([]*pb.Revision, *pb.Operation, *pb.Refused) {
	if refused := m.admitRevision(s, msg); refused != nil {
		return nil, nil, refused
	}
	m.followRevision(s, msg.Revision.Group)
	p, view := m.project(msg.Revision.Group), appsView{m, s}
	var consequences []*consequence.Consequence
	if msg.Revision.Restores != 0 {
		var refused *pb.Refused
		if msg, consequences, refused = p.Restoring(msg, view); refused != nil {
			return nil, nil, refused
		}
	}
	started := p.Unrecorded(msg, view)
	p = operation.Project{ProjectRecord: &pb.ProjectRecord{Group: p.Group, Revisions: slices.Concat(p.Revisions, started)}}
	next, refused := p.NewRevision(msg, view)
	if refused != nil {
		return nil, nil, refused
	}
	planned, refused := m.planOperation(s, msg)
	if next.Restores != 0 {
		refused = refuseRollback(msg, refused, consequences)
	}
	if refused != nil {
		return nil, nil, refused
	}
	for _, change := range planned {
		next.Releases = append(next.Releases, change.Releases...)
	}
	next.Releases = sortedSet(next.Releases)
	op, refused := operation.NewForRevision(msg, planned, next, view)
	if refused == nil {
		op.Baselines = p.Baselines(next, view)
	}
	return append(started, next), op, refused
}

func (m *Marathon) admitRevision(s *framework.Session, msg *pb.StartOperation) *pb.Refused {
	asked := msg.Revision
	switch err := m.checkRevisions(); {
	case err != nil:
		return refusal.Conflict("%v", err)
	case msg.Kind != pb.StartOperation_APPLY, asked.Restores != 0 && len(msg.Changes) > 0:
		return refusal.Invalid("A revision needs the kind apply, and one that restores another can't have definitions")
	case proto.Size(asked) > maxRevisionBytes:
		return refusal.Invalid("The names in the revision exceed the limit of %d KB; split the project", maxRevisionBytes>>10)
	case asked.Key > m.version(s):
		return refusal.Outdated("The key of the revision is not from this Marathon; run the command again")
	case !m.connected:
		return refusal.Unavailable("The master must confirm the revision of %s, but Marathon is not connected to it; see `troupe trouble`", asked.Group)
	}
	for _, share := range m.rights().Shares(rights.Deployer, asked.Group) {
		size := 0
		for group, record := range m.projects.byGroup.All() {
			if share.Contains(group) && group != asked.Group {
				size += proto.Size(record)
			}
		}
		if size > share.Limit(maxProjectBytes) {
			return refusal.Conflict("The revisions in %s exceed the limit of %d MB; remove unused projects with `troupe app delete --group`", share.Group, share.Limit(maxProjectBytes)>>20)
		}
	}
	return m.checkName(asked.Group)
}

// followRevision advances the open revision of a project, unless its operation does.
func (m *Marathon) followRevision(s *framework.Session, group string) {
	p := m.project(group)
	if op := m.operations.get(p.Last().GetOperationId()); op == nil || op.EndedAt != "" {
		m.keepChange(op, p, operation.Next(op, p, appsView{m, s}, nil))
	}
}

func (m *Marathon) keepProject(p operation.Project) {
	if p.Last().State == pb.Revision_COMMITTED {
		m.projects.storing = append(m.projects.storing, pendingCommit{group: p.Group, key: p.Last().Key})
	}
	m.records.Keep(keyProject+p.Group, p.ProjectRecord)
	m.indexProject(p)
}

func (m *Marathon) indexProject(p operation.Project) {
	m.projects.byGroup.Set(p.Group, p.ProjectRecord)
	if m.projects.changed = true; p.IsOpen() {
		m.watches.wake(keyProject+p.Group, batchTime)
	}
	m.referToRevisions(p)
}

func (m *Marathon) restoreProject(record *pb.ProjectRecord) error {
	p := operation.Project{ProjectRecord: record}
	if record.Format > operation.Format || p.Last() == nil {
		return fmt.Errorf("the project has the format %d of a newer version; upgrade this instance", record.Format)
	}
	if at := parseMoment(p.Last().Key).time().UTC(); at.After(m.latest) {
		m.latest = at
	}
	m.indexProject(p)
	return nil
}

// projectsIn returns the groups with revisions at and below a group.
func (m *Marathon) projectsIn(group string) (groups []string) {
	for id := range m.projects.byGroup.All() {
		if id == group || appid.Inside(id, group) {
			groups = append(groups, id)
		}
	}
	return groups
}

// forgetProjects deletes the revisions of a deleted group.
func (m *Marathon) forgetProjects(group string) {
	for _, id := range m.projectsIn(group) {
		m.projects.byGroup.Delete(id)
		m.watches.wake(keyProject+id, 0)
		m.records.Forget(keyProject + id)
		m.journal.Refer(keyProject+id, "")
	}
}

// referToRevisions publishes the committed revisions with their images, and the last one. References reach the master before their change
// is stored, so a commit appears as open until then.
func (m *Marathon) referToRevisions(p operation.Project) {
	var all []*references.Definition
	for _, r := range p.Revisions {
		isCommitted := r.State == pb.Revision_COMMITTED
		if !isCommitted && r != p.Last() {
			continue
		}
		isStoring := slices.ContainsFunc(m.projects.storing, func(c pendingCommit) bool { return c.group == p.Group && c.key == r.Key })
		one := &references.Definition{Kind: images.Revision, Id: p.Group, Revision: &references.Revision{Key: r.Key, Number: r.Number, Committed: isCommitted && !isStoring}}
		for _, a := range r.Apps {
			one.Images = append(one.Images, a.Images...)
		}
		one.Images = slices.DeleteFunc(one.Images, func(image string) bool { return !images.IsPushed(image) })
		all = append(all, one)
	}
	m.journal.Refer(keyProject+p.Group, p.Group, all...)
}

// numberCommits gives the commits of this turn the number of their change.
func (m *Marathon) numberCommits() {
	for n, c := range m.projects.storing {
		m.projects.storing[n].change = cmp.Or(c.change, m.journal.LastChange())
	}
}

// publishCommits is called when a change is durable.
func (m *Marathon) publishCommits(s *framework.Session, change uint64) {
	for len(m.projects.storing) > 0 && m.projects.storing[0].change <= change {
		stored := m.projects.storing[0]
		m.projects.storing = slices.Delete(m.projects.storing, 0, 1)
		isStoring := slices.ContainsFunc(m.projects.storing, func(c pendingCommit) bool { return c.operation == stored.operation })
		if stored.operation == "" {
			m.referToRevisions(m.project(stored.group))
		} else if op := m.operations.get(stored.operation); op != nil {
			m.referToSteps(op, !isStoring)
		}
		m.journal.Write(s)
	}
}

// revisedVersions returns the versions of an app that the revisions of its project need.
func (m *Marathon) revisedVersions(id string) []string {
	return operation.Project{ProjectRecord: m.projects.byGroup.Get(appid.Parent(id))}.Versions(id)
}

// preparedKeys returns the keys with which the tasks of an app ask for secrets.
func (m *Marathon) preparedKeys(record *pb.AppRecord) (keys []string) {
	if record == nil || !m.projects.byGroup.Has(appid.Parent(record.GetId())) {
		return nil
	}
	for _, needed := range m.currentVersions(record) {
		if key := definition.At(record, needed).GetLabels()[pb.SecretsLabel]; parseMoment(key) != 0 {
			keys = append(keys, key)
		}
	}
	return sortedSet(keys)
}

func (m *Marathon) projectTroubles(s *framework.Session) (found []*trouble.Trouble) {
	m.projects.changed = false
	for group := range m.projects.byGroup.All() {
		if one := m.project(group).Trouble(appsView{m, s}); one != nil {
			found = append(found, one)
		}
	}
	return found
}

func (v appsView) Definition(id string) *pb.App { return v.m.readApp(id).definition() }

func (v appsView) record(id string) *pb.AppRecord {
	if a := v.m.readApp(id); a != nil {
		return a.record
	}
	return v.m.past.Get(id)
}

func (v appsView) Version(id, version string) *pb.App { return definition.At(v.record(id), version) }

func (v appsView) Images(def *pb.App) (names []string) {
	for _, name := range append([]string{definition.ImageOf(def)}, pushedImages(def)...) {
		if image := pinned(v.record(def.GetId()), def, name); image != nil {
			name += "@" + image.GetDigest()
		}
		if name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

func (v appsView) Condition(id string) operation.Condition {
	a, d := v.m.readApp(id), v.m.locks[id]
	switch {
	case d != nil && d.halted:
		return operation.Failing
	case d != nil && d.isInCanaryStep():
		return operation.Paused
	case a.phase() == pb.RolloutRecord_FAILED, a.fails(), v.m.isBetweenCrashes(v.s, a), v.m.hasInterruptedUpdate(a):
		return operation.Failing
	case d != nil, !a.definition().IsComputed() && v.m.rollout(v.s, a).GetReady() < a.definition().GetInstances():
		return operation.Deploying
	}
	return operation.Works
}
