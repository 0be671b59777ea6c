package driver

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/executor/custom"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/actors/sdk"
	"github.com/troupe-project/troupe/actors/trace"
	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cmd/internal/observer"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/units"
)

// ExecutorOptions configure an executor. The agent provides its own address and the executor's IDs in environment
// variables (docs/frameworks/executors.md).
type ExecutorOptions struct {
	// Work runs a task. If it is nil, the Executor reports all task states itself.
	Work Work
	// IdleTimeout is how long the executor waits for another task after the last one has ended. A task sent to an
	// executor that is exiting fails.
	IdleTimeout time.Duration
	// Client is the HTTP client for the agent; nil means a default one. A client with TLS needs Scheme "https".
	Client *http.Client
	Scheme string
	// Listen is the IP:PORT at which the other nodes of the framework reach the executor. The default for each part that is omitted, as in
	// ":7000", is the address of its container or agent, and a free port.
	Listen string
	// Recording configures the recording of the executor's actor. A relative directory is in the sandbox.
	Recording Recording
	// Log receives log messages. By default, warnings are written to standard error, which is the file stderr in the
	// sandbox.
	Log zerolog.Logger
}

// executorKind is the actor's kind in recordings, and executorName its name.
const (
	executorKind = actors.Kind("custom-executor")
	executorName = "executor"
)

// RunExecutor runs a custom executor started by an agent until it finishes or is shut down; see package custom. A nil
// executor means custom.Worker. It returns an error if the connection to the agent was lost, the executor panicked, or
// ctx ended.
func RunExecutor(ctx context.Context, options ExecutorOptions, executor custom.Executor) error {
	var program sdk.Program
	if executor != nil {
		program.Executor = func() custom.Executor { return executor }
	}
	return RunProgramExecutor(ctx, options, program)
}

// RunProgramExecutor is like RunExecutor for the executor of a program and its children.
func RunProgramExecutor(ctx context.Context, options ExecutorOptions, program sdk.Program) error {
	config, agent, err := executorEnvironment(os.Getenv)
	if err != nil {
		return err
	}
	agent.Client, agent.Scheme = options.Client, options.Scheme
	config.IdleTimeoutNanos = int64(options.IdleTimeout)
	log := Options{Log: options.Log}.withLog().Log
	port, err := listen(options.Listen, []string{agent.Agent}, config.GetFrameworkId().GetValue, log)
	if err != nil {
		return fmt.Errorf("executor %s: %w", config.GetExecutorId().GetValue(), err)
	}
	defer port.close()
	address := port.address()
	recorder, endRecording, err := options.Recording.Begin(trace.Options{Node: address, Log: log})
	if err != nil {
		return fmt.Errorf("executor %s: %w", config.GetExecutorId().GetValue(), err)
	}
	defer endRecording()
	runtime := live.NewNode(live.Config{Address: address, Log: log, Recorder: recorder})
	defer stop(runtime)

	way := client.NewExecutor(agent)
	defer way.Close()
	if err := port.serve(runtime, way.Issuer(config.GetFrameworkId().GetValue(), config.GetExecutorId().GetValue())); err != nil {
		return err
	}
	toAgent, err := runtime.Open("agent", way)
	if err != nil {
		return err
	}
	config.AgentPid = toAgent.Self().Text()
	finishObserver := observer.New(runtime, trace.Options{Node: address, Log: log}).ServeMaster()
	defer func() {
		if finishObserver() {
			drain(runtime, toAgent.Self())
		}
	}()
	if options.Work != nil {
		working := newWorking(options.Work)
		defer working.close()
		toWork, err := runtime.Open("work", working)
		if err != nil {
			return err
		}
		config.WorkPid = toWork.Self().Text()
	}
	finished := make(executorOutcome, 1)
	report, err := runtime.Open("report", finished)
	if err != nil {
		return err
	}
	config.ReportPid = report.Self().Text()
	self, err := runtime.SpawnAs(executorName, executorKind, program.ExecutorSpec(), config)
	if err != nil {
		return err
	}
	report.Watch(self)
	select {
	case err := <-finished:
		return err
	case <-ctx.Done():
		return fmt.Errorf("executor %s: %w", config.GetExecutorId().GetValue(), context.Cause(ctx))
	}
}

// drain stops an adapter after its waiting messages.
func drain(runtime *live.Node, adapter actors.PID) {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	_, _ = runtime.Messenger().Ask(ctx, adapter, &local.PoisonPill{}) // It fails when the adapter has ended.
}

// executorEnvironment reads the variables set by the agent, as documented in docs/frameworks/executors.md.
func executorEnvironment(get func(name string) string) (*local.CustomExecutorConfig, client.ExecutorConfig, error) {
	var wrong []error
	demand := func(name string) string {
		if get(name) == "" {
			wrong = append(wrong, fmt.Errorf("%s is not set", name))
		}
		return get(name)
	}
	duration := func(name string) int64 {
		if get(name) == "" {
			return 0
		}
		d, err := units.ParseDuration(get(name))
		if err != nil {
			wrong = append(wrong, fmt.Errorf("%s: %w", name, err))
		}
		return int64(d)
	}
	agent := client.ExecutorConfig{
		Agent: demand("MESOS_AGENT_ENDPOINT"), Socket: get("MESOS_DOMAIN_SOCKET"), Token: get("MESOS_EXECUTOR_AUTHENTICATION_TOKEN"),
	}
	config := &local.CustomExecutorConfig{
		FrameworkId:                 &mesos.FrameworkID{Value: new(demand("MESOS_FRAMEWORK_ID"))},
		ExecutorId:                  &mesos.ExecutorID{Value: new(demand("MESOS_EXECUTOR_ID"))},
		SubscriptionBackoffMaxNanos: duration("MESOS_SUBSCRIPTION_BACKOFF_MAX"),
		ShutdownGraceNanos:          duration("MESOS_EXECUTOR_SHUTDOWN_GRACE_PERIOD"),
	}
	if get("MESOS_CHECKPOINT") == "1" {
		config.RecoveryTimeoutNanos = duration("MESOS_RECOVERY_TIMEOUT")
	}
	if len(wrong) > 0 {
		return nil, agent, fmt.Errorf("this program is an executor; it must be started by an agent, which sets its environment: %w",
			errors.Join(wrong...))
	}
	return config, agent, nil
}

// executorOutcome receives the executor's last message, or the information that it has ended without one. Only the
// first one counts.
type executorOutcome chan error

func (o executorOutcome) Receive(_ actors.Messenger, _ actors.PID, msg actors.Message) {
	var last error
	switch msg := msg.(type) {
	case *local.CustomExecutorFinished:
		if msg.GetFailure() != "" {
			last = errors.New(msg.GetFailure())
		}
	case *local.ActorTerminated:
		if msg.GetCrashed() {
			last = fmt.Errorf("executor panicked: %s", msg.GetReason())
		}
	default:
		return
	}
	select {
	case o <- last:
	default:
	}
}
