package marathon

import (
	"slices"

	"github.com/troupe-project/troupe/actors/framework/internal/confine"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/trouble"
)

// An earlier version may have stored definitions that break the current rules. A leader checks all of them once, and
// reports each until it is corrected. A rule in package admission or validateConfined is checked here without further steps.

// audit returns the current rules that a stored app or pod breaks. definition can be nil.
func audit(definition *pb.App) []*trouble.Trouble {
	if definition == nil {
		return nil
	}
	found := confine.Audit{Object: "app " + definition.GetId(), Next: "troupe app show " + definition.GetId()}
	if isPod(definition) {
		found.Object, found.Next = "pod "+definition.GetId(), confine.ExportCommand
	}
	confine.Labels(asWritten(definition), nil, found.Report(confine.Ignored))
	if definition.GetConfined() {
		for _, violation := range violations(definition, definition, nil) {
			found.Report(confine.Stops)(placeOfViolation(definition, violation), violation.Err)
		}
		validateConfined(definition, found.Report(confine.RefusesChanges))
		if definition.GetInstances() == 0 { // Otherwise its agents report the image, and they know their registries.
			found.Report(confine.DependsOnAgent)("/container/docker/image", confine.Registry(imageOf(definition)))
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
