package engine

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/simulation"
)

// Fault is a kind of fault.
type Fault uint8

// The kinds of faults, with their possible targets in brackets. Their duration is random.
const (
	// Delay delays all messages from and to a node [any node].
	Delay Fault = iota
	// Loss repeatedly breaks a node's connections, and loses the messages in transit [any node].
	Loss
	// Duplicate delivers calls of a framework twice, like an HTTP client that retries after a timeout.
	Duplicate
	// Reorder delivers calls of a framework in a different order, as is possible with several HTTP connections.
	Reorder
	// Partition separates some nodes from the others.
	Partition
	// OneWay blocks messages from some nodes to the others, but not in the opposite direction.
	OneWay
	// Crash kills an agent's process, or powers off its machine.
	Crash
	// Freeze suspends a node temporarily [any node].
	Freeze
	// Clock sets a node's clock forward or back, and later corrects it [any node].
	Clock
	// SlowDisk stalls the disk of an agent, or the storage of a framework or the masters [agent, framework,
	// coordination].
	SlowDisk
	// TornDisk kills an agent during its writes, which may then be incomplete, or a framework [agent, framework].
	TornDisk
	// Executor makes launches, checks or writes fail [agent, framework].
	Executor
	// FrameworkFailover kills a framework and restarts it.
	FrameworkFailover
	// MasterFailover kills, suspends or isolates the leading master. With a built-in quorum, the log of a master may
	// also be damaged or rolled back, or an operator repeats a command.
	MasterFailover
	// Operators reserve resources, create volumes, drain agents, plan maintenance, and set quotas and weights. They
	// revert most of this later.
	Operators
	// Outage powers off all masters. Operators start them in any order. With a built-in quorum, they may also replace,
	// copy or exchange disks, or restore a backup, and logs may be damaged.
	Outage
	// Panic makes an actor of an agent or of the leading master panic in the middle of a turn.
	Panic
	faultCount
)

// faultKinds contains the name and the effect of each kind.
var faultKinds = [faultCount]struct {
	name   string
	strike func(s *Storm)
}{
	Delay:             {"delay", (*Storm).delay},
	Loss:              {"loss", (*Storm).loss},
	Duplicate:         {"duplicate", func(s *Storm) { s.disturbCalls(simulation.Weather{Duplicate: 0.3}) }},
	Reorder:           {"reorder", func(s *Storm) { s.disturbCalls(simulation.Weather{Reorder: 0.3}) }},
	Partition:         {"partition", (*Storm).partition},
	OneWay:            {"oneway", (*Storm).oneWay},
	Crash:             {"crash", func(s *Storm) { s.crashAgent(s.AnyAgent()) }},
	Freeze:            {"freeze", func(s *Storm) { s.freeze(s.anyNode()) }},
	Clock:             {"clock", func(s *Storm) { s.clock(s.anyNode()) }},
	SlowDisk:          {"slowdisk", (*Storm).slowDisk},
	TornDisk:          {"torndisk", (*Storm).tornDisk},
	Executor:          {"executor", (*Storm).executor},
	FrameworkFailover: {"framework", func(s *Storm) { s.Kill(s.anyFramework().Node, 2*time.Minute) }},
	MasterFailover:    {"master", (*Storm).masterFailover},
	Operators:         {"operators", (*Storm).operate},
	Outage:            {"outage", (*Storm).outage},
	Panic:             {"panic", (*Storm).injectPanic},
}

func (f Fault) String() string { return faultKinds[f].name }

// impossible returns the reason why a cluster with these options can't have such faults; "" if it can.
func (f Fault) impossible(o Options) string {
	switch f {
	case Duplicate, Reorder, FrameworkFailover:
		if o.Frameworks == 0 && !slices.ContainsFunc(o.Scenarios, func(s Spec) bool { return !s.NoFramework }) {
			return "they require a framework"
		}
	case Crash, TornDisk, Executor:
		if o.Agents == 0 {
			return "they require an agent"
		}
	}
	for _, s := range o.Scenarios {
		if s.Excludes != nil && s.Excludes(f, o) != "" {
			return s.Excludes(f, o)
		}
	}
	return ""
}

// Faults is a set of kinds of faults.
type Faults uint32

// AllFaults contains all faults of the environment. Add 1<<Panic for defects of Troupe itself.
const AllFaults Faults = 1<<Panic - 1

// Has reports whether the set contains this kind.
func (fs Faults) Has(f Fault) bool { return fs&(1<<f) != 0 }

func (fs Faults) list() []Fault {
	var list []Fault
	for f := range faultCount {
		if fs.Has(f) {
			list = append(list, f)
		}
	}
	return list
}

// Possible returns the faults that a cluster with these options can have.
func (fs Faults) Possible(o Options) Faults {
	for _, f := range fs.list() {
		if f.impossible(o) != "" {
			fs &^= 1 << f
		}
	}
	return fs
}

// String returns the format that ParseFaults parses.
func (fs Faults) String() string {
	switch fs {
	case 0:
		return "none"
	case AllFaults:
		return "all"
	case AllFaults | 1<<Panic:
		return "all,panic"
	}
	return strings.Join(fs.names(), ",")
}

func (fs Faults) names() (names []string) {
	for _, f := range fs.list() {
		names = append(names, f.String())
	}
	return names
}

// ParseFaults parses "none" or a comma-separated list of kinds, in which "all" stands for AllFaults.
func ParseFaults(text string) (Faults, error) {
	if text == "none" || text == "" {
		return 0, nil
	}
	var fs Faults
	names := Faults(1<<faultCount - 1).names()
	for name := range strings.SplitSeq(text, ",") {
		if strings.TrimSpace(name) == "all" {
			fs |= AllFaults
			continue
		}
		f := slices.Index(names, strings.TrimSpace(name))
		if f < 0 {
			return 0, fmt.Errorf("unknown type of fault %q: expected all, none, or a list of %s", name, strings.Join(names, ","))
		}
		fs |= 1 << f
	}
	return fs, nil
}
