package engine

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/router"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/coordination"
	"github.com/troupe-project/troupe/actors/simulation/machine"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
)

const kernelKind actors.Kind = "kernel"

// routerHost is the router of an agent's machine. It starts and ends with the agent's node, and then continues with its
// saved table.
type routerHost struct {
	actor *router.Router
	// saved is the table of the previous life, and routes contains the targets of the virtual addresses in the kernel.
	saved  *routing.Change
	routes map[string][]string
}

// addRouter adds the kinds of a router to those of an agent's node.
func (c *Cluster) addRouter(h *AgentHost, kinds map[actors.Kind]actors.Spec) {
	h.router = &routerHost{routes: map[string][]string{}}
	kinds[router.Kind] = actors.SpecOf(actors.EndProcess, func(config *local.RouterConfig) *router.Router {
		if former := h.router.actor; former != nil && former.Table().Range != "" {
			h.router.saved = former.Table().Snapshot()
		}
		h.router.actor = router.New(config)
		return h.router.actor
	})
	kinds[kernelKind] = actors.Spec{OnPanic: actors.EndProcess, New: func(actors.Message) actors.Actor { return kernel{c, h} }}
}

func spawnRouter(n *simulation.Node) {
	n.Spawn("router", router.Kind, &local.RouterConfig{AgentPid: n.PID(AgentName).Text(), KernelPid: n.PID("kernel").Text()})
	n.Spawn("kernel", kernelKind, nil)
}

// kernel applies the changes of a router. Its probes are answered by hosts whose node is running.
type kernel struct {
	cluster *Cluster
	host    *AgentHost
}

// Receive implements actors.Actor.
func (k kernel) Receive(ctx actors.Context, msg actors.Message) {
	own := k.host.router
	switch msg := msg.(type) {
	case *local.Started:
		report := k.host.report()
		if own.saved != nil {
			report.Mtu = 1280
			ctx.Send(k.host.PID("router"), &local.ApplyTable{AgentId: k.host.Machine.AgentID(), Change: own.saved})
		}
		ctx.Send(k.host.PID("router"), &local.RouterChanged{Report: report})
	case *local.ChangeKernel:
		if msg.All {
			clear(own.routes)
		}
		for _, service := range msg.Services {
			if own.routes[service.Address] = service.Targets; service.Removed {
				delete(own.routes, service.Address)
			}
		}
		if msg.Correlation != 0 {
			ctx.Reply(&local.TableApplied{Correlation: msg.Correlation})
		}
	case *local.ProbeHosts:
		for _, other := range k.cluster.Agents {
			if address := other.routerAddress(); other.Running() && slices.Contains(slices.Concat(msg.Addresses, msg.Small), address) {
				ctx.Reply(&local.ProbeAnswered{Address: address, Large: slices.Contains(msg.Addresses, address)})
			}
		}
	}
}

func (h *AgentHost) report() *routing.RouterReport {
	key := sha256.Sum256([]byte(h.Hostname))
	ip, _, _ := net.SplitHostPort(h.Address())
	return &routing.RouterReport{Endpoint: net.JoinHostPort(ip, strconv.Itoa(routing.Port)), PublicKey: key[:]}
}

// routerAddress returns the address of the host's router; empty if it has none.
func (h *AgentHost) routerAddress() string {
	if h.router.actor == nil {
		return ""
	}
	_, block, err := net.ParseCIDR(h.router.actor.Table().Hosts[h.Machine.AgentID()].GetBlock())
	if err != nil {
		return ""
	}
	block.IP[len(block.IP)-1] = 1
	return block.IP.String()
}

// networkChecker checks the guarantees of the network "troupe":
//
//   - No two containers have the same address at the same time.
//   - Without faults, no router has a route to an instance when it is killed.
//   - After faults, all routers have the same table, with a route to each running instance and to no other.
type networkChecker struct {
	cluster *Cluster
	err     error
	// converged is the last time at which the third guarantee held, and difference the last reason why it didn't.
	converged  time.Time
	difference string
	// removed contains the agents whose blocks are free again. No router reaches the containers that still run there.
	removed map[string]bool
}

func (n *networkChecker) fail(format string, args ...any) {
	if n.err == nil {
		n.err = &checks.Violation{Checker: "network", Time: n.cluster.World.Now(), What: fmt.Sprintf(format, args...)}
	}
}

// Err implements simulation.Checker.
func (n *networkChecker) Err() error { return n.err }

// Finish implements simulation.Checker. Tasks that fail repeatedly change the table until the end, so it is sufficient
// that the routers agreed a moment ago.
func (n *networkChecker) Finish(now time.Time) error {
	if now.Sub(n.converged) > time.Minute {
		n.fail("the tables have not converged: %s", cmp.Or(n.difference, "they are compared after the storm, so set Options.Calm"))
	}
	return n.err
}

// Record implements actors.Recorder.
func (n *networkChecker) Record(life actors.Life) actors.Tape {
	switch life.Kind {
	case machine.Containers:
		return containerTape{checker: n, address: life.Self.Address}
	case coordination.RegistrarKind:
		return blockTape{checker: n}
	}
	return actors.Silence{}
}

// blockTape watches which agents leave the network.
type blockTape struct {
	actors.Silence
	checker *networkChecker
}

// Received implements actors.Tape.
func (t blockTape) Received(_ actors.PID, _ actors.Timer, _ time.Time, msg actors.Message) {
	operation, _ := msg.(*local.ApplyRegistryOperation)
	for _, id := range operation.GetAllocateNetwork().GetRemovedHosts() {
		t.checker.removed[id] = true
	}
}

// containerTape watches the containers of one machine.
type containerTape struct {
	actors.Silence
	checker *networkChecker
	address string
}

// Received implements actors.Tape.
func (t containerTape) Received(_ actors.PID, _ actors.Timer, _ time.Time, msg actors.Message) {
	n := t.checker
	switch msg := msg.(type) {
	case *local.LaunchContainer:
		launched := routing.MemberOf(msg.GetContainer(), "", "")
		if other := n.members()[launched.GetAddress()]; other != nil && !n.removed[other.AgentId] {
			n.fail("%s gets the address %s, which %s has", launched.Instance, other.Address, other.Instance)
		}
	case *local.KillContainer:
		root := msg.GetContainerId()
		for root.GetParent() != nil {
			root = root.GetParent()
		}
		for _, h := range n.cluster.Agents {
			if h.Address() == t.address && n.cluster.Options.Faults == 0 {
				n.checkWithdrawn(h.Machine.Members()[root.GetValue()])
			}
		}
	}
}

func (n *networkChecker) checkWithdrawn(killed *routing.Member) {
	for _, h := range n.cluster.Agents {
		if killed != nil && h.targets()[killed.Address] {
			n.fail("%s is killed while %s still routes to it", killed.Instance, h.Hostname)
		}
	}
}

// targets returns the addresses to which the host's kernel has routes.
func (h *AgentHost) targets() map[string]bool {
	all := map[string]bool{}
	for _, targets := range h.router.routes { // any order: the result is a set
		for _, address := range targets {
			all[address] = true
		}
	}
	return all
}

// members returns the containers that exist on all machines, by address.
func (n *networkChecker) members() map[string]*routing.Member {
	all := map[string]*routing.Member{}
	for _, h := range n.cluster.Agents {
		for _, member := range h.Machine.Members() { // any order: addresses are unique
			all[member.Address] = member
		}
	}
	return all
}

// watch compares the tables every few seconds after the last fault.
func (n *networkChecker) watch() {
	if n.cluster.Storm.Over {
		if difference := n.compare(); difference == "" {
			n.converged = n.cluster.World.Now()
		} else {
			n.difference = difference
		}
	}
	n.cluster.World.After(5*time.Second, n.watch)
}

// compare returns the first difference between the routers, or between them and the containers.
func (n *networkChecker) compare() string {
	members, present := n.members(), map[string]bool{}
	hosts := slices.DeleteFunc(slices.Clone(n.cluster.Agents), func(h *AgentHost) bool { return !h.Running() })
	for _, h := range hosts {
		present[h.Machine.AgentID()] = true
	}
	var first *routing.Change
	for _, h := range hosts {
		table := h.router.actor.Table().Snapshot()
		// Only routers that knew the members of a lost agent keep them.
		table.Members = slices.DeleteFunc(table.Members, func(m *routing.Member) bool { return !present[m.AgentId] })
		if first == nil {
			first = table
		}
		if !proto.Equal(first, table) {
			return fmt.Sprintf("%s has %v, but %s has %v", hosts[0].Hostname, first, h.Hostname, table)
		}
		if len(table.Members) != len(members) {
			return fmt.Sprintf("%s has %d members for %d containers: %v", h.Hostname, len(table.Members), len(members), table.Members)
		}
		targets := h.targets()
		for _, address := range slices.Sorted(maps.Keys(members)) {
			if member := members[address]; member.Service != "" && !targets[address] {
				return fmt.Sprintf("%s has no route to %s at %s", h.Hostname, member.Instance, address)
			}
			delete(targets, address)
		}
		if len(targets) > 0 {
			return fmt.Sprintf("%s has routes to stopped instances at %v", h.Hostname, slices.Sorted(maps.Keys(targets)))
		}
	}
	return ""
}
