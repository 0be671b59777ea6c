package master

import (
	"slices"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/wire"
)

// Agents decide which of their pulled images they remove. The master tells them which ones frameworks need, and passes on the
// requests of `troupe image prune`; see wire/images.proto.

// findNeededImages responds to an agent with the images in the frameworks' references.
func (m *Master) findNeededImages(ctx actors.Context) {
	if a := m.agentsByAddress.Get(withoutIncarnation(ctx.Sender())); a == nil || a.pid != ctx.Sender() {
		return
	}
	var needed []string
	for f := range m.frameworks.Values() {
		needed = append(needed, f.neededImages()...)
	}
	slices.Sort(needed)
	ctx.Reply(&wire.NeededImages{Images: slices.Compact(needed)})
}

// neededImages returns the images with which a framework may launch tasks without a new deployment. Unless its references are
// complete, these include the images of its completed tasks, which it may launch again.
func (f *framework) neededImages() (needed []string) {
	for definitions := range f.references.groups.Values() {
		for _, definition := range definitions {
			if definition.Kind != images.Revision { // A revision only keeps its images on the masters.
				needed = append(append(needed, definition.Images...), definition.CachedImages...)
			}
		}
	}
	if f.references.state != references.State_COMPLETE {
		for task := range f.completed.all() {
			for _, image := range images.AllIn(task.GetContainer()) {
				needed = append(needed, image)
			}
		}
	}
	return needed
}

// pruneImages passes a request of the gateway to its agent.
func (m *Master) pruneImages(ctx actors.Context, msg *wire.PruneImages) {
	switch a := m.agents.Get(msg.GetAgentId()); {
	case a == nil || !a.connected:
		ctx.Reply(&wire.ImagesPruned{Error: "its agent is disconnected"})
	case !a.collectsImages:
		ctx.Reply(&wire.ImagesPruned{})
	default:
		a.pruners = append(a.pruners, ctx.Sender())
		ctx.Send(a.pid, msg)
	}
}

// imagesPruned passes the response of an agent to the gateway.
func (m *Master) imagesPruned(ctx actors.Context, msg *wire.ImagesPruned) {
	if a := m.agentAt(ctx, msg.GetAgentId()); a != nil && len(a.pruners) > 0 {
		ctx.Send(a.pruners[0], &wire.ImagesPruned{Removed: msg.GetRemoved(), Error: shortened(msg.GetError(), longestText)})
		a.pruners = a.pruners[1:]
	}
}

// abandonPrunes ends the requests whose messages may have been lost with a connection.
func (a *agent) abandonPrunes(ctx actors.Context) {
	for _, pruner := range a.pruners {
		ctx.Send(pruner, &wire.ImagesPruned{Error: "its agent has lost the connection"})
	}
	a.pruners = nil
}
