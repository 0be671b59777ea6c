package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	protocluster "github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/identitylookup/disthash"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/sdk/named"
	"github.com/troupe-project/troupe/actors/sdk/named/postgres"
	"github.com/troupe-project/troupe/cmd/driver"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/text"
)

// question is the request in both systems, and the reply without state.
var question = wrapperspb.Bytes(make([]byte, 100))

var namedApp = named.App{Name: "benchmark", Kinds: map[string]named.Kind{
	"stateless": named.InMemory(func(c *named.Context, _ *emptypb.Empty, msg actors.Message) { c.Reply(msg) }),
	"durable": named.Durable(func(c *named.Context, count *wrapperspb.Int64Value, _ actors.Message) {
		count.Value++
		c.Reply(count)
	}),
	"process": named.InMemory(func(c *named.Context, _ *emptypb.Empty, _ actors.Message) {
		c.Reply(wrapperspb.Int64(int64(processID)))
	}),
}}

var processID = os.Getpid()

type namedSettings struct{ Master, Database string }

var namedWorker = newRole("named-worker", func(ctx context.Context, database string) {
	program := namedApp.Program(named.Deployment{Store: must(postgres.Open(database, namedApp.Name))})
	check(driver.RunProgramExecutor(ctx, driver.ExecutorOptions{}, program))
})

// namedClient is the scheduler, which has no actors. It reports the processes of the workers when these have their shards.
var namedClient = newRole("named-client", func(ctx context.Context, settings namedSettings) {
	ctx, stop := context.WithCancel(ctx)
	serve := func(ctx context.Context, client *named.Client) {
		defer stop()
		var processes map[int]int
		check(eventually(ctx, 100*time.Millisecond, "all workers have their shards", func() error {
			processes = map[int]int{}
			for name := range 1000 {
				reply, err := client.Ask(ctx, named.Address{Kind: "process", Name: fmt.Sprint(name)}, question)
				if err != nil {
					return err
				}
				processes[int(reply.(*wrapperspb.Int64Value).Value)]++
			}
			if len(processes) < namedNodes || slices.Min(slices.Collect(maps.Values(processes))) < 200 {
				return fmt.Errorf("the names per process are %v", processes)
			}
			return nil
		}))
		tell(slices.Collect(maps.Keys(processes)))
		serveAskLoads(func(kind, name string) { must(client.Ask(ctx, named.Address{Kind: kind, Name: name}, question)) })
	}
	worker := framework.Task{ID: "worker", Executor: "worker", Resources: "cpus:1;mem:2048"}
	worker.Command = text.ShellLine(namedWorker.line(settings.Database)...)
	_, err := driver.RunProgram(ctx, driver.Options{Info: &mesos.FrameworkInfo{Name: &namedApp.Name}, Master: settings.Master},
		namedApp.Program(named.Deployment{
			Task: worker.Info(), Workers: namedNodes, Store: must(postgres.Open(settings.Database, namedApp.Name)), Serve: serve,
		}))
	if ctx.Err() == nil {
		check(err)
	}
})

// startGrains starts the members and a client of protoactor's cluster.
func startGrains(ctx context.Context) (system nameSystem, stop func()) {
	var processes []*companion
	var members []*protocluster.Member
	for range namedNodes {
		member, process := &protocluster.Member{}, grainNode.start(ctx, false)
		check(process.hear(member))
		processes, members, system.nodes = append(processes, process), append(members, member), append(system.nodes, process.pid())
	}
	system.client = grainNode.start(ctx, true)
	processes = append(processes, system.client)
	for _, process := range processes {
		check(process.say(members))
		check(process.hear(new(bool)))
	}
	return system, func() {
		for _, process := range processes {
			check(process.stop())
		}
	}
}

// grainNode has the default settings, apart from TLS as in Troupe, and a fixed list of members.
var grainNode = newRole("grain-node", func(_ context.Context, isClient bool) {
	echo := protocluster.NewKind("stateless", actor.PropsFromFunc(func(ctx actor.Context) {
		if request, ok := ctx.Message().(*wrapperspb.BytesValue); ok {
			ctx.Respond(request)
		}
	}))
	system := quietActorSystem()
	config := protocluster.Configure("benchmark", fixedMembers{}, disthash.New(), encryptedRemote(), protocluster.WithKinds(echo))
	node := protocluster.New(system, config)
	if isClient {
		node.StartClient()
	} else {
		node.StartMember()
		host, port, err := system.GetHostPort()
		check(err)
		tell(&protocluster.Member{Id: system.ID, Host: host, Port: int32(port), Kinds: node.GetClusterKinds()})
	}
	var members []*protocluster.Member
	check(json.NewDecoder(os.Stdin).Decode(&members))
	node.MemberList.UpdateClusterTopology(members)
	tell(true)
	serveAskLoads(func(kind, name string) { must(node.Request(name, kind, question)) })
})

// fixedMembers is a protocluster.ClusterProvider that discovers nothing.
type fixedMembers struct{}

func (fixedMembers) StartMember(*protocluster.Cluster) error { return nil }
func (fixedMembers) StartClient(*protocluster.Cluster) error { return nil }
func (fixedMembers) Shutdown(bool) error                     { return nil }
