package agent

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/wire"
)

// The agent passes its part of the table of the network "troupe" from the master to its router. It is itself the source of its
// members: it assigns their addresses, which are checkpointed with their executors.

// network is the agent's state of the network "troupe".
type network struct {
	// router is zero if the agent has none.
	router actors.PID
	report *routing.RouterReport
	// provided means that the last master provides the network.
	provided bool
	// block is empty until a master has sent the table.
	block   string
	changes changeSequence
	// hostsDigest is that of the last change that the router has received.
	hostsDigest uint64
	// confirmations contains the numbers of changes by the correlation of their ApplyTable, oldest first.
	confirmations ordered.Map[uint64, uint64]
	correlation   uint64

	// Invariant: members contains executors that have not terminated, by container ID, with different addresses.
	members ordered.Map[string, *member]
	// next is the index of the next address to try.
	next           int
	lastWithdrawal uint64
}

// member is an executor on the network.
type member struct {
	entry *routing.Member // replaced, never modified
	// withdrawal is the number of the withdrawal for which kills wait; 0: none.
	withdrawal uint64
	kills      ordered.Map[string, *mesos.KillPolicy] // by task ID
}

// receiveNetwork handles the messages of the network, and reports whether msg is one of them.
func (a *Agent) receiveNetwork(ctx actors.Context, msg actors.Message) bool {
	switch msg := msg.(type) {
	case *local.RouterChanged:
		a.routerChanged(ctx, msg)
	case *wire.ChangeTable:
		a.changeTable(ctx, msg)
	case *local.TableApplied:
		a.tableApplied(ctx, msg)
	case *wire.WithdrawalConfirmed:
		if a.fromMaster(ctx, msg) {
			a.finishWithdrawals(ctx, msg.Withdrawal)
		}
	case *local.WithdrawalDue:
		a.finishWithdrawals(ctx, msg.Withdrawal)
	case *wire.ProbePort:
		if a.fromMaster(ctx, msg) && !a.network.router.IsZero() {
			ctx.Send(a.network.router, msg)
		}
	case *wire.PortProbed:
		if !a.isMaster(ctx.Sender()) {
			a.tellNetwork(ctx, msg)
		}
	default:
		return false
	}
	return true
}

// sharesNetwork reports whether the master accepts messages about the network.
func (a *Agent) sharesNetwork() bool {
	return a.phase == registered && a.network.provided && !a.network.router.IsZero()
}

func (a *Agent) tellNetwork(ctx actors.Context, msg actors.Message) {
	if a.sharesNetwork() {
		ctx.Send(a.registration.master, msg)
	}
}

// requestTable sends the master all that the agent knows, and ignores changes until the table arrives.
func (a *Agent) requestTable(ctx actors.Context) {
	n := &a.network
	n.changes, n.confirmations = changeSequence{}, ordered.Map[uint64, uint64]{}
	if a.sharesNetwork() {
		a.tellNetwork(ctx, &wire.UpdateMembers{AgentId: a.id(), All: true, Members: n.entries()})
		a.tellNetwork(ctx, &wire.UpdateRouter{
			AgentId: a.id(), Report: n.report, NeedsTable: true, HostsDigest: n.hostsDigest, Partial: true,
		})
	}
}

func (n *network) entries() (entries []*routing.Member) {
	for _, m := range n.members.All() {
		entries = append(entries, m.entry)
	}
	return entries
}

func (a *Agent) routerChanged(ctx actors.Context, msg *local.RouterChanged) {
	first := a.network.report == nil
	a.network.report = msg.Report
	if first || msg.NeedsTable {
		a.restoreRouter(ctx)
	}
	if msg.NeedsTable {
		a.network.hostsDigest = 0
		a.requestTable(ctx)
		return
	}
	a.tellNetwork(ctx, &wire.UpdateRouter{AgentId: a.id(), Report: msg.Report, Partial: true})
}

// restoreRouter sends all members to a router that is in use, without waiting for a master.
func (a *Agent) restoreRouter(ctx actors.Context) {
	n := &a.network
	if a.phase != recovering && a.id() != "" && (n.members.Len() > 0 || n.report.GetMtu() > 0) {
		ctx.Send(n.router, &local.ApplyTable{AgentId: a.id(), Change: &routing.Change{AllMembersOf: []string{a.id()}, Members: n.entries()}})
	}
}

// changeTable passes a change to the router.
func (a *Agent) changeTable(ctx actors.Context, msg *wire.ChangeTable) {
	n := &a.network
	if !a.fromMaster(ctx, msg) || !a.sharesNetwork() || msg.Change == nil {
		return
	}
	accepted, missed := n.changes.accept(msg.Number, msg.First)
	if missed {
		ctx.Log().Warn().Uint64("number", msg.Number).Uint64("last", n.changes.number).Msg("missed a change of the network's table")
		a.requestTable(ctx)
	}
	if !accepted {
		return
	}
	n.hostsDigest = msg.HostsDigest
	isOwn := func(host *routing.Host) bool { return host.AgentId == a.id() }
	own := slices.IndexFunc(msg.Change.Hosts, isOwn)
	if own >= 0 {
		a.setBlock(ctx, msg.Change.Hosts[own].Block)
	}
	apply := &local.ApplyTable{AgentId: a.id(), Change: a.withoutOwnMembers(msg.Change)}
	if own >= 0 || len(msg.Change.AllMembersIn) > 0 { // The set can have the own block.
		apply.Change.AllMembersOf, apply.Change.Members = append(apply.Change.AllMembersOf, a.id()), append(apply.Change.Members, n.entries()...)
	}
	if own >= 0 { // The master may not have accepted the members without the block.
		a.tellNetwork(ctx, &wire.UpdateMembers{AgentId: a.id(), All: true, Members: n.entries()})
	}
	if msg.Confirm {
		n.correlation++
		apply.Correlation = n.correlation
		if oldest, _, _ := n.confirmations.Oldest(); n.confirmations.Len() == maxConfirmations {
			n.confirmations.Delete(oldest)
		}
		n.confirmations.Set(n.correlation, msg.Number)
	}
	ctx.Send(n.router, apply)
}

// maxConfirmations limits the state for a router that doesn't respond. A later confirmation includes the earlier ones.
const maxConfirmations = 1000

// withoutOwnMembers returns a copy without the master's knowledge of this agent's members, which can be outdated.
func (a *Agent) withoutOwnMembers(change *routing.Change) *routing.Change {
	return &routing.Change{
		Range: change.Range, AllHosts: change.AllHosts, Hosts: change.Hosts, RemovedHosts: change.RemovedHosts,
		AllMembersIn:   change.AllMembersIn,
		AllMembersOf:   slices.DeleteFunc(slices.Clone(change.AllMembersOf), func(id string) bool { return id == a.id() }),
		Members:        slices.DeleteFunc(slices.Clone(change.Members), func(m *routing.Member) bool { return m.AgentId == a.id() }),
		RemovedMembers: slices.DeleteFunc(slices.Clone(change.RemovedMembers), func(address string) bool { return routing.HoldsMember(a.network.block, address) }),
		AllServices:    change.AllServices, Services: change.Services, RemovedServices: change.RemovedServices,
		Endpoints: change.Endpoints, RemovedEndpoints: change.RemovedEndpoints, HasServices: change.HasServices,
	}
}

func (a *Agent) tableApplied(ctx actors.Context, msg *local.TableApplied) {
	var number uint64
	for correlation, applied := range a.network.confirmations.All() {
		if correlation <= msg.Correlation {
			number = applied
			a.network.confirmations.Delete(correlation)
		}
	}
	if number != 0 {
		a.tellNetwork(ctx, &wire.TableConfirmed{AgentId: a.id(), Number: number})
	}
}

// setBlock kills the tasks whose addresses are in another block, which may belong to another agent by now.
func (a *Agent) setBlock(ctx actors.Context, block string) {
	n := &a.network
	if prefix, err := netip.ParsePrefix(block); err != nil || !prefix.Addr().Is4() {
		return
	}
	n.block = block
	for id, m := range n.members.All() {
		if routing.HoldsMember(block, m.entry.Address) {
			continue
		}
		ctx.Log().Warn().Str("address", m.entry.Address).Str("block", block).Msg("killing a task whose address is not in this agent's block any more")
		n.members.Delete(id)
		for _, t := range a.running[id].tasks.All() {
			a.kill(ctx, t, nil)
		}
	}
}

// assignAddress puts an address into the containers of an assignment whose new executor joins the network. It returns
// the reason if there is none.
func (a *Agent) assignAddress(as *assignment) *outcome {
	n, joined := &a.network, routing.Joined(as.executor.GetContainer())
	if joined == nil || n.router.IsZero() || !n.provided || n.report.GetCni() {
		return nil
	}
	if len(joined.Groups) == 0 { // The framework means a CNI network, which other hosts may have.
		if n.block == "" {
			return nil
		}
		return &outcome{mesos.TaskState_TASK_FAILED, mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED,
			"The task can't join the network " + routing.Name + ", because its NetworkInfo has no groups"}
	}
	// The framework's knowledge of the network is outdated, like an offer can be. The task has not failed.
	refusal := func(format string, args ...any) *outcome {
		return &outcome{droppedState(as.framework), mesos.TaskStatus_REASON_INVALID_OFFERS,
			"The task can't join the network " + routing.Name + ": " + fmt.Sprintf(format, args...)}
	}
	switch {
	case n.report.GetUnavailable() != "":
		return refusal("the agent can't run a router: %s", n.report.Unavailable)
	case n.block == "":
		return refusal("the agent has no block of addresses")
	}
	address := n.freeAddress()
	if address == "" {
		return refusal("all %d addresses of the agent are in use", routing.MaxMembers)
	}
	addresses := []*mesos.NetworkInfo_IPAddress{{Protocol: mesos.NetworkInfo_IPv4.Enum(), IpAddress: &address}}
	as.executor = proto.CloneOf(as.executor)
	routing.Joined(as.executor.Container).IpAddresses = addresses
	if as.commandTask {
		as.tasks[0] = proto.CloneOf(as.tasks[0])
		routing.Joined(as.tasks[0].Container).IpAddresses = addresses
	}
	return nil
}

// freeAddress returns the next free address in rotation, so that an address is reused as late as possible.
func (n *network) freeAddress() string {
	taken := map[string]bool{}
	for _, m := range n.members.All() {
		taken[m.entry.Address] = true
	}
	block := netip.MustParsePrefix(n.block)
	for range routing.MaxMembers {
		address := routing.MemberAddress(block, n.next%routing.MaxMembers).String()
		if n.next = n.next%routing.MaxMembers + 1; !taken[address] {
			return address
		}
	}
	return ""
}

// asLaunched returns an executor's description without the assigned address, because the master compares it with those
// of later tasks.
func (a *Agent) asLaunched(e *executor) *mesos.ExecutorInfo {
	if !a.network.members.Has(e.containerID()) {
		return e.shown
	}
	info := proto.CloneOf(e.shown)
	routing.Joined(info.Container).IpAddresses = nil
	return info
}

// addMember adds a new or recovered executor, if it has an address.
func (a *Agent) addMember(ctx actors.Context, e *executor) {
	n, entry := &a.network, routing.MemberOf(e.info.GetContainer(), a.id(), e.id())
	if entry == nil || n.router.IsZero() || n.report.GetCni() || a.phase != recovering && !n.provided {
		return
	}
	entry.Names = a.memberNames(e, entry)
	if group := secrets.GroupOf(e.info.GetLabels()); group != "/" && entry.Service == "" && entry.Home() != group {
		entry.DefinitionGroup = group
	}
	for _, mount := range volumes.Mounts(e.info.GetContainer()) {
		if v := a.volumes.byID.Get(mount.ID); v != nil && mount.SingleWriter {
			entry.Volumes = append(entry.Volumes, &routing.WrittenVolume{Name: v.label.Name, Decision: mount.Decision})
		}
	}
	n.members.Set(e.containerID(), &member{entry: entry})
	if a.phase != recovering {
		a.changeMembers(ctx, &wire.UpdateMembers{Members: []*routing.Member{entry}})
		return
	}
	entry.Withdrawn = e.isEnding()
	if address, _ := netip.ParseAddr(entry.Address); address.Is4() {
		n.next = max(n.next, int(address.As4()[3])-1)
	}
}

func (a *Agent) memberNames(e *executor, entry *routing.Member) []string {
	if entry.Service != "" {
		return routing.MemberNames(a.hostname(e))
	}
	return routing.MemberNames(a.hostname(e), e.info.GetDiscovery().GetName())
}

// renameMembers applies a change of the host names that volumes have kept. The recovery of a container can store one.
func (a *Agent) renameMembers(ctx actors.Context) {
	for id, m := range a.network.members.All() {
		if names := a.memberNames(a.running[id], m.entry); !slices.Equal(names, m.entry.Names) {
			m.entry = proto.CloneOf(m.entry)
			if m.entry.Names = names; a.phase != recovering {
				a.changeMembers(ctx, &wire.UpdateMembers{Members: []*routing.Member{m.entry}})
			}
		}
	}
}

// hostname returns the host name of an executor with its own network.
func (a *Agent) hostname(e *executor) string {
	container := e.info.GetContainer()
	name := cmp.Or(container.GetHostname(), namedvolume.Hostname(container, a.volumes.keptHostname), e.containerID())
	for _, parameter := range container.GetDocker().GetParameters() {
		if parameter.GetKey() == "hostname" {
			name = parameter.GetValue()
		}
	}
	return name
}

// removeMember frees the address of a terminated executor.
func (a *Agent) removeMember(ctx actors.Context, e *executor) {
	if m := a.network.members.Get(e.containerID()); m != nil {
		a.network.members.Delete(e.containerID())
		a.changeMembers(ctx, &wire.UpdateMembers{Removed: []string{m.entry.Address}})
	}
}

// changeMembers sends a change to the router and the master.
func (a *Agent) changeMembers(ctx actors.Context, msg *wire.UpdateMembers) {
	msg.AgentId = a.id()
	ctx.Send(a.network.router, &local.ApplyTable{AgentId: a.id(), Change: &routing.Change{Members: msg.Members, RemovedMembers: msg.Removed}})
	a.tellNetwork(ctx, msg)
}
