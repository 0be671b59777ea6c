package marathon

import "github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"

// The stop of an app with a domain is stored next to its definition, so a file that is applied neither removes nor repeats it. The entry
// distinguishes a stopped app from a sleeping one. Balancers show its message while the app has no ready instance, which includes the time
// of the next start.

func (m *Marathon) keepStops(changes []definition.Change) {
	for _, c := range changes {
		if c.Asked != nil && c.Asked.StopMessage != nil {
			m.ingress.KeepStop(&m.journal, c.ID, c.Asked.GetStopMessage())
			m.markDirty(c.ID)
		}
	}
}

// endMaintenance removes the stop of an app that has returned, or that is deleted.
func (m *Marathon) endMaintenance(id string) {
	if !m.ingress.HasStop(id) {
		return
	}
	a := m.apps.Get(id)
	def := a.definition()
	if cannotStop := def.IsComputed() && !def.CanSleep(); def == nil || cannotStop || def.GetInstances() > 0 && ready(a) > 0 {
		m.ingress.ForgetStop(&m.journal, id)
	}
}

// keepComputedNumbers calls definition.KeepComputedNumber for each change.
func (m *Marathon) keepComputedNumbers(changes ...definition.Change) {
	for _, c := range changes {
		definition.KeepComputedNumber(c, m.ingress.IsStopped(c.Before))
	}
}
