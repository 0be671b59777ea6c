package marathon

import (
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/trouble"
)

// `troupe restore --kit --drill` restores a cluster next to the real one. Its apps have the real credentials, so each of them
// waits until somebody restarts it. The stored state marks a drill; no request starts or ends one.

// isHeld reports whether a drill keeps the tasks of a definition from starting.
func (m *Marathon) isHeld(def *pb.App) bool {
	return m.drill != "" && (!m.startedInDrill.Has(def.GetId()) || definition.ConfigurationOf(def) <= m.drill)
}

// startInDrill ends the hold of an app at its restart. A restart that keeps the images is a side effect, such as that of a changed secret.
func (m *Marathon) startInDrill(c definition.Change) {
	if m.drill != "" && c.Asked.GetKind() == pb.AppChange_RESTART && !c.KeepsImages {
		m.startedInDrill.Set(c.ID, true)
		m.journal.Keep(snapshots.DrillKey+c.ID, wrapperspb.Bool(true))
	}
}

func heldText(id string) string {
	return "this cluster is a drill, in which it starts only after `troupe app restart " + id + "`"
}

// heldTrouble replaces all problems of a held app.
func heldTrouble(a *app) *trouble.Trouble {
	id := a.id()
	return &trouble.Trouble{
		Kind: "app_held", Severity: trouble.Severity_NOTICE, Step: reason.Do(reason.Restart, id),
		Text: "app " + id + " is waiting: " + heldText(id),
	}
}
