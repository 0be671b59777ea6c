package marathon

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/version"
)

// This file enforces the upgrade gate for the fields of definitions in version.Features.

// upgradedAgentWait is how long an app waits for a preferred agent before it uses an outdated one.
const upgradedAgentWait = 10 * time.Second

// levelOf returns the level that a definition requires of some nodes; 0 if any version will do.
func levelOf(definition *pb.App, nodes version.Needs) (level int) {
	for _, feature := range version.Features {
		if feature.Needs&nodes != 0 && feature.Find(definition) != "" {
			level = max(level, feature.Level)
		}
	}
	return level
}

// agentLevels are the levels that a definition requires of agents, without and with version.PreferredAgents.
type agentLevels struct {
	definition          *pb.App
	required, preferred int
}

// agentLevelsOf keeps the result for the last definition, because levelOf takes as long as the rest of fit.
func (m *Marathon) agentLevelsOf(definition *pb.App) agentLevels {
	if m.levels.definition != definition {
		required := levelOf(definition, version.Agents)
		m.levels = agentLevels{definition, required, max(required, levelOf(definition, version.PreferredAgents))}
	}
	return m.levels
}

// checkFeatures refuses a feature that a server doesn't support. An app that already uses it can still be changed, so a
// downgraded host doesn't block its operation.
func (m *Marathon) checkFeatures(p *problems, c change) {
	if m.versions == nil {
		return
	}
	for _, feature := range version.Features {
		place := feature.Find(c.after)
		if feature.Needs&version.Servers == 0 || place == "" || feature.Find(c.before) != "" {
			continue
		}
		if err := feature.Check(m.versions); err != nil {
			p.add(place, "%v", err)
		}
	}
}

// isOutdated reports whether the agent of an offer must be upgraded for the app's tasks.
func (m *Marathon) isOutdated(s *framework.Session, a *app, offer *mesos.Offer) bool {
	if m.versions == nil {
		return false
	}
	reported := version.OfAgent(m.versions, offer.GetAgentId().GetValue())
	if reported == ownVersion {
		return false
	}
	levels := m.agentLevelsOf(a.current())
	if reported != m.versions.UsualVersion && m.versions.UsualAgents > 0 && s.Now().Sub(a.queue.since) < upgradedAgentWait {
		return version.Level(reported) < levels.preferred
	}
	return version.Level(reported) < levels.required
}

var ownVersion = version.Reported()

// keepLevel stores an additional entry while an app uses a feature. An instance of an earlier version then refuses to
// lead, instead of running the app without the fields that it doesn't know.
func (m *Marathon) keepLevel(a *app) {
	level := levelOf(a.definition(), version.Servers)
	if current := a.current(); current != nil && current != a.definition() {
		level = max(level, levelOf(current, version.Servers))
	}
	if a.record.GetServiceNumber() != 0 && a.serviceDefinition() != nil {
		level = max(level, version.Network.Level)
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
