// Package driver runs a framework, like the scheduler driver of Mesos. It connects a framework.Scheduler with its
// master and stores persistent state:
//
//	message, err := driver.Run(ctx, driver.Options{Info: &mesos.FrameworkInfo{Name: new("greeter")}}, &greeter{})
//
// It finds the cluster like the commands of troupe, unless the Options contain a connection.
//
// For high availability, run a framework in several processes, each with an Instance. They elect a leader and store the scheduler's state in ZooKeeper. Options.Serve adds an API, and package cluster/standby allows all instances to answer requests.
//
// Programs that import this package need no root privileges, and don't include an agent or a containerizer. Package cmd/node is for programs that also run masters and agents.
package driver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/image"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/actors/sdk"
	"github.com/troupe-project/troupe/actors/trace"
	"github.com/troupe-project/troupe/cluster/api/requests"
	"github.com/troupe-project/troupe/cmd/internal/observer"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/observation"
)

// frameworkName is the name of the framework's actor.
const frameworkName = "framework"

// removedFramework is the error of all masters for the ID of a framework that has ended.
const removedFramework = "Framework has been removed"

// stopTimeout is how long each part of the node may take to shut down.
const stopTimeout = 5 * time.Second

// Failure is the error of a framework that did not complete its work: it finished with an error, was ended by the
// master, or panicked.
type Failure struct{ Reason string }

func (f *Failure) Error() string { return f.Reason }

// Run runs a framework until it finishes, and returns the message passed to Session.Finish, or a *Failure. If ctx ends
// first, the framework is not torn down: its tasks keep running for its failover_timeout, and the next run continues
// with them.
func Run(ctx context.Context, options Options, scheduler framework.Scheduler) (message string, err error) {
	options.standalone = true
	return RunProgram(ctx, options, programOf(scheduler))
}

// programOf returns a program for a single run of a scheduler.
func programOf(scheduler framework.Scheduler) sdk.Program {
	return sdk.Program{Scheduler: func() framework.Scheduler { return scheduler }}
}

// RunProgram is like Run for the scheduler of a program and its children. It opens a port, so that they can exchange messages with the
// actors of the program's executors.
func RunProgram(ctx context.Context, options Options, program sdk.Program) (message string, err error) {
	if options, err = options.withMaster(); err != nil {
		return "", err
	}
	options = options.withLog()
	options.membership = &membership{}
	port, err := options.listen()
	if err != nil {
		return "", fmt.Errorf("framework %s: %w", options.Info.GetName(), err)
	}
	defer port.close()
	address := port.address()
	recorder, endRecording, err := options.Recording.Begin(trace.Options{Node: address, Log: options.Log})
	if err != nil {
		return "", fmt.Errorf("framework %s: %w", options.Info.GetName(), err)
	}
	defer endRecording()
	closeStore := func() error { return nil }
	defer func() { closeStore() }() // after the last write
	runtime := live.NewNode(live.Config{Address: address, Log: options.Log, Recorder: recorder})
	defer stop(runtime)
	link, err := linkToMaster(runtime, options)
	if err != nil {
		return "", err
	}
	defer link.close()
	if !options.standalone && options.Info != nil {
		options.Info = observable(options.Info)
		finishObserver := observer.New(runtime, trace.Options{Node: address, Log: options.Log}).ServeMaster()
		defer func() {
			if finishObserver() {
				link.settle(runtime)
			}
		}()
	}
	if err := port.serve(runtime, link.prove); err != nil {
		return "", err
	}
	if options.Prepare != nil {
		if err := options.Prepare(runtime.Messenger()); err != nil {
			return "", fmt.Errorf("framework %s: %w", options.Info.GetName(), err)
		}
	}
	finished, closeSpawned, err := spawn(runtime, frameworkName, link, options, program, func() error { return nil })
	if err != nil {
		return "", err
	}
	closeStore = closeSpawned
	defer link.follow(runtime.PID(frameworkName))()
	if options.Serve != nil {
		stopServing, err := options.Serve(runtime.Messenger(), runtime.PID(frameworkName))
		if err != nil {
			return "", fmt.Errorf("framework %s: %w", options.Info.GetName(), err)
		}
		defer stopServing()
	}
	select {
	case last := <-finished:
		link.settle(runtime)
		if last.Failed && last.Message == removedFramework && options.StateDir != "" {
			options.Log.Warn().Str("state_dir", options.StateDir).Msg(
				"the stored framework has ended, or belongs to a group in which this credential can't deploy; if the credential is right, " +
					"use a new directory, or implement framework.Outliving to continue with the stored state")
		}
		if last.Failed {
			return "", &Failure{last.Message}
		}
		return last.Message, nil
	case <-ctx.Done():
		return "", fmt.Errorf("framework %s: %w", options.Info.GetName(), context.Cause(ctx))
	}
}

// observable returns the description of a scheduler that responds to the requests of `troupe actors`.
func observable(info *mesos.FrameworkInfo) *mesos.FrameworkInfo {
	info = proto.CloneOf(info)
	label := &mesos.Label{Key: new(observation.Label), Value: new("true")}
	info.Labels = &mesos.Labels{Labels: append(info.GetLabels().GetLabels(), label)}
	if host, err := os.Hostname(); err == nil && info.Hostname == nil {
		info.Hostname = &host
	}
	return info
}

func stop(runtime *live.Node) {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	runtime.Stop(ctx)
}

// Recording configures the recording of a node's actors. Without Dir, nothing is recorded.
type Recording struct {
	Dir string
	// MaxSize limits the size of the directory in bytes; 0 means trace.DefaultMaxSize.
	MaxSize int64
	// Listeners receive the recorded data live, even without Dir. They are closed with the recording.
	Listeners []*trace.Listener
}

// Begin starts the recording. The returned function waits until everything is written and processed; call it after the
// last actor has ended. Without Dir and Listeners, the recorder is nil.
func (r Recording) Begin(options trace.Options) (recorder actors.Recorder, end func() error, err error) {
	var recorders []actors.Recorder
	var closers []io.Closer
	if r.Dir != "" {
		options.Dir, options.MaxSize, options.Image = r.Dir, r.MaxSize, image.EncodeMasked
		writing, err := trace.NewRecorder(options)
		if err != nil {
			return nil, nil, err
		}
		recorders, closers = append(recorders, writing), append(closers, writing)
	}
	for _, listener := range r.Listeners {
		recorders, closers = append(recorders, listener), append(closers, listener)
	}
	return trace.Join(recorders...), func() error { return closeAll(closers) }, nil
}

// closeAll waits until all data is written and processed, unless a disk or a listener doesn't respond.
func closeAll(closers []io.Closer) error {
	closed := make(chan error, len(closers))
	for _, closer := range closers {
		go func() { closed <- closer.Close() }()
	}
	late := time.After(stopTimeout)
	var failed error
	for range closers {
		select {
		case err := <-closed:
			failed = errors.Join(failed, err)
		case <-late:
			return errors.Join(failed, errors.New("timeout while writing the end of the recording"))
		}
	}
	return failed
}

// ServeOn returns a function for Options.Serve that forwards HTTP requests on a listener to a scheduler which
// implements framework.Requesting. The listener is closed at the end. There is no authentication or TLS; add them with
// a proxy or around requests.Handler.
func ServeOn(listener net.Listener) func(messenger actors.Messenger, framework actors.PID) (stop func(), err error) {
	return func(messenger actors.Messenger, framework actors.PID) (func(), error) {
		server := &http.Server{Handler: requests.Handler(messenger, framework), ReadHeaderTimeout: 10 * time.Second, ReadTimeout: time.Minute}
		go server.Serve(listener)
		return func() { shutDown(server) }, nil
	}
}

// shutDown gives current requests a short time to finish.
func shutDown(server *http.Server) {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	if server.Shutdown(ctx) != nil {
		server.Close()
	}
}
