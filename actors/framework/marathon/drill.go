package marathon

import (
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/trouble"
)

// `troupe restore --kit --drill` restores a cluster next to the real one. Its apps have the real credentials, so each of them
// waits until somebody restarts or changes it. The stored state marks a drill; no request starts or ends one.

// isHeld reports whether a drill keeps the tasks of a definition from starting.
func (m *Marathon) isHeld(definition *pb.App) bool {
	return m.drill != "" && configurationOf(definition) <= m.drill
}

func heldText(id string) string {
	return "this cluster is a drill, in which it starts only after `troupe app restart " + id + "`"
}

// heldTrouble replaces all problems of a held app.
func heldTrouble(a *app) *trouble.Trouble {
	id := a.id()
	return &trouble.Trouble{
		Kind: "app_held", Severity: trouble.Severity_NOTICE, Next: "troupe app restart " + id,
		Text: "app " + id + " is waiting: " + heldText(id),
	}
}
