package marathon

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/version"
)

// This file lets Marathon work with nodes and commands of other versions. It applies the upgrade gate to the fields in version.Features.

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

// checkCommand refuses a Compose service that a command before 0.4.0 has converted. Such a request has no version, but lacks data that
// later commands always send. These commands would restart the service with other limits.
func checkCommand(c definition.Change) *pb.Refused {
	if !changesComposeService(c) {
		return nil
	}
	rules := c.Before.Labels[resources.RulesLabel]
	if rules == "" || rules == resources.MesosRules || c.After.Labels[resources.RulesLabel] != "" {
		return nil
	}
	return outdatedCommand(c, "the label "+resources.RulesLabel)
}

// checkPlanCommand refuses the plan of the command of 0.1.0, which would drop the volumes that later versions add. Only plans show the
// difference: no command names its files when it applies them.
func checkPlanCommand(changes []definition.Change) *pb.Refused {
	for _, c := range changes {
		if changesComposeService(c) && c.Asked.File == "" && c.After.Labels[pb.ComposeLabel] == "2" {
			return outdatedCommand(c, "the parameter files")
		}
	}
	return nil
}

func changesComposeService(c definition.Change) bool {
	return c.Asked.GetDeclared() && c.Before.IsComposeService() && c.After.IsComposeService()
}

func outdatedCommand(c definition.Change, lacking string) *pb.Refused {
	return refusal.Invalid("Upgrade the troupe command to 0.4.0 or later; the request for %s lacks %s", c.ID, lacking)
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

// holdsData reports whether an app has held slots whose files a launch of the target could change.
func (a *app) holdsData() bool {
	return len(a.record.Rollout.GetHeld()) > 0 && appdata.Writes(a.current())
}

// keepSeal stores an additional entry while an app holdsData. Marathon 0.4.0 takes the slots of an app without it for outdated, and
// would launch the target on their files; see migrate.
func (m *Marathon) keepSeal(a *app) {
	wasSealed := a.isSealed
	switch a.isSealed = a.holdsData(); {
	case a.isSealed == wasSealed:
	case a.isSealed:
		m.journal.Keep(keySeal+a.id(), wrapperspb.Bool(true))
	default:
		m.journal.Forget(keySeal + a.id())
	}
}
