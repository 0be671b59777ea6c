package hosts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/consent"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
	"github.com/troupe-project/troupe/messages/local"
)

// This file is the loop of upgrade and reboot. rollingchecks.go contains what it waits for.

// action is what the loop does to each host.
type action interface {
	kind() local.HostMaintenance_Action
	// prepare returns the target of the maintenance, which describes the package of an upgrade. It changes nothing in the cluster.
	prepare(ctx context.Context, r *rolling) (target string, err error)
	// isComplete reports whether the host no longer needs the action. bootID is the host's present boot ID, and state has the one from
	// before the action.
	isComplete(h *host, state *local.MaintainedHost, bootID string) bool
	// perform applies the action, and waits until it is complete. It has no effect on a host that no longer needs the action.
	perform(ctx context.Context, r *rolling, h *host, state *local.MaintainedHost) error
}

// rolling applies an action to one host at a time.
type rolling struct {
	*maintenance
	action action
	// target is the result of action.prepare. hosts are the chosen hosts, which are all connected.
	target string
	hosts  []*host

	ignoreBatch, yes bool
	// ignoredApps are IDs of apps and groups.
	ignoredApps []string
	// user accepts the consequences of an upgrade.
	user *consent.Consent
}

const rollingHelp = `

The command takes one host at a time: the other masters, the leading one, then the rest. Without arguments, it takes all. Before each, it waits
for the limits of disruptions and for the other masters. Afterwards, it waits for the host's services, and for the apps that were healthy before.
If a wait exceeds --timeout, the exit status is 6.

The masters store the progress, and refuse another upgrade, reboot or removal meanwhile. Repeat the command to continue, also from another
computer, or end it with "troupe host cancel".`

func newRollingCommand(others Commands, command *cobra.Command, a action) *cobra.Command {
	command.Long += rollingHelp
	set, r := flags.On(command.Flags()), &rolling{action: a}
	timeout := set.Duration("timeout", defaultTimeout, "time limit for each wait")
	ignoreLimits := set.Bool("ignore_disruption_limit", false, "don't wait for the members of sets, even if their database or service then fails")
	ignoredApps := set.Text("ignore_apps", "", "apps and groups not to wait for, comma-separated; /: all")
	set.BoolVar(&r.ignoreBatch, "ignore_batch", "don't wait for batch jobs; they start again or fail")
	if a.kind() == local.HostMaintenance_REBOOT {
		command.Flags().BoolVarP(&r.yes, "yes", "y", false, "don't ask if apps will be down")
	} else {
		r.user = consent.Define(set)
	}
	atCluster(command, others, func(ctx context.Context, c *cluster, args []string) error {
		r.maintenance = &maintenance{cluster: c, timeout: *timeout, ignoreLimits: *ignoreLimits}
		r.ignoredApps = cli.SplitList(*ignoredApps)
		return r.run(ctx, args)
	})
	return command
}

func (r *rolling) run(ctx context.Context, words []string) error {
	all, stored, err := r.survey(ctx)
	if err != nil {
		return err
	}
	if err := r.connectAll(ctx, all, words, stored); err != nil {
		return err
	}
	if r.target, err = r.action.prepare(ctx, r); err != nil {
		return err
	}
	if stored != nil { // If the stored maintenance is a different one, the refusal must precede the announcements.
		if err := r.begin(ctx, r.action.kind(), r.target, r.hosts...); err != nil {
			return err
		}
		r.report("continuing: %s", cli.Printable(r.record.Describe()))
	}
	if err := r.announce(ctx, all, stored == nil); err != nil {
		return err
	}
	for r.record == nil || r.record.Completed() < len(r.hosts) {
		if err := r.maintainNext(ctx); err != nil {
			return err
		}
	}
	r.report("the %s of %s is complete", r.action.kind().Verb(), names(r.hosts))
	if r.action.kind() == local.HostMaintenance_UPGRADE {
		r.remindOfDataKey(ctx)
	}
	return nil
}

// survey returns the cluster's hosts and its maintenance. It waits for a failover, which an interrupted command may have caused.
func (r *rolling) survey(ctx context.Context) (all []*host, stored *local.HostMaintenance, err error) {
	began := time.Now()
	err = r.retry(ctx, func() error {
		s, err := r.find(ctx)
		if err == nil && r.action.kind() == local.HostMaintenance_UPGRADE {
			err = checkFloor(ctx, s.leader)
		}
		if _, waits := errors.AsType[obstacle](err); waits {
			return err
		}
		if err == nil {
			stored, err = storedMaintenance(ctx, s.leader)
		}
		if err == nil {
			all, err = listHosts(ctx, s.leader)
		}
		if err != nil && (cli.StatusOf(cli.ForScripts(err)) != cli.StatusUnreachable || time.Since(began) > cli.FailoverTime) {
			return permanent{err}
		}
		return err
	})
	return all, stored, err
}

// connectAll sets r.hosts. It waits for a host that the interrupted command has rebooted.
func (r *rolling) connectAll(ctx context.Context, all []*host, words []string, stored *local.HostMaintenance) error {
	isRebooting := stored.GetAction() == local.HostMaintenance_REBOOT && stored.Action == r.action.kind() && stored.Current().GetPhase() == local.MaintainedHost_DOWN
	return r.retry(ctx, func() (err error) {
		r.hosts, err = r.choose(ctx, all, words)
		if status := cli.StatusOf(cli.ForScripts(err)); err != nil && (!isRebooting || status == cli.StatusRefused || status == cli.StatusNotFound) {
			return permanent{err}
		}
		return err
	})
}

// announce prints the outages to expect. Before a new upgrade, it also checks who loses access, and saves the masters' state. Before a new
// reboot, it asks the user to confirm the outages.
func (r *rolling) announce(ctx context.Context, all []*host, isNew bool) error {
	left := where(r.hosts, func(h *host) bool {
		state := r.record.Host(h.address)
		return state.GetPhase() < local.MaintainedHost_RETURNED && !r.action.isComplete(h, state, state.GetBootId())
	})
	if len(left) == 0 {
		return nil
	}
	var outages []string
	if r.action.kind() == local.HostMaintenance_REBOOT {
		if err := r.await(ctx, func(ctx context.Context, s servers) (err error) {
			outages, err = r.expectedOutages(ctx, s, all, left)
			return err
		}); err != nil {
			return err
		}
	}
	r.report("%s", cmp.Or(strings.Join(outages, "\n"), "no app will be down"))
	if masters := where(all, (*host).hasMaster); len(masters) < 3 && slices.ContainsFunc(left, (*host).hasMaster) {
		r.report("the masters will pause, because the cluster has only %d: meanwhile, tasks keep running, but none starts, and commands fail", len(masters))
	}
	switch {
	case !isNew:
	case r.action.kind() == local.HostMaintenance_UPGRADE:
		if err := r.requireAccess(ctx, left); err != nil {
			return err
		}
		return r.backUp(ctx)
	case len(outages) > 0 && !r.yes:
		return terminal.Confirm("Reboot " + names(left) + "?")
	}
	return nil
}

// store begins the maintenance at the masters, unless they already have it.
func (r *rolling) store(ctx context.Context) error {
	if r.record != nil {
		return nil
	}
	return r.begin(ctx, r.action.kind(), r.target, r.hosts...)
}

// enter is like advance, but returns the host's state, which another command may have advanced further.
func (r *rolling) enter(ctx context.Context, h *host, wanted *local.MaintainedHost) (*local.MaintainedHost, error) {
	err := r.advance(ctx, h, wanted)
	return r.record.Host(h.address), err
}

// maintainNext completes the host whose turn it is.
func (r *rolling) maintainNext(ctx context.Context) error {
	if err := r.store(ctx); err != nil {
		return err
	}
	var h *host
	if err := r.await(ctx, func(ctx context.Context, s servers) error {
		all, err := listHosts(ctx, s.leader)
		h = nextHost(r.record, r.hosts, all)
		return err
	}); err != nil {
		return err
	}
	if err := r.maintain(ctx, h); err != nil {
		return fmt.Errorf("%s %s: %w", r.action.kind().Verb(), h, err)
	}
	return nil
}

// nextHost returns the chosen host whose turn it is. all has the present roles of the hosts. A missing master comes first, because the
// other masters can't go down until it has returned. The leader comes after the other masters, so that it hands over only once, and never
// to an earlier version.
func nextHost(record *local.HostMaintenance, chosen, all []*host) *host {
	rank := func(h *host) int {
		switch now := h.in(all); {
		case record.Current().GetName() == h.address:
			return 0
		case !now.hasMaster():
			return 4
		case now.master.Leading:
			return 3
		case now.master.Present:
			return 2
		}
		return 1
	}
	left := where(chosen, func(h *host) bool { return record.Host(h.address).Phase != local.MaintainedHost_DONE })
	return slices.MinFunc(left, func(a, b *host) int { return cmp.Or(rank(a)-rank(b), cli.Natural(a.address, b.address)) })
}

// maintain takes a host from any phase to DONE.
func (r *rolling) maintain(ctx context.Context, h *host) error {
	bootID, err := r.bootID(ctx, h)
	if err != nil {
		return err
	}
	state := r.record.Host(h.address)
	isNeeded := state.Phase <= local.MaintainedHost_DOWN && !r.action.isComplete(h, state, bootID)
	if isNeeded || state.Phase == local.MaintainedHost_PREPARING {
		if state, err = r.takeDown(ctx, h, bootID); err != nil {
			return err
		}
	}
	if isNeeded && state.Phase == local.MaintainedHost_DOWN {
		if err := r.action.perform(ctx, r, h, state); err != nil {
			return err
		}
		if bootID, err = r.bootID(ctx, h); err != nil {
			return err
		}
	}
	if state.Phase == local.MaintainedHost_DOWN {
		if state, err = r.enter(ctx, h, &local.MaintainedHost{Phase: local.MaintainedHost_RETURNED, BootId: bootID}); err != nil {
			return err
		}
	}
	if err := r.await(ctx, func(ctx context.Context, s servers) error {
		if err := checkServices(ctx, s, h); err != nil {
			return err
		}
		return r.checkApps(ctx, s, state.HealthyApps)
	}); err != nil {
		return err
	}
	if _, err = r.enter(ctx, h, &local.MaintainedHost{Phase: local.MaintainedHost_DONE}); err == nil {
		r.report("%s: done", h)
	}
	return err
}

// takeDown prepares a host, and waits until the host may go down.
func (r *rolling) takeDown(ctx context.Context, h *host, bootID string) (*local.MaintainedHost, error) {
	r.report("%s: preparing", h)
	preparing := &local.MaintainedHost{Phase: local.MaintainedHost_PREPARING, BootId: bootID}
	if err := r.await(ctx, func(ctx context.Context, s servers) (err error) {
		preparing.HealthyApps, err = r.healthyApps(ctx, s)
		return err
	}); err != nil {
		return nil, err
	}
	for {
		if state, err := r.enter(ctx, h, preparing); err != nil || state.Phase > local.MaintainedHost_DOWN {
			return state, err
		}
		if err := r.await(ctx, func(ctx context.Context, s servers) error { return r.checkReady(ctx, s, h) }); err == nil {
			break
		} else if !errors.Is(err, errReactivated) {
			return nil, err
		}
	}
	state, err := r.enter(ctx, h, &local.MaintainedHost{Phase: local.MaintainedHost_DOWN})
	if err != nil || state.Phase > local.MaintainedHost_DOWN {
		return state, err
	}
	return state, r.await(ctx, func(ctx context.Context, s servers) error { // A master may have failed while enter was waiting.
		all, err := listHosts(ctx, s.leader)
		return cmp.Or(err, checkQuorum(all, h.in(all)))
	})
}

const readBootID = `current=$(cat /proc/sys/kernel/random/boot_id); echo "$current"`

// bootID returns the boot ID of a host. It waits until the host is reachable, and has finished the steps of an interrupted command.
func (r *rolling) bootID(ctx context.Context, h *host) (id string, err error) {
	err = r.retry(ctx, func() (err error) {
		id, err = h.machine.Run(ctx, readBootID, nil)
		return err
	})
	return strings.TrimSpace(id), err
}
