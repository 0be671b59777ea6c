package marathon

import (
	"slices"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/ordered"
)

// The name of an app with the field primary leads to one member, the holder. The database elects its primary itself, and each member's
// check shows the result. Only the holder is an endpoint of the service, so routers of all versions follow it. They keep it while there is
// no leading master or Marathon.
//
// The holder is stored, because the results alone don't identify it: a former primary can pass until it notices its successor, and the
// last result from a lost host remains a success.

// isPrimary reports whether an instance holds the name of its app. At most one instance of an app does.
func (i *instance) isPrimary() bool { return i.record.GetPrimary() }

// primary returns the holder; nil if there is none.
func (a *app) primary() *instance { return ordered.First(a.instances, (*instance).isPrimary) }

// checksPrimary reports whether an instance has the check. An update can be adding or removing it.
func (i *instance) checksPrimary() bool {
	_, isMember := i.member()
	return isMember && definition.HasPrimary(i.app.at(i.made.version))
}

// hasAppName reports whether the name of the app may lead to an instance. During an update from commonName, the former members keep the
// name until there is a holder.
func (i *instance) hasAppName() bool {
	_, isMember := i.member()
	return !isMember || i.isPrimary() || !i.checksPrimary() && i.app.primary() == nil
}

// mayBePrimary reports whether a member is neither ending nor known to be a standby. A check that has timed out has no result.
func (i *instance) mayBePrimary() bool {
	return (i.runs() || i.isUnreachable()) && !i.record.GetKilling() && i.record.GetTask().GetCheckResult().GetCommand().GetExitCode() == 0
}

// claimsPrimary reports whether the last check of a running member has passed.
func (i *instance) claimsPrimary() bool {
	return i.runs() && i.mayBePrimary() && i.record.GetTask().GetCheckResult() != nil && i.checksPrimary()
}

// isSilent reports whether the results of a member may be outdated, or its peers can't reach it.
func (m *Marathon) isSilent(i *instance) bool {
	return i.isUnreachable() || m.services.link.IsSilent(i.app.id(), i.agent.id.GetValue())
}

// claimants returns the members that pass the check on hosts that aren't silent.
func (m *Marathon) claimants(a *app) []*instance {
	return slices.DeleteFunc(slices.Clone(a.instances), func(i *instance) bool { return !i.claimsPrimary() || m.isSilent(i) })
}

// nextPrimary returns the member that should hold the name; nil if none should.
func (m *Marathon) nextPrimary(a *app) *instance {
	holder := a.primary()
	if holder != nil && !holder.mayBePrimary() {
		holder = nil
	}
	if claimants := m.claimants(a); len(claimants) > 0 && (holder == nil || m.isSilent(holder)) {
		return claimants[0]
	}
	return holder
}

// awaitsPrimary reports whether an update has replaced all members, but none holds the name. A first deployment doesn't wait, because a
// dependent app or the user may have to set up the primary. Neither does a return to the stable version.
func (m *Marathon) awaitsPrimary(a *app) bool {
	current, stable := a.current(), a.record.Rollout.GetStable()
	return definition.HasPrimary(current) && current.GetInstances() > 0 && stable != nil &&
		stable.Configuration != definition.ConfigurationOf(current) && !a.hasOldInstances() && m.nextPrimary(a) == nil
}

// followPrimary updates the holder of an app that has changed or was removed.
func (m *Marathon) followPrimary(s *framework.Session, id string) {
	a := m.apps.Get(id)
	if a == nil || a.set == nil {
		m.services.link.Watch(id, nil)
		m.troubles.primaries.Delete(id)
		return
	}
	if next := m.nextPrimary(a); next != a.primary() {
		for _, i := range a.instances {
			if i.change().Primary = nil; i == next {
				i.record.Primary = new(true)
				s.Log().Info().Str("app", id).Str("member", i.memberName()).Msg("the primary has changed")
			}
			m.keepInstance(i)
		}
		m.markDirty(id) // An update may have to choose another member.
	}
	var agents []string // Their silence matters only while another member than the holder passes.
	if slices.ContainsFunc(a.instances, func(i *instance) bool { return i.claimsPrimary() && !i.isPrimary() }) {
		for _, i := range a.instances {
			agents = append(agents, i.agent.id.GetValue())
		}
	}
	m.services.link.Watch(id, agents)
	if m.primaryProblem(a) == "" {
		m.troubles.primaries.Delete(id)
	} else if !m.troubles.primaries.Has(id) {
		m.troubles.primaries.Set(id, momentOf(s.Now()))
	}
}
