package network

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/network/internal/firewall"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

const (
	// retryInterval is the pause after a failure. Without GuardOptions.TableChanged, it is also the time between two polls of the
	// table.
	retryInterval = time.Second
	// reportInterval is the time after which the host is read and reported without an event.
	reportInterval = 15 * time.Second
	// reportTimeout limits one report, for which a launch may wait.
	reportTimeout = 5 * time.Second
	// repairTime is the time in which the exceptions for containers return after a reload of the firewall.
	repairTime = 2 * time.Second
	// reloadTime is how long a firewall can close all ports while its rules are loaded.
	reloadTime = 10 * time.Second
	// combineTime combines the changes of containers that start or end at the same time.
	combineTime = 100 * time.Millisecond
)

// Guard maintains the packet filters in the network namespaces of an agent's containers. They separate confined containers
// from other groups, and close private ports to clients outside the cluster. guardpolicy.go contains the rules.
//
// Guarantees:
//   - A container of the built-in engine has its filter before its first process starts.
//   - Without a master, filters stay as they are, also after a restart of the agent. Those of new containers close what
//     the agent doesn't know.
//
// The methods of a nil Guard do nothing.
type Guard struct {
	options GuardOptions
	// changed makes Run read the host and update the filters.
	changed chan struct{}
	// These are held during a report and during readHost, so that an older result never replaces a newer one.
	reporting, reading sync.Mutex

	mu         sync.Mutex
	containers map[string]*guarded // by container.Key
	host       hostNetwork
	reported   routing.PortReport
	// table is nil until a master has sent one, and while no container depends on it.
	table *routing.PortTable
}

// GuardOptions configures a Guard.
type GuardOptions struct {
	// Ranges are the first and last ports of the ranges in the agent's resources.
	Ranges [][2]uint16
	// ClosePrivate is HostPorts.ClosePrivate. It also applies to containers that were started without it.
	ClosePrivate bool
	// NetworkRange returns the range of the network "troupe"; an invalid one if it is unknown. It can be nil.
	NetworkRange func() netip.Prefix
	// AgentID returns "" until the agent has registered.
	AgentID func() string
	// Report passes a report to the leading master, and returns the requested table. The table is nil if the guard already has it, or
	// needs none.
	Report func(context.Context, routing.PortReport) (*routing.PortTable, error)
	// TableChanged makes the guard call Report; nil: it polls while a container depends on the table.
	TableChanged <-chan struct{}
	// Enter opens services of the agent in the network of a new or recovered container, and Remove calls leave. Both can be nil.
	Enter func(GuardedContainer) (leave func(), err error)
	Log   zerolog.Logger
}

// GuardedContainer is a container with its own network namespace.
type GuardedContainer struct {
	Order     *local.LaunchContainer
	Addresses []netip.Addr
	// InEngine means that a Docker engine runs the container.
	InEngine bool
	// Namespace opens its network namespace. The file is nil if the container has exited.
	Namespace func() (*os.File, error)

	// uid is the user of a container without a namespace, and otherwise 0; see guarduser.go.
	uid uint32
}

// NewGuard returns a guard without containers. Call Run when the functions in the options work.
func NewGuard(options GuardOptions) *Guard {
	return &Guard{options: options, changed: make(chan struct{}, 1), containers: map[string]*guarded{}}
}

// Add writes the filter of a new container, and maintains it until Remove.
func (g *Guard) Add(ctx context.Context, added GuardedContainer) error {
	if g == nil {
		return nil
	}
	c := g.newGuarded(added, false)
	if c.needsFilter() { // The container may have brought a bridge with it.
		if err := g.readHost(); err != nil {
			return err
		}
	}
	if err := g.enter(c); err != nil {
		return err
	}
	g.mu.Lock()
	g.containers[container.Key(c.Order.GetContainerId())] = c
	lacksTable := g.lacksTable(c)
	g.mu.Unlock()
	defer g.notify()
	if lacksTable {
		g.report(ctx) // After an error, the filter closes more than necessary until Run gets the table.
	}
	return g.update(c)
}

// Recover is like Add for a running container. Its filter, if it has one, stays until a master has sent the table.
func (g *Guard) Recover(running GuardedContainer) {
	if g == nil {
		return
	}
	c, key := g.newGuarded(running, true), container.Key(running.Order.GetContainerId())
	if err := g.enter(c); err != nil {
		g.options.Log.Error().Err(err).Str("container", key).Msg("failed to serve a recovered container")
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.containers[key] = c
	g.notify()
}

func (g *Guard) enter(c *guarded) (err error) {
	if g.options.Enter != nil && c.uid == 0 {
		c.leave, err = g.options.Enter(c.GuardedContainer)
	}
	return err
}

// Remove forgets a container, if it is known.
func (g *Guard) Remove(id *mesos.ContainerID) {
	if g == nil {
		return
	}
	g.mu.Lock()
	c := g.containers[container.Key(id)]
	delete(g.containers, container.Key(id))
	g.mu.Unlock()
	if c == nil {
		return
	}
	if c.leave != nil {
		c.leave()
	}
	if g.notify(); c.uid != 0 {
		if err := g.updateUser(c); err != nil {
			g.options.Log.Error().Err(err).Msg("failed to remove a packet filter")
		}
	}
}

func (g *Guard) notify() {
	select {
	case g.changed <- struct{}{}:
	default:
	}
}

// Run reports the host to the leading master and updates the filters, until ctx ends.
func (g *Guard) Run(ctx context.Context) {
	unsubscribe, _ := firewall.Subscribe(g.changed) // Without events, the host is still read after each reportInterval.
	defer unsubscribe()
	var read, due time.Time
	var failed, unreported error
	for isOutdated := true; ctx.Err() == nil; {
		var unread error
		if isOutdated || time.Since(read) >= reportInterval {
			unread, read, isOutdated = g.readHost(), time.Now(), true
		}
		if time.Until(due) <= 0 || unreported == nil && g.hasNews() {
			var hasTable bool
			hasTable, unreported = g.report(ctx)
			isOutdated, due = isOutdated || hasTable, time.Now().Add(reportInterval)
			if unreported != nil || g.options.TableChanged == nil && g.newReport().NeedsTable {
				due = time.Now().Add(retryInterval)
			}
		}
		if isOutdated {
			err := cmp.Or(g.updateAll(), unread)
			if err != nil && (failed == nil || err.Error() != failed.Error()) {
				g.options.Log.Error().Err(err).Msg("failed to update the packet filters of containers; retrying")
			}
			failed = err
		}
		if failed != nil {
			due = time.Now().Add(min(time.Until(due), retryInterval))
		}
		isOutdated = failed != nil
		select {
		case <-ctx.Done():
		case <-time.After(time.Until(due)):
		case <-g.options.TableChanged:
			due = time.Now()
		case <-g.changed:
			time.Sleep(combineTime)
			isOutdated = true
		}
	}
}

// readHost reads the addresses and the firewall of the host.
func (g *Guard) readHost() error {
	g.reading.Lock()
	defer g.reading.Unlock()
	current, err := readHostNetwork()
	if err != nil {
		return fmt.Errorf("read the addresses of the host: %w", err)
	}
	current.hasFirewall, err = firewall.RejectsIncoming()
	if closed, err := firewall.ClosedPorts(current.entrances); err == nil {
		current.closedPorts = closed
		current.machine, _ = os.Hostname() // Without a name, the ports aren't reported.
	}
	if current.hasContainers {
		current.obstacles, _ = firewall.Obstacles() // After an error, the next change reads them again.
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if err != nil { // The kernel has no nftables, or the rules have changed while they were read.
		current.hasFirewall = g.host.hasFirewall
	}
	if current.obstructedSince = g.host.obstructedSince; len(g.host.obstacles) == 0 {
		current.obstructedSince = time.Now()
	}
	if current.closedSince = g.host.closedSince; !g.host.closedPorts.Contains(current.closedPorts) {
		current.closedSince = time.Now()
	}
	g.host = current
	return nil
}

// Troubles returns the firewalls of the host that cut containers off.
func (g *Guard) Troubles(context.Context) (found []*trouble.Trouble) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.host.obstructedSince) < repairTime {
		return nil
	}
	for _, obstacle := range g.host.obstacles {
		found = append(found, &trouble.Trouble{
			Kind: "firewall_blocks", Text: obstacle.Problem,
			Next: text.ShellLine("sudo sh -c " + text.ShellLine(obstacle.Remedy)), OnHost: true,
		})
	}
	return found
}

// hasNews reports whether the next report differs from the last one that a master has received.
func (g *Guard) hasNews() bool {
	next := g.newReport()
	g.mu.Lock()
	defer g.mu.Unlock()
	next.Version = g.reported.Version
	return !reflect.DeepEqual(next, g.reported)
}

func (g *Guard) dependsOnTable(c *guarded) bool {
	return c.isConfined || len(g.clusterOnlyPorts(c)) > 0
}

func (g *Guard) lacksTable(c *guarded) bool {
	return g.dependsOnTable(c) && (g.table == nil || c.isConfined && slices.ContainsFunc(routing.Visible(c.groups), func(group string) bool {
		_, isKnown := g.table.Open[group]
		return !isKnown
	}))
}

// report sends a report to the leading master, and reports whether the table has changed.
func (g *Guard) report(ctx context.Context) (differs bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	g.reporting.Lock()
	defer g.reporting.Unlock()
	report := g.newReport()
	table, err := g.options.Report(ctx, report)
	if err != nil {
		g.options.Log.Debug().Err(err).Msg("failed to report the host's network to the master")
		return false, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.reported = report; !report.NeedsTable {
		g.table = nil
	} else if table != nil {
		g.table = completeTable(table, g.table)
	}
	return table != nil, nil
}

func (g *Guard) newReport() routing.PortReport {
	g.mu.Lock()
	defer g.mu.Unlock()
	report := routing.PortReport{Addresses: g.host.outer, HasFirewall: g.host.hasFirewall, ClosesPrivatePorts: g.options.ClosePrivate}
	if len(g.host.closedPorts) == 0 || time.Since(g.host.closedSince) >= reloadTime {
		report.Machine = g.host.machine
		for _, closed := range g.host.closedPorts {
			report.ClosedPorts = append(report.ClosedPorts, [2]uint16{uint16(closed.Begin), uint16(closed.End)})
		}
	}
	for _, c := range g.containers {
		if report.NeedsTable = report.NeedsTable || g.dependsOnTable(c); c.isConfined {
			report.Groups = append(report.Groups, routing.Visible(c.groups)...)
		}
	}
	slices.Sort(report.Groups)
	if report.Groups = slices.Compact(report.Groups); g.table != nil {
		report.Version = g.table.Version
	}
	return report
}

func (g *Guard) updateAll() (err error) {
	g.mu.Lock()
	all := slices.Collect(maps.Values(g.containers))
	g.mu.Unlock()
	for _, c := range all {
		err = cmp.Or(err, g.update(c))
	}
	return err
}

// update writes the filter of a container if it has changed.
func (g *Guard) update(c *guarded) error {
	if c.uid != 0 {
		return g.updateUser(c)
	}
	if !c.needsFilter() {
		return nil
	}
	c.writing.Lock()
	defer c.writing.Unlock()
	g.mu.Lock()
	policy, waits := g.policyOf(c), c.isUnread && g.lacksTable(c)
	g.mu.Unlock()
	if waits || !c.isUnread && reflect.DeepEqual(policy, c.written) {
		return nil
	}
	namespace, err := c.Namespace()
	if namespace != nil {
		defer namespace.Close()
		err = policy.Write(int(namespace.Fd()), !c.isUnread && c.written.IsEmpty())
	}
	if err != nil {
		return fmt.Errorf("write the packet filter of the container %s, which needs root and nftables with the modules nft_ct, nft_nat and nft_reject_inet: %w",
			container.Key(c.Order.GetContainerId()), err)
	}
	c.written, c.isUnread = policy, false
	return nil
}
