package driver

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/actors/sdk"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/messages/local"
)

// Spawn runs a framework as an actor on its master's node. The options must not specify a master. The channel delivers
// the framework's final result. Call closeStore after the node has stopped. It also calls the function returned by
// Options.Serve, if that hasn't happened yet.
func Spawn(runtime *live.Node, name string, master actors.PID, options Options, scheduler framework.Scheduler) (
	finished <-chan *local.FrameworkFinished, closeStore func() error, err error,
) {
	return SpawnProgram(runtime, name, master, options, programOf(scheduler))
}

// SpawnProgram is like Spawn for the scheduler of a program and its children.
func SpawnProgram(runtime *live.Node, name string, master actors.PID, options Options, program sdk.Program) (
	finished <-chan *local.FrameworkFinished, closeStore func() error, err error,
) {
	if options.Wire != "" || options.HTTP != nil {
		return nil, nil, fmt.Errorf("framework %s already uses the master of its node", name)
	}
	stopServing := func() {}
	finished, closeKept, err := spawn(runtime, name, link{master: master, explain: explainByAddress(options)}, options, program, func() (err error) {
		if options.Serve != nil {
			stopServing, err = options.Serve(runtime.Messenger(), runtime.PID(name))
		}
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	return finished, func() error { stopServing(); return closeKept() }, nil
}

var errNoScheduler = errors.New("Program.Scheduler is required")

// spawn spawns the actor and everything it needs in addition to a master, and then calls `then`. In case of an error,
// everything is stopped and the name can be reused.
func spawn(runtime *live.Node, name string, way link, options Options, program sdk.Program, then func() error) (
	_ <-chan *local.FrameworkFinished, closeStore func() error, err error,
) {
	info, err := options.info()
	if err != nil {
		return nil, nil, err
	}
	if program.Scheduler == nil {
		return nil, nil, errNoScheduler
	}
	scheduler := program.Scheduler()
	if scheduler == nil {
		return nil, nil, errors.New("scheduler is nil")
	}
	kept, closeKept, err := options.store()
	if err != nil {
		return nil, nil, err
	}
	var opened []actors.Messenger
	open := func(part string, adapter actors.Adapter) (actors.Messenger, error) {
		messenger, err := runtime.Open(name+"-"+part, adapter)
		if err == nil {
			opened = append(opened, messenger)
		}
		return messenger, err
	}
	defer func() {
		if err == nil {
			return
		}
		for _, messenger := range opened {
			messenger.Close()
		}
		err = errors.Join(err, closeKept())
	}()
	finished := make(outcome, 1)
	report, err := open("report", finished)
	if err != nil {
		return nil, nil, err
	}
	log := options.Log.With().Str("framework", info.GetName()).Logger()
	waiting, err := open("waits", waits{log: log, masters: way.masters, explain: way.explain})
	if err != nil {
		return nil, nil, err
	}
	config := &local.FrameworkConfig{
		Info: info, MasterPid: way.master.Text(), ReportPid: report.Self().Text(), WaitsPid: waiting.Self().Text(),
		ExplicitAcknowledgements: options.ExplicitAcknowledgements,
	}
	if os.Getenv("TROUPE_FRAMEWORK_GROUP") != "" {
		config.AppId, config.TaskId = os.Getenv("MARATHON_APP_ID"), os.Getenv("MESOS_TASK_ID")
	}
	if kept != nil {
		store, err := open("store", options.adapter(name+"-store", statestore.NewAdapter(kept)))
		if err != nil {
			return nil, nil, err
		}
		config.StorePid = store.Self().Text()
		report.Watch(store.Self())
	}
	kind := actors.Kind("framework " + name)
	if configured, ok := scheduler.(framework.Configured); ok {
		kind, config.SchedulerConfig = configured.Kind(), configured.Config()
	}
	program.Scheduler = func() framework.Scheduler { return scheduler }
	self, err := runtime.SpawnAs(name, kind, program.SchedulerSpec(), config) // There may be several of this kind, each with a separate scheduler.
	if err != nil {
		return nil, nil, err
	}
	report.Watch(self)
	if !way.needs.IsZero() {
		report.Watch(way.needs)
	}
	if err := then(); err != nil {
		ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
		defer cancel()
		return nil, nil, errors.Join(fmt.Errorf("framework %s: %w", name, err), runtime.StopActor(ctx, self))
	}
	return finished, closeKept, nil
}

// outcome receives the framework's last message, or the information that it has ended without one. Only the first one
// counts.
type outcome chan *local.FrameworkFinished

func (o outcome) Receive(_ actors.Messenger, _ actors.PID, msg actors.Message) {
	var last *local.FrameworkFinished
	switch msg := msg.(type) {
	case *local.FrameworkFinished:
		last = msg
	case *local.ActorTerminated:
		if msg.Crashed {
			last = &local.FrameworkFinished{Failed: true, Message: fmt.Sprintf("%s panicked: %s", msg.Pid, msg.Reason)}
		}
	}
	if last == nil {
		return
	}
	select {
	case o <- last:
	default:
	}
}
