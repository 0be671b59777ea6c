package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/cmd/chaos/internal/ledger"
	"github.com/troupe-project/troupe/cmd/chaos/internal/world"
)

// fault is a type of failure with its duration.
type fault struct {
	name string
	// lasts is the time between the failure and its repair.
	lasts time.Duration
	// strike injects the fault, and returns a function that repairs it.
	strike func(s *scene) (repair func() error, err error)
}

// scene contains what faults act on in one round.
type scene struct {
	*cluster
	ctx  context.Context
	dice *rand.Rand
	out  io.Writer
	// logLost means that a master has lost its log in this round.
	logLost bool
}

// Durations of faults, from too short to be detected to longer than all timeouts.
const (
	blink     = time.Second
	expiry    = sessionTimeout + 2*time.Second
	lost      = outOfReach + 2*time.Second
	forgotten = 15 * time.Second // longer than nodes wait for messages from each other
)

// faults contains the faults that are possible in every cluster.
var faults = []fault{
	{"leader-killed", blink, killed((*scene).leadingMaster)},
	{"leader-restarted", blink, restarted((*scene).leadingMaster)},
	{"leader-frozen", expiry, frozen((*scene).leadingMaster)},
	{"leader-frozen-briefly", blink, frozen((*scene).leadingMaster)},
	{"standby-killed", blink, killed((*scene).standbyMaster)},
	{"all-masters-killed", blink, killed((*scene).allMasters)},
	{"quorum-of-masters-killed", expiry, killed((*scene).twoMasters)},
	{"leader-without-agents", lost, disconnected(at((*scene).leadingMaster), agentsAndFrameworks)},
	{"leader-isolated", expiry, disconnected(at((*scene).leadingMaster), allOtherHosts)},
	{"leader-unheard", expiry, blockOutgoing(at((*scene).leadingMaster))},
	{"leader-deaf", expiry, blockIncoming(at((*scene).leadingMaster))},
	{"leader-disk-full", blink, diskFull((*scene).leadingMaster)},
	{"agent-killed", blink, killed((*scene).oneAgent)},
	{"agent-restarted", blink, restarted((*scene).oneAgent)},
	{"agent-frozen", blink, frozen((*scene).oneAgent)},
	{"agent-frozen-until-unreachable", lost, frozen((*scene).oneAgent)},
	{"agent-killed-until-unreachable", lost, killed((*scene).oneAgent)},
	{"agent-isolated", lost, disconnected(at((*scene).oneAgent), allOtherHosts)},
	{"agent-without-leader", lost, disconnected(at((*scene).oneAgent), at((*scene).leadingMaster))},
	{"agent-unheard", lost, blockOutgoing(at((*scene).oneAgent))},
	{"agent-deaf", lost, blockIncoming(at((*scene).oneAgent))},
	{"agent-disk-full", 2 * blink, diskFull((*scene).oneAgent)},
	{"all-agents-killed", blink, killed((*scene).allAgents)},
	{"framework-killed", blink, killed((*scene).oneFramework)},
	{"framework-frozen", expiry, frozen((*scene).oneFramework)},
	{"framework-isolated", forgotten, disconnected(at((*scene).oneFramework), allOtherHosts)},
	{"framework-deaf", expiry, blockIncoming(at((*scene).oneFramework))},
	{"one-pair-parted", lost, disconnected(anyHost, anyHost)},
	{"halves", expiry, disconnected(half, allOtherHosts)},
	{"leader-and-agent-killed", blink, killed((*scene).leaderAndAgent)},
	{"everything-killed", blink, killed((*scene).everything)},
}

func faultNamed(name string) (fault, error) {
	for _, f := range slices.Concat(faults, zooKeeperFaults, quorumFaults, clockFaults) {
		if f.name == name {
			return f, nil
		}
	}
	return fault{}, fmt.Errorf("unknown fault %q", name)
}

// errNobody means that there is currently no process or host that the fault can affect.
var errNobody = errors.New("no process is available for this fault")

// victims selects the processes that a fault affects.
type victims func(*scene) ([]*process, error)

func (s *scene) leadingMaster() ([]*process, error) {
	leader, err := s.leader(s.ctx)
	return []*process{leader}, err
}

func (s *scene) standbyMaster() ([]*process, error) {
	leader, err := s.leader(s.ctx)
	if err != nil {
		return nil, err
	}
	for _, i := range s.dice.Perm(len(s.masters)) {
		if s.masters[i] != leader {
			return s.masters[i : i+1], nil
		}
	}
	return nil, errNobody
}

func (s *scene) twoMasters() ([]*process, error) {
	i := s.dice.IntN(masters)
	return []*process{s.masters[i], s.masters[(i+1)%masters]}, nil
}

func (s *scene) leaderAndAgent() ([]*process, error) {
	leader, err := s.leadingMaster()
	return append(leader, s.agents[s.dice.IntN(agents)]), err
}

func (s *scene) oneAgent() ([]*process, error)     { return pick(s, s.agents), nil }
func (s *scene) oneFramework() ([]*process, error) { return pick(s, s.frameworks), nil }
func (s *scene) allMasters() ([]*process, error)   { return s.masters, nil }
func (s *scene) allAgents() ([]*process, error)    { return s.agents, nil }
func (s *scene) everything() ([]*process, error)   { return s.daemons(), nil }

func pick(s *scene, from []*process) []*process {
	i := s.dice.IntN(len(from))
	return from[i : i+1]
}

// killed kills processes with SIGKILL, and restarts them at the end.
func killed(whom victims) func(*scene) (func() error, error) {
	return faultOnEach(whom, func(p *process) error { p.kill(); return nil }, (*process).restartIfExited)
}

// restarted stops processes with SIGTERM, as in an upgrade, and restarts them at the end.
func restarted(whom victims) func(*scene) (func() error, error) {
	return faultOnEach(whom, func(p *process) error { p.stop(syscall.SIGTERM); return nil }, (*process).restartIfExited)
}

// frozen suspends processes. They neither respond nor close connections, and continue normally at the end.
func frozen(whom victims) func(*scene) (func() error, error) {
	return faultOnEach(whom, func(p *process) error { p.freeze(); return nil }, func(p *process) error { p.thaw(); return nil })
}

// diskFull fills the disk that contains a daemon's files. A master may exit because of this.
func diskFull(whom victims) func(*scene) (func() error, error) {
	return func(s *scene) (func() error, error) {
		since := ledger.Now()
		return faultOnEach(whom, func(p *process) error {
			p.allowExit(true)
			return p.disk.Fill()
		}, func(p *process) error {
			defer p.allowExit(false)
			s.book.Excuse(p.host.Address, since, ledger.Now().Add(s.patience))
			return errors.Join(p.disk.Free(), p.restartIfExited())
		})(s)
	}
}

// faultOnEach injects a fault into each selected process, and repairs all of them at the end.
func faultOnEach(whom victims, strike, repair func(*process) error) func(*scene) (func() error, error) {
	return func(s *scene) (func() error, error) {
		chosen, err := whom(s)
		if err != nil {
			return nil, err
		}
		s.say("%v", names(hostsOf(chosen...)))
		for _, p := range chosen {
			if err := strike(p); err != nil {
				return nil, err
			}
		}
		return func() error {
			var failed []error
			for _, p := range chosen {
				failed = append(failed, repair(p))
			}
			return errors.Join(failed...)
		}, nil
	}
}

// clockFaults contains changes of the machine's clock. They must be requested explicitly, because they affect all other
// processes on the machine.
var clockFaults = []fault{
	{"clock-forward", expiry, clockSet(time.Hour)},
	{"clock-back", expiry, clockSet(-time.Hour)},
}

// clockSet changes the clock by a duration, and reverts the change at the end.
func clockSet(by time.Duration) func(*scene) (func() error, error) {
	return func(*scene) (func() error, error) {
		return func() error { return turnClock(-by) }, turnClock(by)
	}
}

func turnClock(by time.Duration) error {
	to := unix.NsecToTimespec(time.Now().Add(by).UnixNano())
	if err := unix.ClockSettime(unix.CLOCK_REALTIME, &to); err != nil {
		return fmt.Errorf("change the machine's clock by %v: %w", by, err)
	}
	return nil
}

// chooser selects the hosts on one side of a partition. opposite contains those on the other side if they are already
// selected.
type chooser func(s *scene, opposite []*world.Host) ([]*world.Host, error)

// at selects the hosts of processes.
func at(whom victims) chooser {
	return func(s *scene, _ []*world.Host) ([]*world.Host, error) {
		processes, err := whom(s)
		if err != nil {
			return nil, err
		}
		return hostsOf(processes...), nil
	}
}

func otherMasters(s *scene, opposite []*world.Host) ([]*world.Host, error) {
	return slices.DeleteFunc(slices.Clone(s.masterHosts), func(h *world.Host) bool { return slices.Contains(opposite, h) }), nil
}

func zooKeepers(s *scene, _ []*world.Host) ([]*world.Host, error) { return s.zkHosts, nil }

func leadingZooKeeper(s *scene, _ []*world.Host) ([]*world.Host, error) {
	i := s.zk.Leader(s.ctx)
	if i < 0 {
		return nil, errNobody
	}
	return s.zkHosts[i : i+1], nil
}

func agentsAndFrameworks(s *scene, _ []*world.Host) ([]*world.Host, error) {
	return append(hostsOf(s.agents...), hostsOf(s.frameworks...)...), nil
}

func allOtherHosts(s *scene, opposite []*world.Host) ([]*world.Host, error) {
	return s.network.Others(opposite...), nil
}

// anyHost selects a random host that is not on the other side.
func anyHost(s *scene, opposite []*world.Host) ([]*world.Host, error) {
	others := s.network.Others(opposite...)
	i := s.dice.IntN(len(others))
	return others[i : i+1], nil
}

// half selects a random half of all hosts.
func half(s *scene, _ []*world.Host) ([]*world.Host, error) {
	var chosen []*world.Host
	for _, i := range s.dice.Perm(len(s.network.Hosts))[:len(s.network.Hosts)/2] {
		chosen = append(chosen, s.network.Hosts[i])
	}
	return chosen, nil
}

// disconnected drops all packets between two groups of hosts, in both directions.
func disconnected(one, other chooser) func(*scene) (func() error, error) {
	return cut(one, other, (*world.Network).Part)
}

// blockOutgoing drops all packets from the selected hosts. They still receive packets.
func blockOutgoing(whom chooser) func(*scene) (func() error, error) {
	return cut(whom, allOtherHosts, func(_ *world.Network, silenced, others []*world.Host) error {
		return dropPackets(others, silenced)
	})
}

// blockIncoming drops all packets to the selected hosts. Others still receive their packets.
func blockIncoming(whom chooser) func(*scene) (func() error, error) {
	return cut(whom, allOtherHosts, func(_ *world.Network, blockIncoming, others []*world.Host) error {
		return dropPackets(blockIncoming, others)
	})
}

func dropPackets(hosts, senders []*world.Host) error {
	for _, h := range hosts {
		if err := h.Deafen(senders...); err != nil {
			return err
		}
	}
	return nil
}

func cut(one, other chooser, how func(n *world.Network, one, other []*world.Host) error) func(*scene) (func() error, error) {
	return func(s *scene) (func() error, error) {
		first, err := one(s, nil)
		if err != nil {
			return nil, err
		}
		second, err := other(s, first)
		if err != nil {
			return nil, err
		}
		s.say("%s | %s", names(first), names(second))
		return s.network.Heal, how(s.network, first, second)
	}
}

func names(hosts []*world.Host) (list []string) {
	for _, h := range hosts {
		list = append(list, h.Name)
	}
	return list
}
