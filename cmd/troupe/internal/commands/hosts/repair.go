package hosts

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/remote"
	"github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/trouble/kinds"
)

// This file has the steps with which `troupe host add` brings a server into agreement with its record. Each step follows from the present
// state of the server and the cluster, so an interrupted command can be repeated.

// hasLeft reports whether a machine no longer has an address. Behind NAT, only the user knows that, and says so with --network.
func (a *addition) hasLeft(m *machine, address string) bool {
	ip, err := netip.ParseAddr(address)
	return m.lacks(address) || m.isBehindNAT() && a.network.IsValid() && err == nil && !a.network.Contains(ip)
}

// hasMoved reports whether the command has found a host at another address.
func (a *addition) hasMoved(h *host) bool {
	m := h.machine
	// An agent without advertise_ip uses its new address at once, but its certificate has the former one.
	return m != nil && (a.hasLeft(m, h.address) || m.advertised == "" && h.record != nil && h.record.Address != h.address && m.lacks(h.record.Address))
}

// mustRejoin reports whether a host needs new files from a master: it has moved, or it lacks those of its own master.
func (a *addition) mustRejoin(h *host) bool {
	return a.hasMoved(h) || h.machine != nil && h.hasMaster() && !h.machine.hasKey
}

// checkKeys refuses a server that takes the place of a host without having its key, and a copy of a running host.
func (a *addition) checkKeys(ctx context.Context) error {
	for _, m := range a.machines {
		h := a.hostOf(m)
		if h == nil {
			addresses := m.candidates(ctx, netip.Prefix{})
			if former := ordered.First(a.hosts, func(h *host) bool {
				return (h.destination == m.Destination || slices.Contains(addresses, h.address)) && !slices.ContainsFunc(a.machines, func(m *machine) bool { return m.is(h) })
			}); former != nil {
				return cli.Refused(fmt.Errorf("%s has the address of the host %s, but not its key. If the server was reinstalled, run `%s`, and add it again. "+
					"If %[2]s has another address now, add it at that address first", m.Destination, former, text.ShellLine("troupe", "host", "remove", "--lost", former.String())))
			}
		} else if h.agent != nil && m.lacks(h.address) {
			output, err := m.Run(ctx, connectTo, remote.Values{"services": h.agentAddress()})
			if err != nil {
				return err
			}
			if output != "" {
				return cli.Refused(fmt.Errorf("%s has the key of the host %s, which still responds at %s; if the server is a copy, reinstall it", m.Destination, h, h.address))
			}
		}
	}
	return nil
}

// reviveOnlyMaster moves the only master of a cluster to its host's new address. Until then, the cluster can't be queried.
func (a *addition) reviveOnlyMaster(ctx context.Context) error {
	m := ordered.First(a.machines, func(m *machine) bool {
		return m.hasKey && m.setting("master", "invitations") != "" && m.facts["enabled"] == "enabled" &&
			!strings.Contains(m.setting("master", "masters"), ",") && a.hasLeft(m, m.advertised)
	})
	if m == nil {
		return nil
	}
	if !m.isBehindNAT() { // If the master responds at its former address, this is a copy, which checkKeys refuses.
		if output, err := m.Run(ctx, connectTo, remote.Values{"services": net.JoinHostPort(m.advertised, masterPort)}); err != nil || output != "" {
			return err
		}
	}
	candidates := where(m.candidates(ctx, a.network), func(address string) bool { return a.network.IsValid() || isPrivate(address) == isPrivate(m.advertised) })
	if len(candidates) != 1 {
		return cli.Refused(fmt.Errorf("%s no longer has the address %s; choose one of %s with --network", m.Destination, m.advertised, strings.Join(m.candidates(ctx, netip.Prefix{}), ", ")))
	}
	return a.moveOnlyMaster(ctx, m, candidates[0])
}

const masterPort = "5050"

// moveOnlyMaster changes the address of the only master's host, also in the contexts of this computer.
func (a *addition) moveOnlyMaster(ctx context.Context, m *machine, address string) error {
	a.report("%s: changing its address from %s to %s", m, m.advertised, address)
	a.formerNames, a.hasMovedMaster = append(a.formerNames, m.advertised), true
	former := net.JoinHostPort(m.advertised, masterPort)
	if _, err := m.Change(ctx, `systemctl start troupe-master; troupe invite --advertise_ip="$address" > /dev/null`, remote.Values{"address": address}); err != nil {
		return fmt.Errorf("change the address on %w", err)
	}
	contexts, err := cli.ReadContexts()
	if err != nil {
		return err
	}
	for _, name := range contextsOf(contexts, m.authority) {
		if values := maps.Clone(contexts.Contexts[name]); values["master"] == former {
			if values["master"] = net.JoinHostPort(address, masterPort); values[sshSetting] != "" {
				values[sshSetting] = m.Destination
			}
			err = errors.Join(err, contexts.Set(name, values))
		}
	}
	if err != nil {
		return err
	}
	if err := eventually(ctx, func() error { // The list of hosts has the new address once the agent has registered.
		_, err := m.Run(ctx, `troupe agents --context=`+cli.HostClusterFile+` --output=json | grep -qF "@$address:"`, remote.Values{"address": address})
		return err
	}); err != nil {
		return fmt.Errorf("the agent hasn't registered with its new address; `journalctl --unit=troupe-agent` shows why on %w", err)
	}
	return m.inspect(ctx)
}

// includeStranded adds the other hosts to the machines after the only master has moved, because their agents can't find it.
func (a *addition) includeStranded(ctx context.Context) error {
	for _, h := range where(a.hosts, func(h *host) bool { return a.hasMovedMaster && h.machine == nil }) {
		if err := a.connect(ctx, h); err != nil {
			return fmt.Errorf("%s needs the master's new address; repeat the command with all hosts: %w", h, err)
		}
		a.machines = append(a.machines, h.machine)
	}
	return nil
}

// rejoin gives a host a certificate for its present address, and replaces its master.
func (a *addition) rejoin(ctx context.Context, h *host) error {
	// An interrupted command may have removed the master.
	asMaster := h.hasMaster() || h.machine.hasKey && len(where(a.hosts, (*host).hasMaster)) < wantedMasters(len(a.hosts))
	if a.hasMoved(h) {
		a.report("%s: replacing its former address", h)
		a.formerNames = append(a.formerNames, h.address)
	}
	if h.hasMaster() {
		if err := checkQuorum(a.hosts, h); err != nil {
			return cli.Refused(err)
		}
		if err := a.quiet().troupe(ctx, "masters", "remove", h.master.Address); err != nil {
			return err
		}
	}
	return a.join(ctx, a.inviter, h.machine, asMaster, false)
}

// updateNames stores the names of the machines in their records.
func (a *addition) updateNames(ctx context.Context) error {
	for _, m := range a.machines {
		h := a.hostOf(m)
		if h == nil || h.record == nil || m.name == h.record.Hostname && m.facts["joined"] == h.name {
			continue
		}
		output, err := m.Change(ctx, "troupe join --update", nil)
		if err != nil {
			return fmt.Errorf("update the name on %w", err)
		}
		a.printOutput(m, output)
		if err := a.awaitHosts(ctx, []*machine{m}); err != nil {
			return err
		}
	}
	return nil
}

// forgetFormerNames ends the reports of missing services under the names and addresses that no host has any more.
func (a *addition) forgetFormerNames(ctx context.Context) error {
	former := where(a.formerNames, func(name string) bool {
		return !slices.ContainsFunc(a.hosts, func(h *host) bool { return h.name == name || h.address == name })
	})
	for _, name := range where(former, func(name string) bool { return net.ParseIP(name) == nil }) {
		// Marathon forgets a balancer only after it has missed it. The wait is in vain if the host has none.
		_ = eventually(ctx, func() error { return a.quiet().troupe(ctx, "forget", "lb", name) })
	}
	a.forget(ctx, former...)
	return changeDestinations(a.hosts[0].authority, func(known destinations) {
		maps.DeleteFunc(known, func(address string, _ login) bool { return slices.Contains(former, address) })
	})
}

// forget stops the cluster from reporting the services with these host names as missing.
func (c *cluster) forget(ctx context.Context, names ...string) {
	for _, service := range []string{"lb", "dns", "marathon", "chronos", batch.Service} {
		for _, name := range slices.Compact(slices.Clone(names)) {
			_ = c.quiet().troupe(ctx, "forget", service, name) // This fails for services that aren't missing. After other failures, `troupe trouble` shows the command.
		}
	}
}

// enabledUnits prints the enabled services. It starts those that were stopped, and fails unless all were running.
// A service that exits at each start is also active for a moment, so one that systemd has restarted must keep its process.
const enabledUnits = `
property() { systemctl show --property="$1" --value "$unit"; }
is_stable() {
	process=$(property MainPID)
	[ "$(property NRestarts)" = 0 ] || { sleep 2 && [ "$process" != 0 ] && [ "$process" = "$(property MainPID)" ]; }
}
for daemon in $daemons; do
	unit=troupe-$daemon
	systemctl --quiet is-enabled "$unit" 2> /dev/null || continue
	case $(systemctl is-active "$unit") in
	active) if is_stable; then echo "$unit"; continue; fi ;;
	inactive | failed) systemctl start "$unit" ;;
	esac
	echo "the service $unit doesn't run; journalctl --unit=$unit there shows why" >&2
	exit 1
done`

// awaitServices waits until the enabled services of the machines run, and the cluster misses none of them.
func (a *addition) awaitServices(ctx context.Context) error {
	return eventually(ctx, func() error {
		s, all, err := a.list(ctx)
		found := &trouble.Troubles{}
		if err == nil {
			err = s.leader.Get(ctx, "/trouble?all=true", found)
		}
		if err != nil {
			return err
		}
		return onEach(a.machines, func(m *machine) error {
			units, err := m.Run(ctx, enabledUnits, remote.Values{"daemons": strings.Join(daemons, " ")})
			h := ordered.First(all, m.is)
			switch {
			case err != nil:
				return err
			case h == nil || h.agent == nil || h.agentState() == "disconnected":
				return fmt.Errorf("the agent of %s isn't connected; `journalctl --unit=troupe-agent` there shows why", m)
			case h.hasMaster() && !h.isFollowing():
				return fmt.Errorf("the master of %s %s; see `troupe masters`", h, h.masterState())
			}
			for _, one := range found.Troubles {
				if kinds.Of(one).IsAbsence() && slices.Contains(strings.Fields(units), one.Unit) && slices.ContainsFunc(one.Hosts, h.hasName) {
					return fmt.Errorf("%s; see `troupe trouble`", cli.Printable(one.Text))
				}
			}
			return nil
		})
	})
}
