package ingress

import (
	"github.com/troupe-project/troupe/actors/framework/journal"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

const keyStopMessage = KeyPrefix + "message"

// StopMessage returns the text that visitors get while an app has no ready instance; empty for the usual one.
func (g *Ingress) StopMessage(id string) string { return g.stopMessages.Get(id) }

// SetStopMessage stores the result of StopMessage.
func (g *Ingress) SetStopMessage(out *journal.Journal, id, text string) {
	switch {
	case text == g.StopMessage(id):
		return
	case text == "":
		g.stopMessages.Delete(id)
		out.Forget(keyStopMessage + id)
	default:
		g.stopMessages.Set(id, text)
		out.Keep(keyStopMessage+id, &pb.Route{AppId: id, StopMessage: text})
	}
	g.Reroute(id, nil)
}
