package hosts

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/hostnames"
	"github.com/troupe-project/troupe/messages/local"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

// host is a host with an agent, a master or both.
type host struct {
	// record is the host's identity. It is nil if the host was revoked or has never joined.
	record *local.JoinedHost
	// address is the address at which other hosts reach this host, so it is the same on all laptops. name is that of the record, or the address
	// if the name is unknown.
	address, name string
	// agentID is empty if the host has no agent. agent is also nil while the agent is unreachable or recovering.
	agentID string
	agent   *masterv1.Response_GetAgents_Agent
	// isRecovering is true while a new leader waits for the agent to re-register.
	isRecovering bool
	// master is nil without a master.
	master *local.QuorumMember
	// destination is the argument for ssh. It is empty if this computer has never logged in to the host.
	destination string
	// authority identifies the host's cluster; see authorityOf.
	authority string
	// isRemoved is true for a former host whose removal has finished.
	isRemoved bool
	// machine is nil until the command has connected to the host.
	machine *machine
}

func (h *host) String() string { return cli.Printable(h.name) }

func (h *host) hasMaster() bool { return h.master != nil }

// isFollowing reports whether the host's master is connected and has a vote. This includes the leader.
func (h *host) isFollowing() bool {
	return h.master.GetLeading() || h.master.GetPresent() && !h.master.Joining
}

// isSettling reports whether the host's master is joining the quorum, or its agent has yet to find a new leader.
func (h *host) isSettling() bool { return h.master.GetJoining() || h.isRecovering }

// agentAddress returns the address of a registered agent, with its port.
func (h *host) agentAddress() string { return actors.AddressOf(h.agent.GetPid()) }

// hasName reports whether an argument of the user refers to the host.
func (h *host) hasName(word string) bool {
	return word != "" && slices.Contains([]string{h.address, h.name, h.destination, h.agentID, h.agent.GetAgentInfo().GetHostname()}, word)
}

// listHosts returns the hosts of a cluster in the order of their addresses, including those with unreachable agents.
func listHosts(ctx context.Context, leader cli.Endpoint) ([]*host, error) {
	authority, err := authorityOf(ctx, leader)
	if err != nil {
		return nil, err
	}
	known, err := readDestinations(authority)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(known, func(_ string, host login) bool { return host.Removed })
	var absent struct {
		Agents []absentAgent `json:"lost_slaves"`
	}
	// Absent agents are read first. An agent that registers between the two requests is then in both lists instead of in neither.
	if err := leader.Get(ctx, "/slaves?impeded=true", &absent); err != nil {
		return nil, err
	}
	agents, err := leader.MasterCall(ctx, masterv1.Call_GET_AGENTS)
	if err != nil {
		return nil, err
	}
	quorum := &local.QuorumShown{}
	if err := leader.Get(ctx, "/masters", quorum); err != nil {
		return nil, err
	}

	records := &local.SetJoinedHosts{}
	if err := leader.Get(ctx, local.HostRecordsPath, records); err != nil && !cli.IsNotFound(err) {
		return nil, err
	}
	l := &hostList{authority: authority, records: records.Hosts, known: known}
	if len(records.Hosts) == 0 {
		l.otherNames = hostnames.Read(ctx, leader)
	}
	registered := agents.GetGetAgents().GetAgents()
	for _, agent := range slices.Concat(where(registered, (*masterv1.Response_GetAgents_Agent).GetActive), registered) { // A former agent can still be listed.
		l.addAgent(agent)
	}
	for _, info := range agents.GetGetAgents().GetRecoveredAgents() {
		absent.Agents = append(absent.Agents, absentAgent{info.GetId().GetValue(), info.GetHostname(), true})
	}
	for _, agent := range absent.Agents {
		l.addAbsentAgent(agent)
	}
	for _, member := range quorum.Members {
		l.addMaster(member)
	}
	slices.SortStableFunc(l.hosts, func(a, b *host) int { return cli.Natural(a.address, b.address) })
	return l.hosts, nil
}

// in returns the host's entry in a later list. If the list has none, the result has neither a master nor an agent.
func (h *host) in(all []*host) *host {
	return cmp.Or(ordered.First(all, func(other *host) bool { return other.isServer(h.record, h.address) }), &host{address: h.address})
}

func withoutPort(address string) string {
	name, _, _ := net.SplitHostPort(address) // empty after an error
	return name
}

// hostNamed returns the host that an argument refers to, or nil.
func hostNamed(all []*host, word string) (*host, error) {
	found := where(all, func(h *host) bool { return h.hasName(word) })
	if len(found) > 1 {
		return nil, cli.UsageError{Err: fmt.Errorf("%d hosts have the name %s; use an address from `troupe host list`", len(found), cli.Printable(word))}
	}
	return cmp.Or(found...), nil
}

// choose connects to the hosts that the arguments name, or to all hosts if there are no arguments. An argument is treated as an SSH
// destination, unless it names a host whose destination is known.
func (c *cluster) choose(ctx context.Context, all []*host, words []string) ([]*host, error) {
	chosen := all
	if len(words) > 0 {
		chosen = nil
	}
	for _, word := range words {
		h, err := hostNamed(all, word)
		if err == nil && (h == nil || h.destination == "") {
			h, err = c.identify(ctx, all, word)
		}
		if err != nil {
			return nil, err
		}
		if !slices.Contains(chosen, h) {
			chosen = append(chosen, h)
		}
	}
	for _, h := range chosen {
		if err := c.connect(ctx, h); err != nil {
			return nil, err
		}
	}
	return chosen, nil
}

// connect sets h.machine. It checks that the saved destination still leads to the host.
func (c *cluster) connect(ctx context.Context, h *host) error {
	if h.machine != nil {
		return nil
	}
	if h.destination == "" {
		return cli.Refused(fmt.Errorf("this computer doesn't know the SSH destination of %s; name it once with `troupe host add USER@HOST`, which changes nothing on that host", h))
	}
	_, err := c.identify(ctx, []*host{h}, h.destination)
	return err
}

// identify connects to a destination, and returns the host that it leads to. It saves the destination for that host.
func (c *cluster) identify(ctx context.Context, among []*host, destination string) (*host, error) {
	m, err := c.inspect(ctx, destination)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(among, m.is)
	if i < 0 {
		return nil, cli.NotFound(fmt.Errorf("%s leads to %s, which isn't one of these hosts of the cluster: %s; if it was reinstalled, remove its former host with `troupe host remove --lost`",
			destination, m, names(among)))
	}
	if m.lacks(among[i].address) {
		return nil, cli.Refused(fmt.Errorf("%s has the key of %s, but not its address %s; update the host with `troupe host add %[1]s`", destination, among[i], among[i].address))
	}
	return among[i], among[i].bind(m)
}

// bind records that a machine is this host.
func (h *host) bind(m *machine) error {
	if h.destination, h.machine = m.Destination, m; h.record == nil {
		h.name = m.name
	}
	return changeDestinations(h.authority, func(known destinations) { known[h.address] = login{Name: h.name, Destination: h.destination} })
}

func where[T any](all []T, matches func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(one T) bool { return !matches(one) })
}

func names[T fmt.Stringer](all []T) string {
	texts := make([]string, len(all))
	for i, one := range all {
		texts[i] = one.String()
	}
	return strings.Join(texts, ", ")
}
