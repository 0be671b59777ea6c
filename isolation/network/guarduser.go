package network

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/network/internal/firewall"
	"github.com/troupe-project/troupe/messages/hosttask"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/termination"
)

// A restricted task (package hosttask) uses the host's network, where its peers and its submitter's programs reach it at any port.
// The Guard gives its user the filter of a confined container.

// addUser writes the filter of a new restricted task.
func (g *Guard) addUser(ctx context.Context, launch *container.Launch) error {
	err := errors.New("its agent has no packet filters")
	if g != nil {
		err = g.Add(ctx, GuardedContainer{Order: launch.Order, uid: launch.Spec.UID})
	}
	if err != nil {
		return termination.WithCause(termination.UnsuitableHost, fmt.Errorf("%s%w", hosttask.Unsuitable, err))
	}
	return nil
}

// recoverUser is like Recover, if the container is that of a restricted task.
func (g *Guard) recoverUser(order *local.LaunchContainer) {
	if !hosttask.IsRestricted(order.GetLabels()) {
		return
	}
	if account, _ := host.LookUp(order.GetUser()); account != nil { // Otherwise, the filter stays as it is.
		g.Recover(GuardedContainer{Order: order, uid: account.UID})
	}
}

// userPolicy returns the same filter for all tasks of a user, because each one applies to all of them. The caller must hold g.mu.
func (g *Guard) userPolicy(uid uint32) firewall.Policy {
	all := &guarded{isConfined: true}
	for _, c := range g.containers {
		if c.uid == uid {
			all.groups = append(all.groups, c.groups...)
		}
	}
	slices.Sort(all.groups)
	all.groups = slices.Compact(all.groups)
	policy := g.policyOf(all)
	for _, open := range policy.OpenPorts {
		if slices.Contains(g.host.broadcasts, open.Addr()) { // Only the ports of this host have such addresses.
			policy.OpenPorts = append(policy.OpenPorts, netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), open.Port()))
		}
	}
	return policy
}

// updateUser writes the filter of a restricted task if it has changed or disappeared. It removes that of a removed task.
func (g *Guard) updateUser(c *guarded) error {
	c.writing.Lock()
	defer c.writing.Unlock()
	id := c.Order.GetContainerId()
	policy, waits := firewall.Policy{}, false
	g.mu.Lock()
	if g.containers[container.Key(id)] == c {
		policy, waits = g.userPolicy(c.uid), c.isUnread && g.lacksTable(c)
	}
	g.mu.Unlock()
	if (waits || !c.isUnread && reflect.DeepEqual(policy, c.written)) && firewall.HasUserPolicy(containerName(id)) {
		return nil
	}
	if err := policy.WriteForUser(containerName(id), c.uid); err != nil {
		return fmt.Errorf("write the packet filter of the user %s, which needs nftables: %w", c.Order.GetUser(), err)
	}
	c.written, c.isUnread = policy, false
	return nil
}
