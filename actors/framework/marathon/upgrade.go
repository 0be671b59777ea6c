package marathon

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/version"
)

// This file applies the upgrade gate to the fields of definitions in version.Features.

// upgradedAgentWait is how long an app waits for a preferred agent before it uses an outdated one.
const upgradedAgentWait = 10 * time.Second

// agentLevels are the levels that a definition requires of agents, without and with version.PreferredAgents.
type agentLevels struct {
	definition          *pb.App
	required, preferred int
}

// agentLevelsOf keeps the result for the last definition, because finding a level takes as long as the rest of fit.
func (m *Marathon) agentLevelsOf(definition *pb.App) agentLevels {
	if m.levels.definition != definition {
		required := version.App.Level(definition, version.Agents)
		m.levels = agentLevels{definition, required, max(required, version.App.Level(definition, version.PreferredAgents))}
	}
	return m.levels
}

// isOutdated reports whether the agent of an offer must be upgraded for the tasks of a demand.
func (m *Marathon) isOutdated(s *framework.Session, d *demand, offer *mesos.Offer) bool {
	if m.versions == nil {
		return false
	}
	reported := version.OfAgent(m.versions, offer.GetAgentId().GetValue())
	if reported == ownVersion {
		return false
	}
	levels := m.agentLevelsOf(d.definition())
	if reported != m.versions.UsualVersion && m.versions.UsualAgents > 0 && s.Now().Sub(d.since) < upgradedAgentWait {
		return version.Level(reported) < levels.preferred
	}
	return version.Level(reported) < levels.required
}

// requireTroupe refuses a feature if the masters are those of Apache Mesos.
func (m *Marathon) requireTroupe(feature string) *pb.Refused {
	if err := version.CheckMaster(m.versions, feature); m.versions != nil && err != nil {
		return refusal.Invalid("%v", err)
	}
	return nil
}

var ownVersion = version.Reported()

// keepLevel stores an additional entry while an app uses a feature. An instance of an earlier version then refuses to
// lead, instead of running the app without the fields that it doesn't know.
func (m *Marathon) keepLevel(a *app) {
	level := version.App.Level(a.definition(), version.Servers)
	if current := a.current(); current != nil && current != a.definition() {
		level = max(level, version.App.Level(current, version.Servers))
	}
	switch {
	case level == a.level:
	case level == 0:
		m.journal.Forget(keyLevel + a.id())
	default:
		m.journal.Keep(keyLevel+a.id(), wrapperspb.Int32(int32(level)))
	}
	a.level = level
}

// restoreLevel handles an entry of keepLevel.
func (m *Marathon) restoreLevel(id string, level int) error {
	if level > version.Level(ownVersion) {
		return fmt.Errorf("the app %s uses a feature of a newer version; upgrade this instance", id)
	}
	if a := m.apps.Get(id); a != nil {
		a.level = level
	}
	return nil
}
