package namedtest

import (
	"context"
	"fmt"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/sdk"
	"github.com/troupe-project/troupe/actors/sdk/named"
	"github.com/troupe-project/troupe/actors/sdk/named/internal/ledger"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/simulation/executors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/shards"
)

const (
	// shardCount is small, so that a few names meet each handover.
	shardCount  = 12
	clientCount = 3
	// A client's requests are limited, because Porcupine's effort grows exponentially with concurrent ones.
	openRequests    = 8
	workerCommand   = "named-worker"
	databaseAddress = "10.220.0.1:5432"
)

// world is one run.
type world struct {
	*cluster.Cluster
	app     named.App
	options Options
	dice    *actors.Dice
	history *history

	deployment named.Deployment
	builds     int
	scheduler  *cluster.Guest
	clients    []*simulation.Node
	database   *simulation.Node
	// stored is the disk of the database.
	stored ledger.Ledger
	// connection replaces the adapter of a worker's store.
	connection func() actors.Actor

	// reliableFrom is the time from which requests must succeed, and reliable counts those that did.
	reliableFrom time.Duration
	reliable     int
}

func newWorld(app named.App, options Options, clusterOptions cluster.Options) (_ *world, err error) {
	app.Shards = shardCount
	w := &world{app: app, options: options, history: newHistory(app), connection: func() actors.Actor { return &connection{} }}
	clusterOptions.Recorders = append(clusterOptions.Recorders, w.history)
	if w.Cluster, err = cluster.New(clusterOptions); err != nil {
		return nil, err
	}
	w.dice = w.World.Dice("named actors")
	if clusterOptions.Seed%2 == 1 {
		w.deployment.Store = struct{ named.Store }{} // Only its stand-in runs.
	}
	w.build()
	w.database = w.World.AddNode(databaseAddress, map[actors.Kind]actors.Spec{
		"database": {New: func(actors.Message) actors.Actor { return database{&w.stored} }},
	})
	w.database.Boot(func(n *simulation.Node) { n.Spawn("database", "database", nil) })

	program := w.program()
	executors.AddProgram(w.World, workerCommand, program, nil)
	w.scheduler = w.AddProgram(&mesos.FrameworkInfo{Name: &app.Name, FailoverTimeout: new(3600.0), Checkpoint: new(true)}, program)
	for range clientCount {
		node := w.AddClient(w.scheduler, map[actors.Kind]actors.Spec{
			"client": {New: func(actors.Message) actors.Actor { return &client{world: w} }},
		})
		node.Spawn("client", "client", nil)
		w.clients = append(w.clients, node)
	}
	return w, nil
}

// build changes the task of the workers, like a new image. It takes effect when the scheduler restarts.
func (w *world) build() {
	w.builds++
	w.deployment.Task = framework.Task{
		ID: "worker", Executor: "worker", Resources: "cpus:0.1;mem:64", Command: workerCommand,
		Env: map[string]string{"BUILD": fmt.Sprint(w.builds)},
	}.Info()
}

// program returns the app with stand-ins that use the current deployment and the simulated database.
func (w *world) program() sdk.Program {
	program := w.app.Program(w.deployment)
	for kind, adapter := range program.Adapters {
		isStore := adapter.StandIn == nil
		adapter.StandIn = func(config actors.Message) actors.Actor {
			if isStore {
				return w.connection()
			}
			return w.app.Program(w.deployment).Adapters[kind].StandIn(config)
		}
		program.Adapters[kind] = adapter
	}
	return program
}

func (w *world) run(ctx context.Context) error {
	if err := w.Run(ctx, nil); err != nil {
		return err
	}
	if w.reliable == 0 {
		return fmt.Errorf("no request has succeeded after %v", w.reliableFrom)
	}
	return nil
}

// workers returns the nodes of the running executors.
func (w *world) workers() (nodes []*simulation.Node) {
	for _, node := range w.World.Nodes() {
		if node.Actor(executorName) != nil {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

const executorName = "executor"

// database is a store on its own node.
type database struct{ *ledger.Ledger }

func (d database) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *shards.Sync:
		result, _ := d.Sync(msg)
		ctx.Reply(result)
	case *local.Started, *shards.TickDue:
		d.Tick()
		ctx.After(time.Second, &shards.TickDue{})
	}
}

// connection passes messages between a worker and the database.
type connection struct{ worker actors.PID }

func (c *connection) Receive(ctx actors.Context, msg actors.Message) {
	switch msg.(type) {
	case *shards.Sync:
		c.worker = ctx.Sender()
		ctx.Send(actors.PID{Name: "database", Address: databaseAddress}, msg)
	case *shards.Synced:
		ctx.Send(c.worker, msg)
	}
}

// client sends random requests, like a named.Client.
type client struct {
	*world
	router named.Router
	// begun contains the times of the open requests.
	begun map[uint64]time.Duration
}

func (c *client) Receive(ctx actors.Context, msg actors.Message) {
	switch msg.(type) {
	case *local.Started:
		c.router = named.Router{Contact: actors.PID{Name: "framework", Address: c.scheduler.Address()}, LastID: c.dice.Uint64()}
		c.begun = map[uint64]time.Duration{}
		ctx.After(time.Duration(c.dice.Intn(int(named.TickInterval))), &shards.TickDue{})
	case *shards.TickDue:
		c.note(ctx, c.router.Tick(ctx))
		// Slow down while requests wait, so that some are left for the next owner of a shard.
		if len(c.begun) < openRequests && c.dice.Intn(3+2*len(c.begun)) == 0 {
			c.ask(ctx)
		}
		ctx.After(named.TickInterval, msg)
	default:
		c.note(ctx, c.router.Receive(ctx, ctx.Sender(), msg))
	}
}

func (c *client) ask(ctx actors.Context) {
	to, msg := c.options.Request(c.dice)
	request, err := named.NewRequest(to, msg, ctx.Now())
	if err != nil {
		c.World.Fail(err)
		return
	}
	c.router.Ask(ctx, request)
	c.begun[request.Id] = c.World.Elapsed()
}

func (c *client) note(ctx actors.Context, results []named.Result) {
	for _, result := range results {
		request, response := result.Request, result.Response
		if response.Outcome == shards.Response_NOT_HANDLED {
			c.history.deny(ctx.Self(), request.Id)
		}
		switch begun := c.begun[request.Id]; {
		case begun < c.reliableFrom:
		case response.Outcome == shards.Response_HANDLED:
			c.reliable++
		default:
			c.World.Fail(fmt.Errorf("%s has failed without a fault: %s", describe(request), response.Reason))
		}
		delete(c.begun, request.Id)
	}
}
