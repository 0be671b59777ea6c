package marathon

import "github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"

// The message of a stop is not part of a definition, so a file that is applied neither removes nor repeats it. Balancers show it while
// the app has no ready instance, which includes the time of the next start.

func (m *Marathon) keepStopMessages(changes []definition.Change) {
	for _, c := range changes {
		if c.Asked != nil && c.Asked.StopMessage != nil {
			m.ingress.SetStopMessage(&m.journal, c.ID, c.Asked.GetStopMessage())
		}
	}
}

// endMaintenance removes the message of an app that has returned, or that is deleted.
func (m *Marathon) endMaintenance(id string) {
	if m.ingress.StopMessage(id) == "" {
		return
	}
	a := m.apps.Get(id)
	if def := a.definition(); def == nil || def.IsComputed() || def.GetInstances() > 0 && ready(a) > 0 {
		m.ingress.SetStopMessage(&m.journal, id, "")
	}
}
