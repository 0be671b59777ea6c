package daemon

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/quorum"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/simulation/coordination"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	simulationpb "github.com/troupe-project/troupe/messages/simulation"
)

// These tests run a simulated cluster with the flags of the troupe-* services.

func serviceDefaults[F any](t *testing.T, daemon string, define func(*flags.Set) F) F {
	set := flags.On(pflag.NewFlagSet(daemon, pflag.ContinueOnError))
	f := define(set)
	if err := set.ReadConfig("../../../../package/files/defaults/" + daemon + ".yaml"); err != nil {
		t.Fatal(err)
	}
	return f
}

// hosts is a cluster of three masters and some agents, with an app that has as many instances as there are agents.
type hosts struct {
	*testing.T
	*cluster.Cluster
	marathon *cluster.Guest
	agents   []*simulation.Node
	original []*pb.Task // in the order of the agents
}

func newHosts(t *testing.T, seed uint64, agents int, define func(*pb.App)) *hosts {
	hosttest.Long(t)
	master := serviceDefaults(t, "master", newMasterFlags)
	if err := master.check(); err != nil {
		t.Fatal(err)
	}
	c, err := cluster.New(cluster.Options{Seed: seed, Masters: 3, Quorum: true, Agents: agents, Storm: time.Hour, MasterConfig: master.options.Master})
	if err != nil {
		t.Fatal(err)
	}
	h := &hosts{T: t, Cluster: c}
	h.agents = slices.DeleteFunc(c.World.Nodes(), func(n *simulation.Node) bool { return !n.Has("agent") })
	f := serviceDefaults(t, "marathon", newMarathonFlags)
	f.scheduler.Role, f.options.Info.User, f.options.Info.FailoverTimeout = "apps", new("root"), new(float64(f.failoverTimeout))
	f.derive()
	h.marathon = c.AddFramework(f.options.Info, func() framework.Scheduler { return marathon.New(f.scheduler) })
	h.pass(20*time.Second + time.Duration(seed)*370*time.Millisecond) // Hosts fail at different moments between two pings.
	app := &pb.App{Id: new("/app"), Cmd: new("sleep infinity"), Instances: new(int32(agents))}
	if define != nil {
		define(app)
	}
	h.ask(h.marathon.Node, "framework", &pb.ChangeApps{Changes: []*pb.AppChange{{App: app, Whole: true}}})
	h.pass(20 * time.Second)
	h.original = h.tasks("TASK_RUNNING")
	slices.SortFunc(h.original, func(a, b *pb.Task) int { return strings.Compare(a.GetHost(), b.GetHost()) })
	if len(h.original) != agents || h.original[0].GetHost() != "agent-0" {
		t.Fatalf("the instances are not spread over the agents: %v", h.original)
	}
	return h
}

func (h *hosts) pass(d time.Duration) {
	if err := h.World.RunFor(d); err != nil {
		h.Fatal(err)
	}
}

// asker sends a request and keeps the response.
type asker struct {
	to                actors.PID
	request, response actors.Message
}

func (a *asker) Receive(ctx actors.Context, msg actors.Message) {
	if _, started := msg.(*local.Started); started {
		ctx.Send(a.to, a.request)
	} else {
		a.response = msg
	}
}

func (h *hosts) ask(n *simulation.Node, name string, request actors.Message) actors.Message {
	a, kind := &asker{to: n.PID(name), request: request}, fmt.Sprint("asker-", h.World.Events())
	n.AddKind(actors.Kind(kind), actors.Spec{New: func(actors.Message) actors.Actor { return a }})
	n.Spawn(kind, actors.Kind(kind), nil)
	h.pass(50 * time.Millisecond)
	return a.response
}

// tasks returns the tasks that Marathon shows in a state.
func (h *hosts) tasks(state string) []*pb.Task {
	h.Helper()
	found, ok := h.ask(h.marathon.Node, "framework", &pb.FindApps{}).(*pb.AppsFound)
	if !ok || len(found.Apps) != 1 {
		h.Fatalf("Marathon doesn't show the app: %v", found)
	}
	return slices.DeleteFunc(slices.Clone(found.Apps[0].Tasks), func(task *pb.Task) bool { return task.GetState() != state })
}

// expect checks the numbers of running tasks from the beginning, of running replacements, and of unreachable tasks.
func (h *hosts) expect(when string, original, replacements, unreachable int) {
	h.Helper()
	got := [3]int{2: len(h.tasks("TASK_UNREACHABLE"))}
	for _, task := range h.tasks("TASK_RUNNING") {
		if slices.ContainsFunc(h.original, func(o *pb.Task) bool { return o.GetId() == task.GetId() }) {
			got[0]++
		} else {
			got[1]++
		}
	}
	if want := [3]int{original, replacements, unreachable}; got != want {
		h.Fatalf("%s: original, replacing and unreachable instances: %v, want %v", when, got, want)
	}
}

// host returns the nodes on the host of the first agent.
func (h *hosts) host(leading bool) []*simulation.Node {
	for _, n := range h.World.Nodes() {
		if n.Has(quorum.Kind) && (n == h.Leader()) == leading {
			return []*simulation.Node{h.agents[0], n}
		}
	}
	h.Fatal("no master leads")
	return nil
}

func powerOff(nodes []*simulation.Node) {
	for _, n := range nodes {
		n.PowerOff()
	}
}

// loseMarathon stops the leading Marathon, and starts its standby when the masters would elect it: a new leading master
// waits for the former instance, and the standby learns of its election with its next request.
func (h *hosts) loseMarathon() {
	h.marathon.PowerOff()
	// Real instances wait one second for a master. The simulated detector would wait half a minute for a lost one.
	h.marathon.Substitute(coordination.DetectorKind, func(spec actors.Spec) actors.Spec {
		return actors.Spec{New: func(config actors.Message) actors.Actor {
			detector := proto.CloneOf(config.(*simulationpb.DetectorConfig))
			detector.CoordinationPid = actors.PID{Name: coordination.Name, Address: h.Leader().Address()}.Text()
			return spec.New(detector)
		}}
	})
	h.World.After(2*quorum.DefaultSilence+quorum.InstanceSilence+2*time.Second, h.marathon.Restart)
}

// disconnect separates nodes from all others for some time.
func (h *hosts) disconnect(nodes []*simulation.Node, d time.Duration) {
	for _, n := range nodes {
		for _, other := range h.World.Nodes() {
			if !slices.Contains(nodes, other) {
				link := h.World.Link(n, other)
				link.Part()
				h.World.After(d, link.Heal)
			}
		}
	}
}

// forEachHost runs a test for a host with a standby master and with the leading one, with and without Marathon.
func forEachHost(t *testing.T, seeds uint64, define func(*pb.App), test func(h *hosts, host []*simulation.Node)) {
	for _, c := range []struct{ master, marathon bool }{{}, {master: true}, {marathon: true}, {true, true}} {
		for seed := range seeds {
			t.Run(fmt.Sprintf("%+v/%d", c, seed), func(t *testing.T) {
				t.Parallel()
				h := newHosts(t, seed, 3, define)
				host := h.host(c.master)
				if c.marathon {
					h.loseMarathon()
				}
				test(h, host)
			})
		}
	}
}

func TestLostHostIsReplaced(t *testing.T) {
	forEachHost(t, 6, nil, func(h *hosts, host []*simulation.Node) {
		powerOff(host)
		h.pass(19500 * time.Millisecond)
		h.expect("within 20 s", 2, 0, 1)
		h.pass(24 * time.Second)
		h.expect("within 45 s", 2, 1, 0)
	})
}

func TestShortAbsenceReplacesNothing(t *testing.T) {
	hosttest.Long(t)
	const absence = 25 * time.Second
	t.Run("network", func(t *testing.T) {
		forEachHost(t, 6, nil, func(h *hosts, host []*simulation.Node) {
			h.disconnect(host, absence)
			h.pass(2 * time.Minute)
			h.expect("after the absence", 3, 0, 0)
		})
	})
	t.Run("processes", func(t *testing.T) {
		forEachHost(t, 6, nil, func(h *hosts, host []*simulation.Node) {
			for _, n := range host {
				n.Crash()
				h.World.After(absence, n.Restart)
			}
			h.pass(2 * time.Minute)
			h.expect("after the restart", 3, 0, 0)
		})
	})
}

// Instances that must not run twice wait until an operator gives them up, even before the master notices the loss.
func TestGiveUpLostHost(t *testing.T) {
	hosttest.Long(t)
	for kind, define := range map[string]func(*pb.App){
		"volume": func(a *pb.App) {
			a.Container = &pb.Container{Volumes: []*pb.Volume{{ContainerPath: new("data"), Persistent: &pb.PersistentVolume{Size: new(int64(64))}}}}
		},
		"disabled": func(a *pb.App) { a.UnreachableStrategy = structpb.NewStringValue("disabled") },
	} {
		for name, giveUp := range map[string]func(*hosts){
			"gone": func(h *hosts) {
				h.ask(h.Leader(), "master", &local.HandleOperatorCall{Call: &masterv1.Call{Type: masterv1.Call_MARK_AGENT_GONE.Enum(),
					MarkAgentGone: &masterv1.Call_MarkAgentGone{AgentId: &mesos.AgentID{Value: h.original[0].SlaveId}}}})
			},
			"wipe": func(h *hosts) {
				h.ask(h.marathon.Node, "framework", &pb.KillTasks{AppId: "/app", Host: h.original[0].GetHost(), Wipe: true})
			},
		} {
			for _, wait := range []time.Duration{15 * time.Second, 3 * time.Minute} {
				t.Run(fmt.Sprint(kind, "/", name, "/", wait), func(t *testing.T) {
					forEachHost(t, 1, define, func(h *hosts, host []*simulation.Node) {
						powerOff(host)
						if h.pass(wait); wait > time.Minute {
							h.expect("while the host is lost", 2, 0, 1)
						}
						giveUp(h)
						h.pass(15 * time.Second)
						h.expect("after it was given up", 2, 1, 0)
					})
				})
			}
		}
	}
}

func TestMostAgentsLost(t *testing.T) {
	hosttest.Long(t)
	for _, failover := range []bool{false, true} {
		t.Run(fmt.Sprint("failover=", failover), func(t *testing.T) {
			t.Parallel()
			h := newHosts(t, 1, 5, nil)
			lose := func(agents int, d time.Duration) {
				h.disconnect(h.agents[:agents], d)
				if leader := h.Leader(); failover {
					leader.PowerOff()
					h.World.After(time.Minute, leader.Restart)
				}
			}
			lose(3, 9*time.Minute)
			h.pass(11 * time.Minute)
			h.expect("after an outage of nine minutes", 5, 0, 0)

			lose(3, time.Hour)
			h.pass(9 * time.Minute)
			h.expect("during the next outage", 5, 0, 0)
			h.pass(2 * time.Minute)
			h.expect("after the timeout", 2, 3, 0)
		})
	}
}

// With a quota, the allocator of a new leader makes no offers while it waits for agents. Some seeds have quotas.
func TestSeveralHostsLost(t *testing.T) {
	for seed := range uint64(6) {
		h := newHosts(t, seed, 5, nil)
		powerOff(append(h.host(true), h.agents[1]))
		h.pass(44 * time.Second)
		running := slices.DeleteFunc(h.tasks("TASK_RUNNING"), func(task *pb.Task) bool { return task.GetHost() < "agent-2" })
		if len(running) != 5 {
			t.Errorf("seed %d: %d instances run on the remaining hosts, want 5", seed, len(running))
		}
	}
}
