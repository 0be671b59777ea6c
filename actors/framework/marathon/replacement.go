package marathon

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// A rename is one deployment that deletes the former app and creates its successors, so it doesn't depend on its client.
//
//   - No successor starts before all instances of the former app have ended, because plan puts deletions first.
//   - If a gate fails and all successors are undone, the former app returns. If that would lift a restriction, the deployment halts.
//   - Canceling the deployment restores the former app like any other.
//   - If a successor is renamed again before it has worked, the first app is the one that returns.

// replacementsOf returns the replacements that a request asks for.
func replacementsOf(changes []definition.Change) (all []*pb.Replacement) {
	for _, c := range changes {
		if c.After == nil && len(c.Asked.GetSuccessors()) > 0 {
			all = append(all, &pb.Replacement{Former: new(c.ID), Successors: slices.Clone(c.Asked.Successors)})
		}
	}
	return all
}

// replacedBy returns the definition of the app that the current deployment of id replaces; nil if there is none. It ignores apps of other
// groups.
func (m *Marathon) replacedBy(id string) *pb.App {
	d := m.locks[id]
	if d == nil {
		return nil
	}
	return ordered.First(d.record.Before, func(before *pb.App) bool {
		return before.Version != nil && appid.Parent(before.GetId()) == appid.Parent(id) && slices.ContainsFunc(d.record.Replacements, func(r *pb.Replacement) bool {
			return r.GetFormer() == before.GetId() && slices.Contains(r.Successors, id)
		})
	})
}

// inheritReplacements handles repeated renames. If A was renamed to B, and B is renamed to C before it has worked, the new replacement
// names A as its former app. The result then contains the definition of A under the ID of B.
func (m *Marathon) inheritReplacements(all []*pb.Replacement) map[string]*pb.App {
	inherited := map[string]*pb.App{}
	for _, r := range all {
		if earlier := m.replacedBy(r.GetFormer()); earlier != nil && m.apps.Get(r.GetFormer()).readyInstances() == 0 && !slices.Contains(r.Successors, earlier.GetId()) {
			inherited[r.GetFormer()], r.Former = earlier, earlier.Id
		}
	}
	return inherited
}

// checkSuccessors rejects a replacement by an app that the request doesn't define.
func checkSuccessors(p *refusal.Problems, changes []definition.Change) {
	for _, r := range replacementsOf(changes) {
		for _, id := range r.Successors {
			if !slices.ContainsFunc(changes, func(c definition.Change) bool { return c.ID == id && c.After != nil }) {
				p.Add("/id", "%s can't replace %s, because the request doesn't define it", id, r.GetFormer())
			}
		}
	}
}

// returningApps returns the former apps that the abort of a deployment recreates, because all their successors are untried.
// liftsRestriction is true if a former app lacks a restriction that its successor has.
func (m *Marathon) returningApps(d *deployment) (former []*pb.App, liftsRestriction bool) {
	for _, r := range d.record.Replacements {
		at := slices.IndexFunc(d.record.Before, func(before *pb.App) bool { return before.GetId() == r.GetFormer() && before.Version != nil })
		if at < 0 || m.apps.Get(r.GetFormer()).definition() != nil || slices.ContainsFunc(r.Successors, func(id string) bool { return !m.isUntried(m.apps.Get(id).definition()) }) {
			continue
		}
		before := d.record.Before[at]
		former = append(former, before)
		for _, id := range r.Successors {
			successor := m.apps.Get(id).definition()
			liftsRestriction = liftsRestriction || liftsRestrictions(successor, before) || opensDomains(successor, before)
		}
	}
	return former, liftsRestriction
}

// recreate makes a deleted app run again with its last definition.
func (m *Marathon) recreate(s *framework.Session, former *pb.App) {
	c := m.restoringImages(definition.Change{ID: former.GetId(), After: proto.CloneOf(former)})
	m.apply(s, c, m.version(s))
	m.volumeTurn(s).Require(c.After)
	m.makeCurrent(s, m.apps.Get(c.ID))
}
