package marathon

import (
	"slices"
	"strings"

	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/termination"
)

// An app can use the network namespace of another one, its owner. The agent kills such a sharer when the owner's instance ends.
// That is not a failure of the sharer, which starts again as soon as the owner runs.

// networkOwner returns the app whose network a definition uses; nil if there is none.
func (m *Marathon) networkOwner(definition *pb.App) *app {
	for _, network := range definition.GetNetworks() {
		if id, isShared := strings.CutPrefix(network.GetName(), routing.SharedPrefix); isShared && id != definition.GetId() && m.apps.Get(id).definition() != nil {
			return m.apps.Get(id)
		}
	}
	return nil
}

// hasNetwork reports whether others can join the network of an app.
func (a *app) hasNetwork() bool {
	return slices.ContainsFunc(a.instances, func(i *instance) bool { return i.runs() && !i.record.GetKilling() })
}

// awaitNetwork reports whether the launches of a definition must wait for its owner. The app is balanced again when that changes.
func (m *Marathon) awaitNetwork(a *app, def *pb.App) bool {
	owner := m.networkOwner(def)
	if owner == nil {
		return false
	}
	m.notifySharers(owner)
	if !slices.Contains(owner.sharers, a.id()) {
		owner.sharers = append(owner.sharers, a.id())
	}
	owner.hadNetwork = owner.hasNetwork()
	return !owner.hadNetwork
}

// notifySharers balances the sharers of an app if it has started, has stopped or was deleted.
func (m *Marathon) notifySharers(owner *app) {
	if len(owner.sharers) == 0 || owner.hadNetwork == owner.hasNetwork() && owner.definition() != nil {
		return
	}
	for _, id := range owner.sharers {
		if m.apps.Get(id) != nil {
			m.markDirty(id)
		}
	}
	owner.sharers = nil
}

// lostNetwork reports whether an instance has ended, or couldn't start, because that of its owner has ended.
func (m *Marathon) lostNetwork(i *instance, status *mesos.TaskStatus) bool {
	owner := m.networkOwner(i.app.at(i.made.version))
	return owner != nil && (termination.Of(status).GetCause() == termination.NetworkOwnerEnded || i.started == 0 && !owner.hasNetwork())
}
