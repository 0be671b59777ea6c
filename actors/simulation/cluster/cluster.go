package cluster

import (
	"context"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/sdk"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/internal/engine"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Cluster is a simulated world with a Troupe cluster.
type Cluster struct {
	World *simulation.World
	// Options are the options that New has received.
	Options Options

	engine *engine.Cluster
}

// New returns a cluster in which nothing has happened yet. It returns the same errors as Options.Validate, except for
// faults without a possible target: AddFramework can still add one, and Run checks this again.
func New(options Options) (*Cluster, error) {
	c, err := engine.New(options)
	if err != nil {
		return nil, err
	}
	return &Cluster{World: c.World, Options: options, engine: c}, nil
}

// Guest is a framework of the caller. It has the methods of its simulation.Node, such as Crash and Restart. Its method Outcome returns the
// framework's result; nil if it has not finished, or was restarted.
type Guest = engine.Guest

// AddFramework adds a framework on its own node, where it is affected by faults like the others. After a crash, it
// restarts with its ID and a new scheduler, like a supervised process. It also restarts one second after its master or
// its store has ended it. Data that the scheduler needs after a restart must be stored (framework.Restoring) or kept by
// newScheduler. The store has latency, and fails like a disk. A caller that crashes the node must also restart it: Run
// only ends its own faults. A framework that belongs to a group (framework.SetGroup) is confined, like that of a deployer.
//
// The default for the User in info is root. Run fails with the master's reason if it refuses the first subscription. The cluster gets
// Marathon when the framework asks for a volume.
func (c *Cluster) AddFramework(info *mesos.FrameworkInfo, newScheduler func() framework.Scheduler) *Guest {
	return c.engine.AddFramework(info, newScheduler)
}

// AddProgram is like AddFramework for the scheduler of a program and its children. A panic of a child fails the run only
// with the policy EndProcess. executors.AddProgram adds the program's executor.
func (c *Cluster) AddProgram(info *mesos.FrameworkInfo, program sdk.Program) *Guest {
	return c.engine.AddProgram(info, program)
}

// AddClient adds a node that reaches the actors of a program as a process with driver.Connect does: it can connect to them, and they can
// only respond. Spawn actors of the kinds on it. Faults affect its links, but not the node itself.
func (c *Cluster) AddClient(program *Guest, kinds map[actors.Kind]actors.Spec) *simulation.Node {
	return c.engine.AddClient(program, kinds)
}

// Drain drains the agent of a host, such as agent-0, like `troupe drain`, and reactivates it after the duration. The drain waits for the
// members of sets. Call it during the run, with World.After. The run fails if the host doesn't exist.
func (c *Cluster) Drain(host string, duration time.Duration) { c.engine.Drain(host, duration) }

// PowerOff turns off a host without notice, which ends its tasks, and starts it again after the duration. Call it like Drain.
func (c *Cluster) PowerOff(host string, duration time.Duration) { c.engine.PowerOff(host, duration) }

// Leader returns the node of the leading master; nil if there is none.
func (c *Cluster) Leader() *simulation.Node { return c.engine.Leader() }

// Progress has the Elapsed and Total virtual time of a run, the numbers of its Events and Faults, and whether its Calm has begun.
type Progress = engine.Progress

// Progress returns the current progress of the run.
func (c *Cluster) Progress() Progress { return c.engine.Progress() }

// Run executes the storm, the calm and the final checks. It returns the first violation, or an error if ctx is
// canceled. Run frequently calls tell, which may be nil.
func (c *Cluster) Run(ctx context.Context, tell func(Progress)) error { return c.engine.Run(ctx, tell) }

// Count is the number N of faults of the kind Fault.
type Count = engine.Count

// Faults returns the number of faults so far, by kind.
func (c *Cluster) Faults() []Count { return c.engine.Faults() }
