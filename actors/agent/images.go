package agent

import (
	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/wire"
)

// The collector is the adapter that removes unused images. The agent passes its messages to the master and back; see wire/images.proto.

// images is the agent's state of that exchange.
type images struct {
	// collector is zero if the agent has no images.
	collector actors.PID
	// provided means that the last master responds to FindNeededImages.
	provided bool
}

// forwardFromCollector drops the message without a master. The collector then uses the last response.
func (a *Agent) forwardFromCollector(ctx actors.Context, msg actors.Message) {
	if a.phase == registered && a.images.provided {
		ctx.Send(a.registration.master, msg)
	}
}

func (a *Agent) forwardToCollector(ctx actors.Context, msg actors.Message) {
	if a.fromMaster(ctx, msg) && !a.images.collector.IsZero() {
		ctx.Send(a.images.collector, msg)
	}
}

// receiveImages reports whether a message is about images, and handles it.
func (a *Agent) receiveImages(ctx actors.Context, msg actors.Message) bool {
	switch msg.(type) {
	case *wire.FindNeededImages, *wire.ImagesPruned:
		a.forwardFromCollector(ctx, msg)
	case *wire.NeededImages, *wire.PruneImages:
		a.forwardToCollector(ctx, msg)
	default:
		return false
	}
	return true
}
