package hosts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/remote"
)

func newAddCommand(others Commands) *cobra.Command {
	command := &cobra.Command{
		Use:   "add [USER@]HOST...",
		Short: "Install Troupe on servers, and make them hosts of a cluster",
		Long: `Install Troupe on servers, start its services, and make the servers hosts of a cluster. The command first checks all servers, and
changes nothing if one fails. The cluster gets three masters if it has three hosts, and otherwise one.

If one of the servers belongs to a cluster, the others join that one. Otherwise they join the cluster of the current context. Without a
context, or with --new, they form a new cluster. If this computer has no context for the cluster, it gets one that connects through SSH.

A server that has the key of a host stays that host. The command updates its name and address, starts its services, and applies --set.
Later hosts get the settings that you gave the hosts of the masters.`,
		Example: `  troupe host add --name=production root@203.0.113.1 root@203.0.113.2 root@203.0.113.3
  troupe host add ann@host4 --package=troupe.deb --set=agent.gc_delay=2days`,
		Args: func(command *cobra.Command, args []string) error {
			if isBatch, _ := command.Flags().GetBool("batch"); isBatch {
				return nil
			}
			return cli.Arguments(1, cli.Any, "SSH destinations, such as root@203.0.113.1")(command, args)
		},
	}
	set := flags.On(command.Flags())
	file := set.Text("package", "", remote.PackageUsage)
	texts := set.StringArray("set", nil, "setting for the hosts, as DAEMON.FLAG=VALUE; can be repeated")
	isNew := set.Bool("new", false, "create a new cluster instead of using that of the current context")
	name := set.Text("name", "", "name of the cluster and its context; with a new name, empty servers form a new cluster")
	network := set.Text("network", "", "network in which the hosts reach each other, such as 10.0.0.0/24 (default: a private one, if they share it)")
	batch := set.Bool("batch", false, "start the batch queue on the hosts of the masters; needs no HOST for an existing cluster")
	atCluster(command, others, func(ctx context.Context, c *cluster, args []string) (err error) {
		a := &addition{cluster: c, file: *file, batch: *batch}
		if a.given, err = parseSettings(*texts); err != nil {
			return cli.UsageError{Err: err}
		}
		if a.network, err = netip.ParsePrefix(*network); err != nil && *network != "" {
			return cli.UsageError{Err: fmt.Errorf("flag --network=%s: expected a network such as 10.0.0.0/24", cli.Printable(*network))}
		}
		if *isNew && len(c.selection) > 0 {
			return cli.UsageError{Err: errors.New("flag --new can't be used with flags that select a cluster")}
		}
		if c.name = *name; set.Changed("name") {
			if err := a.checkName(); err != nil {
				return cli.UsageError{Err: err}
			}
		}
		if err := a.prepare(ctx, args, *isNew); err != nil && a.hasMovedMaster {
			return err
		} else if err != nil {
			return fmt.Errorf("%w\nNo host was changed", err)
		}
		return a.run(ctx)
	})
	return command
}

// addition is one call of `troupe host add`.
type addition struct {
	*cluster
	// file, given, network and batch are the values of --package, --set, --network and --batch.
	file    string
	given   settings
	network netip.Prefix
	batch   bool

	// machines are the servers that the user has named. pending are the machines that aren't hosts of the cluster yet.
	machines, pending []*machine
	// hosts is empty and inviter is nil until the cluster exists. inviter is the host of a master, and runs `troupe invite`.
	hosts   []*host
	inviter *host
	// promoted are existing hosts that get a master. newMasters is the number of pending machines that still have to get one.
	promoted   []*host
	newMasters int
	// wanted contains all settings for new machines: the defaults, the inviter's shared settings, and --set.
	wanted    settings
	addresses map[*machine]string
	// formerNames are the names and addresses that the hosts had before this call. hasMovedMaster is set by moveOnlyMaster.
	formerNames    []string
	hasMovedMaster bool
}

// prepare determines the remaining steps, and runs all checks. It installs nothing.
func (a *addition) prepare(ctx context.Context, destinations []string, isNew bool) error {
	if err := a.inspectAll(ctx, destinations); err != nil {
		return err
	}
	isNew, invalid := a.selectByName(isNew)
	if invalid != nil {
		return invalid
	}
	if err := a.findCluster(ctx, isNew); err != nil {
		return err
	}
	if len(a.hosts) > 0 {
		fmt.Fprint(a.notes, target.Describe())
	} else if len(destinations) == 0 {
		return cli.UsageError{Err: errors.New("a new cluster needs SSH destinations, such as root@203.0.113.1")}
	}
	if err := a.includeStranded(ctx); err != nil {
		return err
	}
	if err := a.assignRoles(ctx); err != nil {
		return err
	}
	if len(a.pending) == 0 {
		return nil
	}
	defer cli.ShowActivity(func() string { return "checking " + names(a.pending) })()
	all, added := slices.Clone(a.machines), where(a.pending, func(m *machine) bool { return m.authority == "" })
	a.wanted = defaultSettings.with(a.given)
	if a.inviter != nil {
		a.wanted = defaultSettings.with(a.inviter.machine.sharedSettings()).with(a.given)
		if !slices.Contains(all, a.inviter.machine) {
			all = append(all, a.inviter.machine)
		}
	}
	problems, files := []error{checkClocks(all)}, map[*machine]string{}
	empty := where(a.pending, (*machine).isNew)
	for _, m := range empty {
		file, err := m.FindPackage(a.file)
		files[m], problems = file, append(problems, err, m.checkSystem(a.wanted))
	}
	err := errors.Join(problems...)
	if err == nil {
		a.addresses, err = chooseAddresses(ctx, all, added, a.hosts, a.network)
	}
	if err == nil && len(added) > 0 && len(all) > 1 {
		err = a.checkDatagrams(ctx, all)
	}
	if err != nil {
		return cli.Refused(err)
	}
	required := "" // A host with an older version could get a master later, and downgrade the cluster.
	if a.inviter != nil {
		required = a.inviter.machine.facts["version"]
	}
	return onEach(empty, func(m *machine) error { return m.copyPackage(ctx, files[m], required) })
}

func (a *addition) inspectAll(ctx context.Context, destinations []string) error {
	var problems []error
	for _, destination := range destinations {
		m, err := a.inspect(ctx, destination)
		if ctx.Err() != nil {
			return err
		} else if err != nil {
			problems = append(problems, err)
		} else if i := slices.IndexFunc(a.machines, func(other *machine) bool {
			return other.bootID == m.bootID && slices.Equal(other.addresses, m.addresses)
		}); i >= 0 {
			problems = append(problems, fmt.Errorf("%s and %s are the same server; name it once", a.machines[i].Destination, destination))
		} else {
			a.machines = append(a.machines, m)
		}
	}
	return errors.Join(problems...)
}

// findCluster sets a.hosts and a.inviter. It leaves them empty if the machines form a new cluster.
func (a *addition) findCluster(ctx context.Context, isNew bool) (err error) {
	members := where(a.machines, func(m *machine) bool { return !m.isNew() })
	for _, m := range members {
		if m != members[0] && (m.authority == "" || m.authority != members[0].authority) {
			return cli.Refused(fmt.Errorf("%s and %s belong to different clusters; first remove one of them from its cluster", members[0].Destination, m.Destination))
		}
	}
	if err := a.reviveOnlyMaster(ctx); err != nil {
		return err
	}
	switch isSelected := len(a.selection) > 0; {
	case len(members) == 0 && (isNew || !a.isConfigured()), len(members) > 0 && members[0].authority == "" && !isSelected:
		return nil
	case len(members) > 0 && (!isSelected || a.namedContext() != ""):
		err = a.selectContext(ctx, members)
	}
	if err == nil {
		_, a.hosts, err = a.list(ctx)
	}
	if err == nil && len(members) > 0 && members[0].authority != a.hosts[0].authority {
		return cli.Refused(fmt.Errorf("%s belongs to another cluster; first remove it from there", members[0].Destination))
	}
	if err == nil {
		if err := a.checkKeys(ctx); err != nil {
			return err
		}
		err = a.bindAll()
	}
	if err == nil {
		a.inviter, err = a.connectToMaster(ctx, where(a.hosts, func(h *host) bool { return !a.mustRejoin(h) }))
	}
	if err != nil && len(members) == 0 {
		return fmt.Errorf("%w\nTo create a new cluster instead of joining that of the current context, add --new", err)
	}
	return err
}

// hostOf returns nil if a machine isn't a host of the cluster.
func (a *addition) hostOf(m *machine) *host { return ordered.First(a.hosts, m.is) }

// bindAll saves the SSH destinations of the machines that are hosts of the cluster.
func (a *addition) bindAll() (err error) {
	for _, m := range a.machines {
		if h := a.hostOf(m); h != nil {
			err = errors.Join(err, h.bind(m))
		}
	}
	return err
}

// assignRoles decides which machines have to join, and which get a master.
func (a *addition) assignRoles(ctx context.Context) (err error) {
	a.pending = where(a.machines, func(m *machine) bool {
		h := a.hostOf(m)
		return h == nil || h.agent == nil || h.master.GetJoining() || a.mustRejoin(h) || h.hasMaster() && !m.runsMaster
	})
	// A machine that runs a master comes first, because it has the cluster's state.
	a.pending = slices.Concat(where(a.pending, func(m *machine) bool { return m.runsMaster }), where(a.pending, func(m *machine) bool { return !m.runsMaster }))
	unlisted := len(where(a.pending, func(m *machine) bool { return a.hostOf(m) == nil }))
	missing := wantedMasters(len(a.hosts)+unlisted) - len(where(a.hosts, func(h *host) bool { return h.hasMaster() || a.hasMoved(h) && h.machine.hasKey }))
	a.newMasters = min(missing, unlisted)
	a.promoted, err = a.choosePromoted(ctx, a.hosts, missing-unlisted)
	return err
}

// run changes the machines.
func (a *addition) run(ctx context.Context) error {
	if err := a.install(ctx); err != nil {
		return err
	}
	for _, h := range a.hosts {
		a.formerNames = append(a.formerNames, h.name)
	}
	if first := a.inviter; first != nil && a.addresses[first.machine] != "" {
		if err := a.moveOnlyMaster(ctx, first.machine, a.addresses[first.machine]); err != nil {
			return err
		}
		if !slices.Contains(a.machines, first.machine) {
			a.machines = append(a.machines, first.machine)
		}
	}
	for _, m := range a.machines { // One at a time, because their services restart.
		if m.isNew() {
			continue
		}
		if err := m.configure(ctx, a.given); err != nil {
			return err
		}
	}
	for _, m := range a.pending {
		if err := a.start(ctx, m); err != nil {
			return err
		}
	}
	if err := a.promote(ctx, a.inviter, a.promoted); err != nil {
		return err
	}
	if err := a.awaitHosts(ctx, a.machines); err != nil {
		return err
	}
	for _, step := range []func(context.Context) error{a.updateNames, a.awaitServices, a.forgetFormerNames, a.publishAddresses, a.startBatch} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return a.summarize(ctx)
}

func (a *addition) install(ctx context.Context) error {
	empty := where(a.pending, (*machine).isNew)
	if len(empty) == 0 {
		return nil
	}
	a.report("installing Troupe on %s", names(empty))
	return onEach(empty, func(m *machine) error {
		if err := m.copied.Install(ctx); err != nil {
			return fmt.Errorf("install the package on %w", err)
		}
		return m.configure(ctx, m.inheritable(a.wanted).with(a.given))
	})
}

// start makes an installed machine a host.
func (a *addition) start(ctx context.Context, m *machine) error {
	// Only a new machine is limited to its private address. On others, running executors may use the loopback interface.
	h, private := a.hostOf(m), m.isNew() && isPrivate(a.addresses[m])
	if h != nil && a.mustRejoin(h) {
		return a.rejoin(ctx, h)
	}
	if a.inviter != nil && (h == nil || !h.hasMaster() || h.master.Joining) {
		asMaster := h == nil && a.newMasters > 0 || h != nil && h.hasMaster()
		if asMaster && h == nil {
			a.newMasters--
		}
		return a.join(ctx, a.inviter, m, asMaster, private)
	}
	a.report("%s: starting the services", m)
	values := remote.Values{"address": a.addresses[m], "private": fmt.Sprint(private)}
	if _, err := m.Change(ctx, createCluster, values); err != nil {
		return fmt.Errorf("start the services on %w", err)
	}
	if err := m.inspect(ctx); err != nil || a.inviter != nil {
		return err
	}
	a.newMasters--
	if err := a.selectContext(ctx, []*machine{m}); err != nil {
		return err
	}
	err := a.awaitHosts(ctx, []*machine{m})
	a.inviter = a.hostOf(m)
	return err
}

// awaitHosts waits until the agents of the machines have registered. It then updates the destinations and contexts on this computer.
func (a *addition) awaitHosts(ctx context.Context, machines []*machine) error {
	err := eventually(ctx, func() (err error) {
		if _, a.hosts, err = a.list(ctx); err != nil {
			return err
		}
		if absent := where(machines, func(m *machine) bool {
			return a.hostOf(m) == nil || a.hostOf(m).agent == nil || m.lacks(a.hostOf(m).address)
		}); len(absent) > 0 {
			return fmt.Errorf("no agent has registered on %s; `journalctl --unit=troupe-agent` there shows why", names(absent))
		}
		return nil
	})
	if err != nil {
		return err
	}
	return errors.Join(a.bindAll(), updateContexts(a.hosts))
}

// summarize prints the result, and the next command.
func (a *addition) summarize(ctx context.Context) error {
	a.report("the cluster has the hosts %s, with masters on %s", names(a.hosts), names(where(a.hosts, (*host).hasMaster)))
	a.reportReach(ctx)
	contexts, err := cli.ReadContexts()
	if err != nil {
		return err
	}
	next := "troupe apply compose.yaml"
	if own := contextsOf(contexts, a.hosts[0].authority); len(own) > 0 && cmp.Or(a.namedContext(), own[0]) != contexts.Current {
		if contexts.Current != "" {
			a.report("commands still go to the cluster of the current context, %s", cli.Printable(contexts.Current))
		}
		next = "troupe context use " + cli.Printable(cmp.Or(a.namedContext(), own[0]))
	}
	a.report("next: %s", next)
	return nil
}

// listensPrivately reports whether invite or join have limited the services of a machine to a private address.
func (m *machine) listensPrivately() bool {
	address := m.setting("agent", "ip")
	return isPrivate(address) && slices.Contains(m.addresses, address)
}
