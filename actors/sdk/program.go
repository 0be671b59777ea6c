// Package sdk describes a framework as one value: its scheduler, its executor, and the actors that they spawn.
//
//	program := sdk.Program{
//		Scheduler: func() framework.Scheduler { return &scheduler{} },
//		Executor:  func() custom.Executor { return &mapper{} },
//		Actors:    map[actors.Kind]actors.Spec{"mapreduce.reducer": actors.SpecOf(actors.Restart, newReducer)},
//	}
//
// All environments take this value:
//
//	driver.RunProgram(ctx, options, program)              // the scheduler's process
//	driver.RunProgramExecutor(ctx, options, program)      // an executor's process
//	master.SpawnProgram(name, options, program)           // the node of a master
//	c.AddProgram(info, program)                           // a simulated cluster
//	executors.AddProgram(c.World, command, program, work) // its agents
//	replaytest.CheckProgram(t, path, program)             // a recording of any of these
//
// cmd/examples/mapreduce is a complete program, which docs/frameworks/programs.md explains.
package sdk

import (
	"fmt"
	"maps"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/executor/custom"
	"github.com/troupe-project/troupe/actors/framework"
)

// Program describes the actors of a framework. Its functions return a new value for each call, since simulations and
// replays run many processes of one program.
type Program struct {
	// Scheduler creates the scheduler.
	Scheduler func() framework.Scheduler
	// Executor creates the custom executor. The default is custom.Worker.
	Executor func() custom.Executor
	// Actors contains the kinds that the scheduler, the executor and their descendants can spawn, each with its policy.
	// A replay identifies actors by their kinds, so begin these with the name of the framework.
	Actors map[actors.Kind]actors.Spec
	// Adapters contains further kinds, which may block. They are spawned, watched and stopped like actors.
	Adapters map[actors.Kind]Adapter
}

// Adapter is a kind of child that does blocking work, such as the queries of a database. Recordings contain the messages
// that actors exchange with it, so a replay doesn't run it.
type Adapter struct {
	// New creates the adapter from the message that was passed to Spawn. The adapter receives *local.Started first. If it
	// is an io.Closer, it is closed when it stops or restarts.
	New func(config actors.Message) actors.Adapter
	// StandIn creates the actor that replaces the adapter in simulations. Without it, a simulation fails at the Spawn.
	StandIn func(config actors.Message) actors.Actor
	// OnPanic is the supervision policy. The zero value restarts the adapter.
	OnPanic actors.Policy
}

// Kinds returns the specs of all actors and adapters. It panics if a kind is in both tables, or an adapter lacks New.
func (p Program) Kinds() map[actors.Kind]actors.Spec {
	kinds := map[actors.Kind]actors.Spec{}
	maps.Copy(kinds, p.Actors)
	for kind, adapter := range p.Adapters { // any order: fills a map
		if _, twice := kinds[kind]; twice {
			panic(fmt.Sprintf("sdk: kind %q is in both Program.Actors and Program.Adapters", kind))
		}
		if adapter.New == nil {
			panic(fmt.Sprintf("sdk: adapter %q has no function New", kind))
		}
		kinds[kind] = actors.Spec{Adapter: adapter.New, New: adapter.StandIn, OnPanic: adapter.OnPanic}
	}
	return kinds
}

// SchedulerSpec returns the root of the scheduler's tree, for a runtime. It stops after a panic, since its state is then
// unknown. Spawn it with a *local.FrameworkConfig.
func (p Program) SchedulerSpec() actors.Spec { return p.root(framework.Spec(p.Scheduler)) }

// ExecutorSpec is like SchedulerSpec for an executor. Spawn it with a *local.CustomExecutorConfig.
func (p Program) ExecutorSpec() actors.Spec {
	if p.Executor == nil {
		p.Executor = func() custom.Executor { return custom.Worker{} }
	}
	return p.root(custom.Spec(p.Executor))
}

func (p Program) root(spec actors.Spec) actors.Spec {
	spec.OnPanic, spec.Children = actors.StopActor, p.Kinds()
	return spec
}
