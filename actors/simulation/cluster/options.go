package cluster

import "github.com/troupe-project/troupe/actors/simulation/internal/engine"

// Options are the options of a run. Their method Validate describes the first impossible one.
//
//	Seed             determines all random choices
//	Masters, Agents  the numbers of nodes, including standby masters
//	Frameworks       the number of frameworks with random goals, in addition to those of AddFramework
//	Quorum           enables the masters' built-in quorum, which replaces the coordination service
//	Network          provides the network "troupe"
//	Secrets          the names of the secrets that exist, such as lab/token
//	NamedVolumes     the names of the volumes that exist on the host agent-0, such as lab/data
//	Storm, Calm      the duration of the phase with faults, and the time to converge afterwards
//	Faults, Pause    the kinds of faults, and the average time between them (default: DefaultPause)
//	Recorders        recorders and checkers, such as checks.New()
//	Encode           encodes and decodes the messages between nodes, which is slower
//	MasterConfig     settings of the masters that differ from the defaults
type Options = engine.Options

const (
	// DefaultPause is the default of Options.Pause.
	DefaultPause = engine.DefaultPause
	// DefaultCalm is a value for Options.Calm that is longer than the longest recovery.
	DefaultCalm = engine.DefaultCalm
	// GarbagePercent is the recommended GOGC for simulations.
	GarbagePercent = engine.GarbagePercent
)

// Fault is a kind of fault.
type Fault = engine.Fault

// The kinds of faults. docs/frameworks/simulation.md describes their effects.
const (
	Delay             = engine.Delay
	Loss              = engine.Loss
	Duplicate         = engine.Duplicate
	Reorder           = engine.Reorder
	Partition         = engine.Partition
	OneWay            = engine.OneWay
	Crash             = engine.Crash
	Freeze            = engine.Freeze
	Clock             = engine.Clock
	SlowDisk          = engine.SlowDisk
	TornDisk          = engine.TornDisk
	Executor          = engine.Executor
	FrameworkFailover = engine.FrameworkFailover
	MasterFailover    = engine.MasterFailover
	Operators         = engine.Operators
	Outage            = engine.Outage
	Panic             = engine.Panic
)

// Faults is a set of kinds of faults, such as 1<<Crash | 1<<Partition. Its method Possible returns those that a cluster with given options
// can have.
type Faults = engine.Faults

// AllFaults contains all faults of the environment. Add 1<<Panic for defects of Troupe itself.
const AllFaults = engine.AllFaults

// ParseFaults parses "none" or a comma-separated list of kinds, in which "all" stands for AllFaults.
func ParseFaults(text string) (Faults, error) { return engine.ParseFaults(text) }
