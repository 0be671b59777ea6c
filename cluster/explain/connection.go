package explain

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/wire"
)

// Connection is a TCP connection on the network "troupe" that an app wants to open.
type Connection struct {
	From, Name string
	// Port is 0 if it isn't checked.
	Port uint16
	// IsConfined means that the client's instances are confined. IsClosed means that the name is that of a host, whose port Troupe
	// assigns to tasks, and which no task of the client's groups has.
	IsConfined, IsClosed bool
}

// ParseConnection parses an app's ID, and NAME or NAME:PORT.
func ParseConnection(from, to string) (Connection, error) {
	name, port, hasPort := strings.Cut(to, ":")
	if address, err := netip.ParseAddrPort(to); err == nil { // It can be one of IPv6.
		name, port = address.Addr().String(), strconv.Itoa(int(address.Port()))
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if name == "" || hasPort && (err != nil || number == 0) {
		return Connection{}, fmt.Errorf("expected NAME:PORT with a port from 1 to 65535, such as db:5432, got %q", to)
	}
	return Connection{From: appid.Absolute(from), Name: name, Port: uint16(number)}, nil
}

// probedInstances is the number of instances whose port is checked.
const probedInstances = 20

// Explain checks confinement, name, group, instances, tunnel and port in this order. The result has the first failure as its only
// reason. network must contain the table. probe is called concurrently.
func (c Connection) Explain(network *routing.Network, who rights.Set, probe func(*wire.ProbePort) *wire.PortProbed) *Explanation {
	to := c.Name
	if c.Port != 0 {
		to = net.JoinHostPort(to, strconv.Itoa(int(c.Port)))
	}
	e := &Explanation{About: "connection", Name: "from " + c.From + " to " + to, Summary: "It fails.", Reasons: []*Reason{}}
	check := &connectionCheck{Connection: c, e: e, agents: map[string]*routing.AgentState{}}
	check.table.Apply(network.Table)
	for _, a := range network.Agents {
		check.agents[a.AgentId] = a
	}
	isResolved := check.confinement() && check.network(network) && check.name(who)
	if isResolved && check.instances() && check.tunnels() && check.port(probe) {
		e.Summary = fmt.Sprintf("It works: %s is %s, with %s.", c.Name, check.target.Id, count(len(check.targets), "instance"))
		if check.target.Hostname == "" && !check.table.Endpoints[check.targets[0].Instance].GetReady() {
			e.Summary += " No instance is ready yet, so running ones get the connections."
		}
	}
	return e
}

// connectionCheck has a method for each step, which reports whether it has passed.
type connectionCheck struct {
	Connection
	e       *Explanation
	table   routing.Table
	agents  map[string]*routing.AgentState
	target  *routing.Service
	targets []*routing.Member
}

func (c *connectionCheck) fail(cause, advice, format string, args ...any) bool {
	c.e.Because(cause, fmt.Sprintf(format, args...), advice)
	return false
}

// update returns the command that changes the client. Its ID is absolute, so it can't be taken for a flag.
func (c *connectionCheck) update(flag string) string {
	return text.ShellLine("troupe", "app", "update", c.From, flag)
}

func (c *connectionCheck) confinement() bool {
	const lift = "an admin of / can set `confined: false` for the app (in a Compose file: in `x-troupe`)."
	switch address, _ := netip.ParseAddr(c.Name); {
	case !c.IsConfined:
	case address.Is6():
		return c.fail("confined", "Use an IPv4 address. Otherwise, "+lift, "%s is confined, so it can't connect by IPv6", c.From)
	case c.IsClosed && len(c.table.Named(c.Name)) == 0:
		return c.fail("confined", "Connect to the name of the app in a shared network, or give it a fixed port. Otherwise, "+lift,
			"%s is confined, so port %d of %s is closed to it: no app of its groups has that port", c.From, c.Port, c.Name)
	}
	return true
}

func (c *connectionCheck) network(network *routing.Network) bool {
	switch {
	case network.Unavailable != "":
		return c.fail("no_network", "", "the cluster has no network %s: %s", routing.Name, network.Unavailable)
	case network.Range != "" && !network.ServicesKnown:
		c.e.Summary = "It can't be checked."
		return c.fail("no_services", "This is normal if no app is on the network; tasks of other frameworks can't be checked. Otherwise, see `troupe trouble`.",
			"Marathon has not sent its apps to the leading master; routers use the ones that they know")
	case c.table.Services[c.From] == nil:
		return c.fail("not_on_network", "Run `"+c.update("--network="+routing.Name)+"`.", "%s is not an app on the network %s", c.From, routing.Name)
	}
	return true
}

func (c *connectionCheck) name(who rights.Set) bool {
	groups := c.table.Services[c.From].Groups
	if c.target = cmp.Or(c.table.Resolve(appid.Parent(c.From), groups, c.Name), c.table.ResolveHostname(groups, c.Name)); c.target != nil {
		return true
	}
	for _, other := range c.table.Named(c.Name) {
		if who.Level(other.Id) >= rights.Viewer {
			shared := strings.Join(append(slices.Clip(groups), other.Groups[0]), ",")
			return c.fail("other_group", "To let it join that group, run `"+c.update("--network_groups="+shared)+"`.",
				"%s is %s in the group %s, but %s reaches only %s", c.Name, other.Id, strings.Join(other.Groups, ", "), c.From, strings.Join(routing.Visible(groups), ", "))
		}
	}
	return c.fail("unknown_name", "`troupe app list` shows the apps, and `troupe app update APP --network="+routing.Name+"` adds one to the network.",
		"no app on the network %s has the name or alias %s", routing.Name, c.Name)
}

func (c *connectionCheck) instances() bool {
	if c.targets = c.table.Targets(c.target.Id, nil); len(c.targets) == 0 && c.target.Exclusive {
		return c.fail("no_instances", "Run `"+command("why", c.target.Id)+"`.", "%s is %s, which has no primary, so connections are refused", c.Name, c.target.Id)
	} else if len(c.targets) == 0 {
		return c.fail("no_instances", "Run `"+command("why", c.target.Id)+"`.", "%s is %s, which has no running instance, so connections are refused", c.Name, c.target.Id)
	}
	return true
}

// clients returns the IDs of the agents with instances of the client.
func (c *connectionCheck) clients() (ids []string) {
	for _, member := range c.table.MembersOf(c.From) {
		if c.agents[member.AgentId].GetConnected() && !slices.Contains(ids, member.AgentId) {
			ids = append(ids, member.AgentId)
		}
	}
	return ids
}

func (c *connectionCheck) tunnels() bool {
	ids := c.clients()
	for _, target := range c.targets {
		ids = append(ids, target.AgentId)
	}
	for _, id := range ids {
		if a := c.agents[id]; a.GetReport().GetError() != "" {
			return c.fail("router_failing", "Run `journalctl -u troupe-agent` on that host.", "the router of host %s fails: %s", a.Hostname, a.Report.Error)
		}
	}
	for _, id := range c.clients() {
		from := c.agents[id]
		for _, probe := range from.Report.GetFailedProbes() {
			switch to := c.agents[probe.AgentId]; {
			case to == nil || !slices.ContainsFunc(c.targets, func(m *routing.Member) bool { return m.AgentId == to.AgentId }):
			case probe.OnlyLarge:
				return c.fail("tunnel_mtu", advise(lowerMTU), "%s", narrowText(from.Hostname, to))
			case !to.Connected:
				return c.fail("host_down", "Run `"+command("why", to.Hostname)+"`.", "%s, and the agent there is disconnected", blockedText(from.Hostname, to))
			default:
				return c.fail("tunnel_blocked", advise(openPort(to)), "%s", blockedText(from.Hostname, to))
			}
		}
	}
	return true
}

// port connects to the instances, from the hosts of the client in turn, or from their own if it doesn't run.
func (c *connectionCheck) port(probe func(*wire.ProbePort) *wire.PortProbed) bool {
	if c.Port == 0 {
		return true
	}
	clients, targets := c.clients(), c.targets[:min(len(c.targets), probedInstances)]
	results := make([]*wire.PortProbed, len(targets))
	var probing sync.WaitGroup
	for i, target := range targets {
		from := target.AgentId
		if len(clients) > 0 {
			from = clients[i%len(clients)]
		}
		probing.Go(func() {
			results[i] = probe(&wire.ProbePort{AgentId: from, Address: target.Address, Port: uint32(c.Port)})
		})
	}
	probing.Wait()
	logs := "`" + command("app", "logs", c.target.Id) + "`"
	if c.target.Hostname != "" {
		logs = "`" + command("logs", c.target.Id) + "`"
	}
	for i, result := range results {
		where := fmt.Sprintf("the instance of %s at %s on %s", c.target.Id, targets[i].Address, cmp.Or(c.agents[targets[i].AgentId].GetHostname(), "an unknown host"))
		switch {
		case result.Refused:
			return c.fail("port_closed", "The program must listen on 0.0.0.0, not only on 127.0.0.1. See "+logs+".", "%s doesn't listen on TCP port %d", where, c.Port)
		case result.Error != "":
			return c.fail("port_silent", "See "+logs+" and `troupe trouble`.", "%s doesn't answer on TCP port %d: %s", where, c.Port, result.Error)
		}
	}
	return true
}

// advise converts a clause to the sentence of an advice.
func advise(clause string) string { return strings.ToUpper(clause[:1]) + clause[1:] + "." }
