package engine

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

// scene is a cluster with routers and Marathon, in which only the test causes faults.
type scene struct {
	*Cluster
	t        *testing.T
	marathon *Guest
	// unhealthy reports whether Marathon's health check of a task fails.
	unhealthy func(task string) bool
	// changes contains the changes that agents have received.
	changes []*wire.ChangeTable
	// arrivals has the time of each change, by its number.
	arrivals map[uint64]time.Time
	// joins is the number of responses to JoinNetwork.
	joins  int
	answer actors.Message
}

func newScene(t *testing.T, agents int, change ...func(*Options)) *scene {
	return newSceneWith(t, marathon.Config{LaunchesPerOffer: 300}, agents, change...)
}

func newSceneWith(t *testing.T, config marathon.Config, agents int, change ...func(*Options)) *scene {
	s := &scene{t: t, arrivals: map[uint64]time.Time{}, unhealthy: func(string) bool { return false }}
	options := Options{Seed: 1, Masters: 1, Agents: agents, Network: true, Storm: time.Hour, Encode: true, Recorders: []actors.Recorder{checks.New(), s},
		MasterConfig: &local.MasterConfig{AgentPingTimeoutNanos: new(int64(2 * time.Second)), AgentReregisterTimeoutNanos: new(int64(time.Minute))}}
	for _, f := range change {
		f(&options)
	}
	var err error
	if s.Cluster, err = New(options); err != nil {
		t.Fatal(err)
	}
	s.marathon = s.addScheduler("marathon", func() framework.Scheduler { return marathon.New(config) })
	s.marathon.AddKind(proberKind, actorOf(func(ctx actors.Context, msg actors.Message) {
		if probe, ok := msg.(*pb.Probe); ok {
			ctx.Reply(&pb.Probed{TaskId: probe.TaskId, Check: probe.Check, Failure: map[bool]string{true: "connection refused"}[s.unhealthy(probe.TaskId)]})
		}
	}))
	s.pass(5 * time.Second)
	s.marathon.Spawn(marathon.Prober, proberKind, nil)
	return s
}

// withFaults disables the check that no router has a route to an instance when it is killed.
func withFaults(o *Options) { o.Faults = Faults(1) << Freeze }

const proberKind, askerKind actors.Kind = "prober", "asker"

type actorFunc func(actors.Context, actors.Message)

func (f actorFunc) Receive(ctx actors.Context, msg actors.Message) { f(ctx, msg) }

func actorOf(f actorFunc) actors.Spec {
	return actors.Spec{OnPanic: actors.EndProcess, New: func(actors.Message) actors.Actor { return f }}
}

func (s *scene) addScheduler(name string, create func() framework.Scheduler) *Guest {
	return s.AddFramework(&mesos.FrameworkInfo{
		User: new("root"), Name: &name, Principal: &name, Roles: []string{"*"}, FailoverTimeout: new(604800.0), Checkpoint: new(true),
		Capabilities: []*mesos.FrameworkInfo_Capability{
			{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()}, {Type: mesos.FrameworkInfo_Capability_TASK_KILLING_STATE.Enum()},
			{Type: mesos.FrameworkInfo_Capability_PARTITION_AWARE.Enum()},
		},
	}, create)
}

// Record implements actors.Recorder.
func (s *scene) Record(actors.Life) actors.Tape { return changeTape{scene: s} }

type changeTape struct {
	actors.Silence
	scene *scene
}

func (t changeTape) Received(_ actors.PID, _ actors.Timer, at time.Time, msg actors.Message) {
	if change, ok := msg.(*wire.ChangeTable); ok {
		t.scene.changes, t.scene.arrivals[change.Number] = append(t.scene.changes, change), at
	}
	if _, ok := msg.(*wire.NetworkJoined); ok {
		t.scene.joins++
	}
}

func (s *scene) pass(d time.Duration) {
	s.t.Helper()
	if err := s.World.RunFor(d); err != nil {
		s.t.Fatal(err)
	}
}

// await runs the cluster until a condition holds, for at most the limit.
func (s *scene) await(what string, limit time.Duration, holds func() bool) {
	s.t.Helper()
	for end := s.World.Now().Add(limit); !holds(); s.pass(max(limit/2000, time.Millisecond)) {
		if s.World.Now().After(end) {
			s.t.Fatalf("not within %v: %s", limit, what)
		}
	}
}

// ask sends a request to an actor from its own node, and returns the response.
func ask[Answer actors.Message](s *scene, n *simulation.Node, name string, question actors.Message) Answer {
	s.t.Helper()
	if !n.Has(askerKind) {
		n.AddKind(askerKind, actors.Spec{OnPanic: actors.EndProcess, New: func(question actors.Message) actors.Actor {
			return actorFunc(func(ctx actors.Context, msg actors.Message) {
				if _, started := msg.(*local.Started); started {
					ctx.Send(n.PID(strings.TrimPrefix(ctx.Self().Name, "asker-")), question)
					return
				}
				s.answer = msg
				ctx.Stop(ctx.Self())
			})
		}})
	}
	s.answer = nil
	n.Spawn("asker-"+name, askerKind, question)
	s.await("a response", 10*time.Second, func() bool { return s.answer != nil })
	answer, ok := s.answer.(Answer)
	if !ok {
		s.t.Fatalf("%v: unexpected response %v", question, s.answer)
	}
	return answer
}

// definition returns a request for an app on the network. fields are further members of its JSON object.
func (s *scene) definition(id, fields, labels string) *pb.ChangeApps {
	s.t.Helper()
	app := &pb.App{Id: &id, Cmd: new("sleep infinity"), Cpus: new(0.01), Mem: new(32.0), Instances: new(int32(1))}
	given := &pb.App{}
	text := `{"networks": [{"mode": "container", "name": "troupe", "labels": {` + labels + `}}]` + strings.TrimSuffix(","+fields, ",") + `}`
	if err := protojson.Unmarshal([]byte(text), given); err != nil {
		s.t.Fatal(err)
	}
	proto.Merge(app, given)
	return &pb.ChangeApps{Force: true, Changes: []*pb.AppChange{{App: app, Whole: true}}}
}

func (s *scene) put(id, fields, labels string) {
	s.t.Helper()
	ask[*pb.AppsChanged](s, s.marathon.Node, frameworkName, s.definition(id, fields, labels))
}

// run creates an app, and waits until the routers of its groups have this number of targets for it.
func (s *scene) run(id string, targets int, fields, labels string) {
	s.t.Helper()
	s.put(id, fields, labels)
	s.awaitTargets(id, targets)
}

func (s *scene) awaitTargets(id string, n int) {
	s.t.Helper()
	s.await("routes to the instances of "+id, 3*time.Minute, func() bool {
		first := s.routerOf(id)
		return first != nil && !slices.ContainsFunc(s.Agents, func(h *AgentHost) bool {
			targets, routed := h.router.routes[h.virtual(id)]
			hasGroup := routed || h.isRelated(first.table().Services[id].Groups)
			return h.Running() && hasGroup && (!routed || len(targets) != n)
		})
	})
}

// routerOf returns the first running host whose router has a service; nil if there is none.
func (s *scene) routerOf(id string) *AgentHost {
	for _, h := range s.Agents {
		if h.Running() && h.router.actor != nil && h.virtual(id) != "" {
			return h
		}
	}
	return nil
}

// runClients starts an instance in the group / on each host, so that all routers have that group.
func (s *scene) runClients() {
	s.t.Helper()
	s.run("/client", len(s.Agents), fmt.Sprintf(`"instances": %d, %s`, len(s.Agents), spread), "")
}

func (s *scene) app(id string) *pb.AppStatus {
	s.t.Helper()
	return ask[*pb.AppsFound](s, s.marathon.Node, frameworkName, &pb.FindApps{Id: id}).Apps[0]
}

func (s *scene) network() *routing.Network {
	s.t.Helper()
	return ask[*routing.Network](s, s.Leader(), "master", &local.ShowNetwork{WithTable: true})
}

// report changes what a host reports to its router.
func (s *scene) report(h *AgentHost, change func(*routing.RouterReport)) {
	report := h.report()
	change(report)
	s.World.Send(h.PID("router"), &local.RouterChanged{Report: report})
	s.pass(time.Second)
}

// hostOf returns the host with the member of an address.
func (s *scene) hostOf(address string) *AgentHost {
	s.t.Helper()
	for _, h := range s.Agents {
		for _, member := range h.Machine.Members() { // any order: addresses are unique
			if member.Address == address {
				return h
			}
		}
	}
	s.t.Fatalf("no container has the address %s", address)
	return nil
}

// other returns a host that is not h.
func (s *scene) other(h *AgentHost) *AgentHost {
	return s.Agents[(slices.Index(s.Agents, h)+1)%len(s.Agents)]
}

func (s *scene) linksToMasters(h *AgentHost) (links []simulation.Link) {
	for _, master := range s.Masters {
		links = append(links, s.World.Link(h.Node, master))
	}
	return links
}

// resolves returns the ID of the service that a name means for the first member with an instance that begins with the
// prefix, according to its own router.
func (s *scene) resolves(prefix, name string) string {
	s.t.Helper()
	for _, h := range s.Agents {
		for _, member := range h.table().MembersOn(h.Machine.AgentID()) {
			if strings.HasPrefix(member.Instance, prefix) {
				return h.table().Resolve(member.Home(), member.Groups, name).GetId()
			}
		}
	}
	s.t.Fatalf("no member %s…", prefix)
	return ""
}

func (h *AgentHost) table() *routing.Table { return h.router.actor.Table() }

// virtual returns the address of a service according to the host's router; empty if it has none.
func (h *AgentHost) virtual(id string) string {
	service := h.table().Services[id]
	if service == nil {
		return ""
	}
	return routing.VirtualAddress(netip.MustParsePrefix(h.table().Range), service.Number).String()
}

func (h *AgentHost) routesTo(id string) []string { return h.router.routes[h.virtual(id)] }
