package named

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/executor/custom"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/sdk"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/shards"
	"github.com/troupe-project/troupe/messages/typed"
)

const (
	defaultShards, maxShards = 256, 4096
	defaultIdle              = 5 * time.Minute
	defaultWorkers           = 3
)

// The kinds of the adapters, which are also their names.
const (
	storeKind  actors.Kind = "named.store"
	serverKind actors.Kind = "named.server"
)

// App describes the named actors of a program.
type App struct {
	// Name is the name of the framework, of up to 50 lowercase letters, digits and hyphens.
	Name string
	// Kinds contains the behavior for each Address.Kind. The store keeps states under these keys, so don't rename one.
	Kinds map[string]Kind
	// Shards is the number of units in which names move between workers; the default is 256. The store records it at the first start, and
	// ignores later changes.
	Shards int
	// Idle is the time without a message after which an activation stops; the default is five minutes.
	Idle time.Duration
}

var (
	validName = pattern.Of(`^[a-z0-9][a-z0-9-]{0,49}$`)
	validKind = pattern.Of(`^[\w.-]{1,100}$`)
)

// Validate returns an error that describes an invalid field, or nil.
func (a App) Validate() error {
	switch {
	case !validName().MatchString(a.Name):
		return fmt.Errorf("invalid App.Name %q: expected up to 50 lowercase letters, digits and hyphens", a.Name)
	case a.Shards < 0 || a.Shards > maxShards:
		return fmt.Errorf("invalid App.Shards %d: expected at most %d, or 0 for the default", a.Shards, maxShards)
	case a.Idle < 0:
		return fmt.Errorf("invalid App.Idle %v: must not be negative", a.Idle)
	case len(a.Kinds) == 0:
		return errors.New("App.Kinds is empty; add the result of named.Durable or named.InMemory")
	}
	for name, kind := range a.Kinds {
		if !validKind().MatchString(name) || kind.receive == nil {
			return fmt.Errorf("invalid kind %q: expected a name of letters, digits and ._-, and the result of named.Durable or named.InMemory", name)
		}
	}
	return nil
}

// Deployment determines how an App runs. A replay needs none of its fields.
type Deployment struct {
	// Task is the template of the workers, from framework.Task with an Executor. When it changes, the scheduler starts new workers,
	// and then stops the former ones one at a time.
	Task *mesos.TaskInfo
	// Workers is the maximum number of workers, each on its own agent; the default is 3.
	Workers int
	// Store keeps the states. The default is the scheduler's own state, for up to 32 MB.
	Store Store
	// Serve runs in its own goroutine in the scheduler or worker, for example as an HTTP server. ctx ends a few seconds before a worker
	// exits. Optional.
	Serve func(ctx context.Context, client *Client)
}

// Program returns the scheduler and the executor of the app.
func (a App) Program(d Deployment) sdk.Program {
	if d.Task = proto.CloneOf(d.Task); d.Task != nil {
		d.Task.AgentId = &mesos.AgentID{Value: new("")} // A message without this field can't be encoded.
	}
	task, _ := typed.Pack(d.Task) // The launch of an invalid task fails with the reason.
	settings := &shards.Settings{
		Task: d.Task, Workers: uint32(cmp.Or(d.Workers, defaultWorkers)), Shards: uint32(cmp.Or(a.Shards, defaultShards)),
		ExternalStore: d.Store != nil, Revision: fmt.Sprintf("%.8x", sha256.Sum256(task)),
	}
	watch := &watchdog{}
	a.Kinds = watch.wrap(a.Kinds)
	return sdk.Program{
		Scheduler: func() framework.Scheduler { return &scheduler{configured: settings} },
		Executor:  func() custom.Executor { return &worker{app: a} },
		Adapters: map[actors.Kind]sdk.Adapter{
			storeKind: {New: func(actors.Message) actors.Adapter { return storeAdapter{d.Store, make(chan func())} }},
			serverKind: {
				New: func(config actors.Message) actors.Adapter {
					return &server{
						parent: parentOf(config), settings: settings, serve: d.Serve, stop: func() {},
						watch: watch, closed: make(chan struct{}),
					}
				},
				StandIn: func(config actors.Message) actors.Actor { return &serverStandIn{parentOf(config), settings} },
			},
		},
	}
}

func spawnServer(ctx actors.Context) actors.PID {
	return ctx.Spawn(string(serverKind), serverKind, wrapperspb.String(ctx.Self().Text()))
}

func parentOf(config actors.Message) actors.PID {
	return actors.MustParsePID(string(serverKind), config.(*wrapperspb.StringValue).Value)
}

// server connects the scheduler or a worker to its Deployment: it sends the settings, and runs Serve and the watchdog.
type server struct {
	parent   actors.PID
	settings *shards.Settings
	serve    func(context.Context, *Client)
	stop     context.CancelFunc
	watch    *watchdog
	closed   chan struct{}
}

func (s *server) Receive(messenger actors.Messenger, _ actors.PID, msg actors.Message) {
	switch msg.(type) {
	case *local.Started:
		go s.watch.run(s.closed)
		if messenger.Send(s.parent, s.settings); s.serve == nil {
			return
		}
		client, err := NewClient(messenger, s.parent)
		if err != nil {
			panic(err) // The name of a client is unique.
		}
		var ctx context.Context
		ctx, s.stop = context.WithCancel(context.Background())
		go func() {
			defer client.Close()
			s.serve(ctx, client)
			<-ctx.Done()
		}()
	case *shards.StopServing:
		s.stop()
	}
}

func (s *server) Close() error {
	s.stop()
	close(s.closed)
	return nil
}

type serverStandIn struct {
	parent   actors.PID
	settings *shards.Settings
}

func (s *serverStandIn) Receive(ctx actors.Context, msg actors.Message) {
	if _, started := msg.(*local.Started); started {
		ctx.Send(s.parent, s.settings)
	}
}
