package batch

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation"
	pb "github.com/troupe-project/troupe/messages/batch"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/termination"
)

// A program that exits within its time limit gets its own result, once, however late the queue is notified.
func TestOutageDoesntChangeOutcome(t *testing.T) {
	shapes := map[string]*pb.Job{
		"one task": {}, "image": {Image: "busybox"}, "gang": {Tasks: 2, Spread: true},
		"script": {Tasks: 2, Spread: true, FirstOnly: true, Env: map[string]string{"WORLD_SIZE": "2"}},
	}
	for _, stopped := range []string{"agent", "queue", "master"} {
		for shape, job := range shapes {
			t.Run(stopped+"/"+shape, func(t *testing.T) {
				for exit, want := range []pb.Outcome{pb.Outcome_SUCCESS, pb.Outcome_ERROR} {
					s := newScene(t, 2)
					command := fmt.Sprint("sleep 10; exit ", exit)
					s.promises.planted.writes = eachLaunch(func(launch *mesos.Offer_Operation_Launch) {
						for _, task := range launch.GetTaskInfos() {
							if task.Command.Value = &command; job.FirstOnly && !strings.HasSuffix(task.GetTaskId().GetValue(), ".0") {
								task.Command.Value = new("sleep 100000")
							}
						}
					})
					job := proto.CloneOf(job)
					job.Array, job.TimeSeconds = "1-6", 25
					id := s.submit("sleep 10", job)
					s.pass(6 * time.Second)
					running := s.expect(id, "6 RUNNING")
					node := map[string]*simulation.Node{"agent": s.agent(running.Items[0].Tasks[0].Host), "queue": s.node.Node, "master": s.Leader()}[stopped]
					node.Crash()
					s.pass(map[string]time.Duration{"agent": 50 * time.Second, "queue": 70 * time.Second, "master": 150 * time.Second}[stopped])
					node.Restart()
					s.pass(3 * time.Minute)
					for _, item := range s.job(id).Items {
						// The agent doesn't know when a program has exited during its absence.
						isLong := want == pb.Outcome_SUCCESS && stopped != "agent" && item.Ended-item.Started > 15
						if !item.State.Ended() || item.Outcome != want || item.Attempts != 1 || isLong {
							t.Errorf("exit status %d: %v", exit, item)
						}
					}
				}
			})
		}
	}
}

// The times of the tasks decide whether a script has lost its steps, in either order of the updates.
func TestOrderOfUpdatesDoesntChangeOutcome(t *testing.T) {
	for name, test := range map[string]struct {
		idle *pb.Task
		// scriptFirst and idleFirst are the outcomes for the two orders. The script runs from 100 to 110.
		scriptFirst, idleFirst pb.Outcome
	}{
		"stopped later":   {&pb.Task{Started: 100, Stopped: 160}, pb.Outcome_SUCCESS, pb.Outcome_SUCCESS},
		"stopped earlier": {&pb.Task{Started: 100, Stopped: 105}, pb.Outcome_INTERRUPTION, pb.Outcome_INTERRUPTION},
		"clock is behind": {&pb.Task{Started: 40, Stopped: 50}, pb.Outcome_SUCCESS, pb.Outcome_INTERRUPTION},
		"clock is ahead":  {&pb.Task{Started: 160, Stopped: 170}, pb.Outcome_SUCCESS, pb.Outcome_INTERRUPTION},
		"started late":    {&pb.Task{Started: 108, Stopped: 110}, pb.Outcome_SUCCESS, pb.Outcome_INTERRUPTION},
	} {
		for first, want := range []pb.Outcome{test.scriptFirst, test.idleFirst} {
			a := attempt{job: &job{
				submission: &pb.Submission{Job: &pb.Job{FirstOnly: true}},
				items:      map[uint32]*pb.Item{0: {Tasks: []*pb.Task{{Started: 100}, {Started: test.idle.Started}}}},
			}}
			updates := []*mesos.TaskStatus{
				{State: mesos.TaskState_TASK_FINISHED.Enum(), Timestamp: new(110.0)},
				{State: mesos.TaskState_TASK_KILLED.Enum(), Timestamp: &test.idle.Stopped},
			}
			for _, rank := range []int{first, 1 - first} {
				new(queue).stopTask(a, rank, updates[rank])
			}
			if a.conclude(); a.item().Outcome != want {
				t.Errorf("%s, rank %d first: got %v, want %v", name, first, a.item(), want)
			}
		}
	}
}

// The time limit stops all tasks, although idle ones have no limit of their own, and others have already succeeded.
func TestTimeLimitOfSeveralTasks(t *testing.T) {
	for _, isScript := range []bool{false, true} {
		s := newScene(t, 2)
		first := map[bool]string{false: "sleep 5", true: "sleep 1000"}[isScript]
		s.promises.planted.writes = func(msg actors.Message) { replaceCommands(msg, first) }
		id := s.submit("true", &pb.Job{Tasks: 2, TimeSeconds: 30, FirstOnly: isScript, Env: map[string]string{"WORLD_SIZE": "2"}})
		s.pass(38 * time.Second)
		if item := s.expect(id, "1 FAILED").Items[0]; item.Outcome != pb.Outcome_TIMEOUT || item.Attempts != 1 {
			t.Error(item)
		}
	}
}

// An item that waits for its next attempt succeeds when its lost host returns with the result.
func TestSuccessOnLostHostCounts(t *testing.T) {
	s := newScene(t, 1)
	id := s.submit("sleep 20", &pb.Job{Group: "/lab", Image: "busybox"})
	s.pass(10 * time.Second)
	s.setQuota("lab", 0, 0.5)
	host := s.agent(s.job(id).Items[0].Tasks[0].Host)
	host.Crash()
	s.pass(5 * time.Minute)
	s.expect(id, "1 WAITING")
	host.Restart()
	s.pass(time.Minute)
	s.restart()
	s.expect(id, "1 SUCCEEDED")
}

// A job without requeuing avoids an unsuitable host only if its script can't have begun.
func TestUnsuitableHostWithoutRequeue(t *testing.T) {
	for _, c := range []struct {
		noRequeue  bool
		unsuitable string
		want       pb.State
	}{{true, "first", pb.State_WAITING}, {true, "second", pb.State_FAILED}, {false, "second", pb.State_WAITING}} {
		j, err := newJob(&pb.Submission{Job: withDefaults(&pb.Job{Tasks: 2, FirstOnly: true, NoRequeue: c.noRequeue})})
		if err != nil {
			t.Fatal(err)
		}
		j.progress.Avoided = []string{c.unsuitable}
		item := &pb.Item{Outcome: pb.Outcome_UNSUITABLE_HOST, Tasks: []*pb.Task{{AgentId: "first"}, {AgentId: "second"}}}
		if got := New(testConfig).(*queue).stateAfter(j, item); got != c.want {
			t.Errorf("%+v: the state is %v", c, got)
		}
	}
}

// The labels of a status decide the outcome, whatever its message says.
func TestOutcomeFollowsLabels(t *testing.T) {
	const misleading = "Command terminated with unknown status: No such user, terminated with signal Stack fault"
	for _, c := range []struct {
		end  *termination.Termination
		want pb.Outcome
	}{
		{&termination.Termination{Cause: termination.Exited, ExitStatus: new(int32(3))}, pb.Outcome_ERROR},
		{&termination.Termination{Cause: termination.LaunchFailed}, pb.Outcome_ERROR},
		{&termination.Termination{Cause: termination.UnknownUser}, pb.Outcome_UNSUITABLE_HOST},
		{&termination.Termination{Cause: termination.UnsuitableHost}, pb.Outcome_UNSUITABLE_HOST},
		{&termination.Termination{Cause: termination.Signaled, Signal: noDirectorySignal}, pb.Outcome_UNSUITABLE_HOST},
		{&termination.Termination{Cause: termination.Signaled, Signal: 30}, pb.Outcome_INTERRUPTION},
		{&termination.Termination{Cause: termination.StatusLost}, pb.Outcome_INTERRUPTION},
	} {
		j, err := newJob(&pb.Submission{Job: withDefaults(&pb.Job{})})
		if err != nil {
			t.Fatal(err)
		}
		item := &pb.Item{Tasks: []*pb.Task{{AgentId: "first"}}}
		j.items[0] = item
		status := &mesos.TaskStatus{State: mesos.TaskState_TASK_FAILED.Enum(), Message: new(misleading), Labels: c.end.Labels()}
		New(testConfig).(*queue).stopTask(attempt{job: j}, 0, status)
		if item.Outcome != c.want || int32(item.ExitStatus) != c.end.GetExitStatus() {
			t.Errorf("%v results in %v", c.end, item)
		}
	}
}
