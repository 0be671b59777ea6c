package marathon

import (
	"slices"

	"github.com/troupe-project/troupe/actors/framework/internal/confine"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/task"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/trouble"
)

// An earlier version may have stored definitions that break the current rules. A leader checks all of them once, and
// reports each until it is corrected. A rule in package admission or validateConfined is checked here without further steps.

// audit returns the current rules that a stored app or pod breaks. definition can be nil.
func audit(def *pb.App) []*trouble.Trouble {
	if def == nil {
		return nil
	}
	found := confine.Audit{Object: "app " + def.GetId(), Step: reason.Do(reason.ShowApp, def.GetId())}
	if definition.IsPod(def) {
		found.Object, found.Step = "pod "+def.GetId(), nil
	}
	confine.Labels(asWritten(def), nil, found.Report(confine.Ignored))
	if def.GetConfined() {
		for _, violation := range task.Violations(def, def, nil) {
			found.Report(confine.Stops)(task.PlaceOfViolation(def, violation), violation.Err)
		}
		validateConfined(def, found.Report(confine.RefusesChanges))
		if def.GetInstances() == 0 { // Otherwise its agents report the image, and they know their registries.
			found.Report(confine.DependsOnAgent)("/container/docker/image", confine.Registry(definition.ImageOf(def)))
		}
	}
	return found.Troubles
}

// auditApps notes the restored apps that break a rule.
func (m *Marathon) auditApps() {
	for _, a := range m.apps {
		if len(audit(a.definition())) > 0 {
			m.troubles.outdated = append(m.troubles.outdated, a.id())
		}
	}
}

// outdatedTroubles reports the noted apps, and forgets those that were corrected or deleted.
func (m *Marathon) outdatedTroubles() (found []*trouble.Trouble) {
	m.troubles.outdated = slices.DeleteFunc(m.troubles.outdated, func(id string) bool {
		own := audit(m.apps.Get(id).definition())
		found = append(found, own...)
		return len(own) == 0
	})
	return found
}
