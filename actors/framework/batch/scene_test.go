package batch

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	quotav1 "github.com/troupe-project/troupe/messages/mesos/v1/quota"
)

// scene is a simulated cluster with a queue. Each agent has 16 CPUs.
type scene struct {
	*testing.T
	*cluster.Cluster
	node     *cluster.Guest
	promises *promises
	// caller sends the requests; nil is an admin of /.
	caller *local.Caller
}

var testConfig = Config{Retention: 24 * time.Hour, Refuse: 5 * time.Second}

func frameworkInfo(name string) *mesos.FrameworkInfo {
	info := &mesos.FrameworkInfo{User: new("root"), Name: &name, Roles: []string{"*"}, FailoverTimeout: new(604800.0), Checkpoint: new(true)}
	for _, capability := range []mesos.FrameworkInfo_Capability_Type{
		mesos.FrameworkInfo_Capability_MULTI_ROLE, mesos.FrameworkInfo_Capability_PARTITION_AWARE, mesos.FrameworkInfo_Capability_TASK_KILLING_STATE,
	} {
		info.Capabilities = append(info.Capabilities, &mesos.FrameworkInfo_Capability{Type: capability.Enum()})
	}
	return info
}

func openScene(t *testing.T, options cluster.Options, wrap func(*queue) framework.Scheduler) *scene {
	s := &scene{T: t, promises: newPromises()}
	options.Recorders = []actors.Recorder{checks.New(), s.promises}
	var err error
	if s.Cluster, err = cluster.New(options); err != nil {
		t.Fatal(err)
	}
	s.promises.trueTime = s.World.Now
	s.node = s.AddFramework(framework.SetPreemptible(frameworkInfo(pb.Service)), func() framework.Scheduler { return wrap(New(testConfig).(*queue)) })
	return s
}

func unchanged(q *queue) framework.Scheduler { return q }

// newScene returns a running cluster without faults or quotas.
func newScene(t *testing.T, agents int) *scene {
	s := openScene(t, cluster.Options{Seed: 1, Masters: 1, Agents: agents, Storm: time.Hour}, unchanged)
	s.pass(time.Minute)
	s.setQuota("analytics", 0, 0)
	s.setQuota("batch", 0, 0)
	return s
}

func (s *scene) pass(d time.Duration) {
	s.Helper()
	if err := cmp.Or(s.World.RunFor(d), s.promises.Err()); err != nil {
		s.Fatal(err)
	}
}

// setQuota sets the CPUs of a role; 0 means none.
func (s *scene) setQuota(role string, guarantee, limit float64) {
	s.sendQuota(role, guarantee, limit)
	s.pass(time.Second)
}

func (s *scene) sendQuota(role string, guarantee, limit float64) {
	cpus := func(n float64) map[string]*mesos.Value_Scalar {
		if n == 0 {
			return nil
		}
		return map[string]*mesos.Value_Scalar{"cpus": {Value: &n}}
	}
	s.World.Send(s.Leader().PID("master"), &local.HandleOperatorCall{Call: &masterv1.Call{
		Type:        masterv1.Call_UPDATE_QUOTA.Enum(),
		UpdateQuota: &masterv1.Call_UpdateQuota{Force: new(true), QuotaConfigs: []*quotav1.QuotaConfig{{Role: &role, Guarantees: cpus(guarantee), Limits: cpus(limit)}}},
	}})
}

func (s *scene) send(msg actors.Message) { s.World.Send(s.node.PID("framework"), msg) }

func (s *scene) ask(request actors.Message) actors.Message {
	s.Helper()
	s.promises.answer = nil
	s.send(request)
	for range 1000 {
		if s.pass(10 * time.Millisecond); s.promises.answer != nil {
			return s.promises.answer
		}
	}
	s.Fatalf("no answer to %v", request)
	return nil
}

func (s *scene) status(request actors.Message) *pb.Status {
	s.Helper()
	status, ok := s.ask(request).(*pb.Status)
	if !ok {
		s.Fatalf("%v: %v", request, s.promises.answer)
	}
	return status
}

func (s *scene) refuses(request actors.Message, want string) {
	s.Helper()
	if refused, _ := s.ask(request).(*pb.Refused); !strings.Contains(refused.GetMessage(), want) {
		s.Errorf("got %v, want a refusal with %q", s.promises.answer, want)
	}
}

// withCommand completes a job. Simulated agents ignore the first argument of a command without a shell, so it gets none.
func withCommand(command string, job *pb.Job) *pb.Job {
	if job.Command = []string{command}; job.Image == "" {
		job.Command, job.User, job.Directory = strings.Fields(command), "root", "/home"
	}
	return job
}

func (s *scene) submit(command string, job *pb.Job) uint32 {
	s.Helper()
	return s.status(&pb.Submit{Caller: s.caller, Job: withCommand(command, job)}).Id
}

func (s *scene) job(id uint32) *pb.Status {
	s.Helper()
	return s.status(&pb.FindJob{Id: id, WithItems: true})
}

// expect compares the numbers of a job's items with a text such as "2 WAITING 1 RUNNING".
func (s *scene) expect(id uint32, want string) *pb.Status {
	s.Helper()
	status, got := s.job(id), ""
	for state, count := range []uint32{status.Waiting, status.Running, status.Succeeded, status.Failed, status.Canceled} {
		if count > 0 {
			got += fmt.Sprintf(" %d %v", count, pb.State(state))
		}
	}
	if got != " "+want {
		s.Fatalf("job %d has%s, want %s: %.1500v", id, got, want, status)
	}
	return status
}

func (s *scene) restart() {
	s.node.Crash()
	s.node.Restart()
	s.pass(5 * time.Second)
}

// agent returns the node of a host such as agent-0.
func (s *scene) agent(host string) *simulation.Node {
	number, _ := strconv.Atoi(strings.TrimPrefix(host, "agent-"))
	return slices.DeleteFunc(s.World.Nodes(), func(n *simulation.Node) bool { return !n.Has("agent") })[number]
}
