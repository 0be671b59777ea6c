package ingress

import (
	"github.com/troupe-project/troupe/actors/framework/journal"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

const keyStopMessage = KeyPrefix + "message"

// StopMessage returns the text that visitors get while an app has no ready instance; empty for the usual one.
func (g *Ingress) StopMessage(id string) string { return g.stopMessages.Get(id) }

// HasStop reports whether an app was stopped on purpose, and has had no ready instance since.
func (g *Ingress) HasStop(id string) bool { return g.stopMessages.Has(id) }

// IsStopped reports whether an app was stopped on purpose, and hasn't been started since. Requests don't wake such an app.
func (g *Ingress) IsStopped(def *pb.App) bool {
	return def.GetInstances() == 0 && g.HasStop(def.GetId())
}

// KeepStop stores that an app is stopped. The message can be empty.
func (g *Ingress) KeepStop(out *journal.Journal, id, message string) {
	g.stopMessages.Set(id, message)
	out.Keep(keyStopMessage+id, &pb.Route{AppId: id, StopMessage: message})
}

// ForgetStop undoes KeepStop.
func (g *Ingress) ForgetStop(out *journal.Journal, id string) {
	g.stopMessages.Delete(id)
	out.Forget(keyStopMessage + id)
}
