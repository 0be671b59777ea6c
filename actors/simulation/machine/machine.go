// Package machine simulates the host of an agent. It replaces isolation/container, isolation/check and
// isolation/checkpoint by actors in the agent's node that use the same messages. A Machine contains the state that a
// real host would keep after the node crashes.
//
//	agent, executors  <->  containers   processes that run for a virtual time and exit according to their command (program.go)
//	executors         <->  checks       health checks of these processes
//	agent             <->  checkpoint   a disk that can be slow, full, or incomplete after a crash
//
// It has the same guarantees as the real components:
//   - Every LaunchContainer has one response. After ContainerLaunched, ContainerTerminated is sent once, to the
//     launcher or the last waiter. Nested containers stop before their parent.
//   - Containers with the setting checkpoint survive a crash of the node, and others don't. A reboot stops all.
//   - After CheckpointStored without an error, the content survives any crash. Responses are sent in the order of
//     requests. A write that a crash interrupts may be incomplete, as on a real file system, without an error.
//
// Pace and Faults determine durations and failures, and can be changed at any time. Random decisions use the dice of
// the actors.
package machine

import (
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation/internal/volumedisk"
	"github.com/troupe-project/troupe/messages/routing"
)

// The kinds of a machine's actors. Spawn each of them once in every life of the node, with any name and without a
// config.
const (
	Containers actors.Kind = "containers"
	Checks     actors.Kind = "checks"
	Checkpoint actors.Kind = "checkpoint"
)

// Machine is the part of a host's state that survives the agent's process. Only the actors of one simulated node use
// it.
type Machine struct {
	// Pace and Faults apply to all operations that start from now on.
	Pace   Pace
	Faults Faults
	// Secrets contains the names of the secrets that the masters provide.
	Secrets []string
	// HasRouter means that containers can join the network troupe.
	HasRouter bool

	workDir string
	clock   func() time.Time
	boots   int
	pids    uint32

	containers map[string]*container
	reported   []*container // containers whose end was reported recently
	disk       *disk
	transfers  transfers
	peer       func(address string) volumedisk.Disk
}

// Pace contains the durations of operations.
type Pace struct {
	// Launch is the time from LaunchContainer to a running process, without downloads.
	Launch Span
	// End is the time to clean up a container after its process has ended.
	End Span
	// Forget is how long an exit status remains available after the agent was notified, since the agent may crash
	// before it has stored the result. Real containers keep it for a minute.
	Forget time.Duration
	// Check is the overhead of a check in addition to the time for its command.
	Check Span
	// Sync is the time to make a batch of writes durable.
	Sync Span
}

// DefaultPace corresponds to an idle machine with a solid-state disk.
var DefaultPace = Pace{
	Launch: Span{20 * time.Millisecond, 200 * time.Millisecond},
	End:    Span{time.Millisecond, 20 * time.Millisecond},
	Check:  Span{time.Millisecond, 50 * time.Millisecond},
	Sync:   Span{time.Millisecond, 10 * time.Millisecond},
}

// Faults are the faults of a machine. The zero value means none.
type Faults struct {
	// LaunchFails, ChecksFail and StoresFail are the shares of failing requests, from 0 to 1.
	LaunchFails, ChecksFail, StoresFail float64
	// DiskFull lets every write fail that needs space.
	DiskFull bool
	// DiskStalls is added to the duration of every sync.
	DiskStalls time.Duration
	// Tears allows incomplete writes after a crash. Otherwise, interrupted writes have no effect.
	Tears bool
}

// Span is a range of durations with a uniform distribution, including both ends.
type Span struct{ Min, Max time.Duration }

func (s Span) draw(dice *actors.Dice) time.Duration {
	if s.Max <= s.Min {
		return s.Min
	}
	return s.Min + time.Duration(dice.Uint64()%uint64(s.Max-s.Min+1))
}

// New creates a new machine for an agent with this --work_dir. The clock determines the duration of processes; nil
// means the node's clock.
func New(workDir string, clock func() time.Time) *Machine {
	return &Machine{
		Pace: DefaultPace, workDir: workDir, clock: clock, boots: 1,
		containers: map[string]*container{}, disk: newDisk(workDir),
	}
}

// AgentID returns the ID of the machine's agent, or "" if it has none yet.
func (m *Machine) AgentID() string { return m.disk.latest }

// Reboot ends all processes. Call it while the node is down.
func (m *Machine) Reboot() {
	m.boots++
	m.reported = nil
	for _, ct := range m.containers { // any order: each is independent
		ct.reboot()
	}
}

// Kinds returns the actors of this machine, for registration on its node.
func (m *Machine) Kinds() map[actors.Kind]actors.Spec {
	return map[actors.Kind]actors.Spec{
		Containers: m.spec(func() actors.Actor { return &containers{machine: m} }),
		Checks:     m.spec(func() actors.Actor { return &checks{machine: m, pending: map[uint64]pendingCheck{}} }),
		Checkpoint: m.spec(func() actors.Actor { return &checkpoint{machine: m} }),
	}
}

// spec ends the node if one of these actors panics, since this is an error in the simulation and not a simulated fault.
func (m *Machine) spec(build func() actors.Actor) actors.Spec {
	return actors.Spec{OnPanic: actors.EndProcess, New: func(actors.Message) actors.Actor { return build() }}
}

func (m *Machine) now(ctx actors.Context) time.Time {
	if m.clock != nil {
		return m.clock()
	}
	return ctx.Now()
}

// fails randomly decides whether an operation with this probability of failure fails.
func fails(dice *actors.Dice, share float64) bool { return share > 0 && dice.Float64() < share }

// Tasks iterates over the IDs of all tasks with a running process, in any order. This doesn't depend on the agent's
// state.
func (m *Machine) Tasks(yield func(id string) bool) {
	for _, ct := range m.containers { // any order: as documented
		over := ct.exited || !ct.ends.IsZero() && !ct.ends.After(m.clock())
		if id := ct.order.GetTaskId().GetValue(); ct.pid != 0 && !over && id != "" && !yield(id) {
			return
		}
	}
}

// Members returns the containers on the network "troupe" that have not exited, by container ID.
func (m *Machine) Members() map[string]*routing.Member {
	members := map[string]*routing.Member{}
	for key, ct := range m.containers { // any order: the result is a map
		if member := routing.MemberOf(ct.order.GetContainer(), m.AgentID(), key); member != nil && !ct.exited {
			members[key] = member
		}
	}
	return members
}
