package batch

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/rights"
)

func TestHostJobRunsAsTheUserOfTheGrant(t *testing.T) {
	deployer := func(name string) *local.Caller {
		levels := rights.Levels(map[string]rights.Level{"/lab": rights.Deployer})
		return &local.Caller{Principal: name, Rights: append(levels, rights.HostUsers(name, map[string]string{"/lab": name})...)}
	}
	s := newScene(t, 1)
	s.caller = deployer("ann")
	id := s.submit("sleep 1000", &pb.Job{User: "root"})
	s.pass(10 * time.Second)
	if user := s.expect(id, "1 RUNNING").Job.User; user != "ann" {
		t.Errorf("the job runs as %s", user)
	}
	for _, name := range []string{"bob", "ann"} {
		answer := s.ask(&pb.ChangeJob{Id: id, Action: pb.ChangeJob_REQUEUE, Caller: deployer(name)})
		if _, refused := answer.(*pb.Refused); refused != (name == "bob") {
			t.Errorf("%s: %v", name, answer)
		}
	}
}

// No exit status of a program is mistaken for a missing directory.
func TestFailedHostJobRunsOnce(t *testing.T) {
	s := newScene(t, 3)
	id := s.submit("exit 200", &pb.Job{})
	s.pass(time.Minute)
	if item := s.expect(id, "1 FAILED").Items[0]; item.Attempts != 1 || item.ExitStatus != 200 {
		t.Error(item)
	}
}

// renamed is a queue whose hosts have other names.
type renamed struct {
	*queue
	names map[string]string
}

func (r renamed) Offers(s *framework.Session, offers []*mesos.Offer) {
	offers = slices.Clone(offers)
	for i, offer := range offers {
		offers[i] = proto.CloneOf(offer)
		offers[i].Hostname = new(r.names[offer.GetHostname()])
	}
	r.queue.Offers(s, offers)
}

// MPICH skips the hosts that precede a name such as host2 in SLURM_NODELIST.
func TestNumberedHostsComeFirst(t *testing.T) {
	names := map[string]string{"agent-0": "10.0.0.1", "agent-1": "login", "agent-2": "host2", "agent-3": "gpu-1"}
	s := openScene(t, cluster.Options{Seed: 1, Masters: 1, Agents: len(names), Storm: time.Hour}, func(q *queue) framework.Scheduler { return renamed{q, names} })
	s.pass(time.Minute)
	for range 5 {
		id := s.submit("sleep 1000", &pb.Job{Tasks: 4, Spread: true, FirstOnly: true, Env: map[string]string{"WORLD_SIZE": "4"}}) // The promises read it.
		s.pass(10 * time.Second)
		if tasks := s.job(id).Items[0].Tasks; tasks[0].Host != "host2" {
			t.Error(tasks)
		}
	}
}

// The result of a script doesn't count if another host of its job was lost, whether the master notices that earlier or later.
func TestLostPeerRequeuesScript(t *testing.T) {
	for _, seconds := range []int{30, 150} {
		for _, status := range []int{0, 1} {
			s := newScene(t, 3)
			job := withCommand("true", &pb.Job{Tasks: 2, Spread: true, FirstOnly: true, Env: map[string]string{"WORLD_SIZE": "2"}})
			s.promises.planted.writes = func(msg actors.Message) { replaceCommands(msg, fmt.Sprintf("sleep %d; exit %d", seconds, status)) }
			id := s.status(&pb.Submit{Job: job}).Id
			s.pass(10 * time.Second)
			s.agent(s.job(id).Items[0].Tasks[1].Host).Freeze()
			s.pass(15 * time.Minute)
			if item := s.job(id).Items[0]; item.Attempts != 2 || item.State != []pb.State{pb.State_SUCCEEDED, pb.State_FAILED}[status] {
				t.Errorf("status %d after %d seconds: %v", status, seconds, item)
			}
		}
	}
}

// A canceled job can write until its host has stopped it, so neither a dependent job nor a retry starts before that.
func TestCanceledHostJobWaitsForUnreachableHost(t *testing.T) {
	for _, cancelFirst := range []bool{false, true} {
		s := newScene(t, 2)
		id := s.submit("sleep 3000", &pb.Job{})
		next := s.submit("sleep 3000", &pb.Job{After: []*pb.Dependency{{Job: id, Condition: pb.Dependency_FAILURE}}})
		s.pass(10 * time.Second)
		s.agent(s.job(id).Items[0].Tasks[0].Host).Freeze()
		if cancelFirst {
			s.status(&pb.ChangeJob{Id: id, Action: pb.ChangeJob_CANCEL})
		}
		s.pass(2 * time.Minute)
		if item := s.job(id).Items[0]; !item.Tasks[0].Unreachable {
			t.Fatal(item)
		}
		s.status(&pb.ChangeJob{Id: id, Action: pb.ChangeJob_CANCEL})
		s.restart()
		s.expect(next, "1 WAITING")
		s.refuses(&pb.ChangeJob{Id: id, Action: pb.ChangeJob_RETRY}, "still stopping")
		s.pass(framework.HostTaskTimeout + time.Minute)
		s.expect(id, "1 CANCELED")
		s.expect(next, "1 RUNNING")
	}
}

// replaceCommands gives the tasks of a launch commands that simulated agents can run. Only the first one ends by itself.
func replaceCommands(msg actors.Message, first string) {
	call, _ := msg.(*schedulerv1.Call)
	for _, operation := range call.GetAccept().GetOperations() {
		for _, task := range operation.GetLaunch().GetTaskInfos() {
			if task.Command.Value = new("sleep 100000"); strings.HasSuffix(task.GetTaskId().GetValue(), ".0") {
				task.Command.Value = &first
			}
		}
	}
}

// A script can exit with status 0 after a drain or a service has stopped its steps on another host.
func TestStoppedPeerRequeuesScript(t *testing.T) {
	a := attempt{job: &job{
		submission: &pb.Submission{Job: &pb.Job{FirstOnly: true}},
		items:      map[uint32]*pb.Item{0: {Tasks: []*pb.Task{{}, {}}}},
	}}
	q := &queue{}
	q.stopTask(a, 1, &mesos.TaskStatus{State: mesos.TaskState_TASK_KILLED.Enum()})
	q.stopTask(a, 0, &mesos.TaskStatus{State: mesos.TaskState_TASK_FINISHED.Enum()})
	if a.conclude(); a.item().Outcome != pb.Outcome_INTERRUPTION {
		t.Error(a.item())
	}
}

func TestAgentWithoutMasterStopsHostJobs(t *testing.T) {
	for _, test := range []struct {
		outage   time.Duration
		attempts uint32
	}{{10 * time.Second, 1}, {5 * time.Minute, 2}} {
		s := newScene(t, 1)
		onHosts, inImage := s.submit("sleep 3000", &pb.Job{}), s.submit("sleep 3000", &pb.Job{Image: "busybox"})
		s.pass(10 * time.Second)
		master := s.Leader()
		master.Crash()
		s.pass(test.outage)
		master.Restart()
		s.pass(5 * time.Minute)
		if item := s.expect(onHosts, "1 RUNNING").Items[0]; item.Attempts != test.attempts || item.Failures != 0 {
			t.Errorf("after %v: %v", test.outage, item)
		}
		if item := s.expect(inImage, "1 RUNNING").Items[0]; item.Attempts != 1 {
			t.Errorf("after %v, in an image: %v", test.outage, item)
		}
	}
}
