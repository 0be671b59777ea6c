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
	"github.com/troupe-project/troupe/actors/master"
	"github.com/troupe-project/troupe/actors/router"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/coordination"
	"github.com/troupe-project/troupe/actors/simulation/machine"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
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
		if msg.Tunnel != nil {
			k.cluster.routers[k.host.routerAddress()] = k.host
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
		for _, address := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(msg.Addresses, msg.Small)))) {
			if other := k.cluster.routers[address]; other != nil && other.Running() && other.routerAddress() == address {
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
	_, block, err := net.ParseCIDR(h.router.actor.Table().Hosts.Get(h.Machine.AgentID()).GetBlock())
	if err != nil {
		return ""
	}
	block.IP[len(block.IP)-1] = 1
	return block.IP.String()
}

// networkChecker checks the guarantees of the network "troupe":
//
//   - No two containers have the same address at the same time.
//   - Without faults, no container has a route to an instance when it is killed.
//   - After faults, all routers have the same hosts, and all that concerns their containers, with a route to each running instance of it.
//     They have nothing outdated.
type networkChecker struct {
	cluster *Cluster
	err     error
	// converged is the last time at which the third guarantee held, and difference the last reason why it didn't.
	converged  time.Time
	difference string
	// removed contains the agents whose blocks are free again. No router reaches the containers that still run there.
	removed map[string]bool
	// published contains the services and endpoints that masters have received.
	published routing.Table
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
	case master.Kind:
		return serviceTape{checker: n}
	}
	return actors.Silence{}
}

// serviceTape watches what Marathon publishes.
type serviceTape struct {
	actors.Silence
	checker *networkChecker
}

// Received implements actors.Tape.
func (t serviceTape) Received(_ actors.PID, _ actors.Timer, _ time.Time, msg actors.Message) {
	if request, ok := msg.(*wire.JoinNetwork); ok {
		t.checker.published.Apply(request.Services)
	}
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
		if killed != nil && h.isRelated(killed.Groups) && h.targets()[killed.Address] {
			n.fail("%s is killed while %s still routes to it", killed.Instance, h.Hostname)
		}
	}
}

// isRelated reports whether a container of the host can exchange packets with one in these groups.
func (h *AgentHost) isRelated(groups []string) bool {
	for _, own := range h.Machine.Members() { // any order: one is sufficient
		if routing.Reaches(own.Groups, groups) || routing.Reaches(groups, own.Groups) {
			return true
		}
	}
	return false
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
	for _, h := range hosts {
		own, first := h.router.actor.Table(), hosts[0].router.actor.Table()
		if own.Range != first.Range || !proto.Equal(&routing.Change{Hosts: own.Hosts}, &routing.Change{Hosts: first.Hosts}) {
			return fmt.Sprintf("%s has the hosts %v, but %s has %v", hosts[0].Hostname, first.Hosts, h.Hostname, own.Hosts)
		}
		if difference := cmp.Or(n.compareServices(h), h.compareMembers(members, present)); difference != "" {
			return h.Hostname + " " + difference
		}
	}
	return ""
}

// compareServices returns a difference between a router and Marathon.
func (n *networkChecker) compareServices(h *AgentHost) string {
	table, want := h.router.actor.Table(), n.published.Snapshot()
	want.Services = slices.DeleteFunc(want.Services, func(s *routing.Service) bool {
		return table.Services[s.Id] == nil && !h.isRelated(s.Groups)
	})
	want.Endpoints = slices.DeleteFunc(want.Endpoints, func(e *routing.Endpoint) bool { return table.Services[e.Service] == nil })
	got := table.Snapshot()
	got = &routing.Change{Services: got.Services, Endpoints: got.Endpoints}
	if !proto.Equal(got, &routing.Change{Services: want.Services, Endpoints: want.Endpoints}) {
		return fmt.Sprintf("has %v and %v instead of %v and %v", got.Services, got.Endpoints, want.Services, want.Endpoints)
	}
	if len(n.published.Services) > 0 && !table.HasServices {
		return "doesn't know that the cluster has services"
	}
	return ""
}

// compareMembers returns a difference between a router and all containers. present contains the IDs of the running agents.
func (h *AgentHost) compareMembers(containers map[string]*routing.Member, present map[string]bool) string {
	table, targets := h.router.actor.Table(), h.targets()
	for _, member := range table.Snapshot().Members {
		// Routers that knew the members of a lost agent keep them.
		container := containers[member.Address]
		if present[member.AgentId] && (container == nil || !slices.Equal(container.Groups, member.Groups)) {
			return fmt.Sprintf("has the member %v for the container %v", member, container)
		}
	}
	for _, address := range slices.Sorted(maps.Keys(containers)) {
		switch container := containers[address]; {
		case !h.isRelated(container.Groups):
		case table.Members[address] == nil:
			return fmt.Sprintf("lacks the member %s at %s", container.Instance, address)
		case container.Service != "" && !targets[address]:
			return fmt.Sprintf("has no route to %s at %s", container.Instance, address)
		}
		delete(targets, address)
	}
	if len(targets) > 0 {
		return fmt.Sprintf("has routes to stopped instances at %v", slices.Sorted(maps.Keys(targets)))
	}
	return ""
}
