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
	spec.OnPanic, spec.Children = actors.StopActor, p.Actors
	return spec
}
