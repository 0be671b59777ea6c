package batch

import (
	"cmp"
	"encoding/json"
	"fmt"
	"go/build"
	"math"
	"os"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/image"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/rights"
)

func TestArrayKeepsItsCapAcrossRestart(t *testing.T) {
	s := newScene(t, 2)
	id := s.submit("sleep 20", &pb.Job{Array: "0-999999%20"})
	s.pass(10 * time.Second)
	s.expect(id, "999980 WAITING 20 RUNNING")
	s.restart()
	s.pass(40 * time.Second)
	if status := s.expect(id, "999940 WAITING 20 RUNNING 40 SUCCEEDED"); len(status.Items) != 20 {
		t.Errorf("%d items are stored, want only the running ones", len(status.Items))
	}
}

func TestRetriesAndTimeLimit(t *testing.T) {
	s := newScene(t, 1)
	failing, slow := s.submit("exit 3", &pb.Job{Retries: 2}), s.submit("sleep 1000", &pb.Job{TimeSeconds: 30, GraceSeconds: 100})
	s.pass(20 * time.Second)
	s.restart()
	s.expect(slow, "1 RUNNING")
	s.pass(10 * time.Second)
	if item := s.expect(slow, "1 FAILED").Items[0]; item.Outcome != pb.Outcome_TIMEOUT {
		t.Error(item)
	}
	s.status(&pb.ChangeJob{Id: failing, Action: pb.ChangeJob_RETRY})
	s.pass(20 * time.Second)
	if item := s.expect(failing, "1 FAILED").Items[0]; item.Attempts != 6 || item.ExitStatus != 3 {
		t.Error(item)
	}
	s.node.SetClock(testConfig.Retention)
	s.pass(time.Minute)
	s.restart()
	s.refuses(&pb.FindJob{Id: failing}, "no batch job 1")
	if id := s.submit("true", &pb.Job{}); id != 3 {
		t.Errorf("the ID %d was used again", id)
	}
}

func TestCancelAndRetryWithDependencies(t *testing.T) {
	s := newScene(t, 1)
	first := s.submit("sleep 20", &pb.Job{Array: "1-9:2%2"})
	after := func(condition pb.Dependency_Condition) uint32 {
		return s.submit("true", &pb.Job{After: []*pb.Dependency{{Job: first, Condition: condition}}})
	}
	onSuccess, onFailure := after(pb.Dependency_SUCCESS), after(pb.Dependency_FAILURE)
	s.refuses(&pb.ChangeJob{Id: first, Action: pb.ChangeJob_CANCEL, Items: "2"}, "no item 2")
	s.status(&pb.ChangeJob{Id: first, Action: pb.ChangeJob_CANCEL, Items: "9"})
	s.pass(2 * time.Second)
	s.restart()
	s.expect(first, "2 WAITING 2 RUNNING 1 CANCELED")
	s.expect(onFailure, "1 WAITING")
	s.status(&pb.ChangeJob{Id: first, Action: pb.ChangeJob_CANCEL})
	s.pass(5 * time.Second)
	s.expect(first, "5 CANCELED")
	s.expect(onSuccess, "1 CANCELED")
	s.expect(onFailure, "1 SUCCEEDED")
	s.refuses(&pb.ChangeJob{Id: onSuccess, Action: pb.ChangeJob_RETRY}, "did not succeed")
	s.status(&pb.ChangeJob{Id: first, Action: pb.ChangeJob_RETRY})
	s.status(&pb.ChangeJob{Id: onSuccess, Action: pb.ChangeJob_RETRY})
	s.pass(2 * time.Minute)
	s.restart()
	s.expect(first, "5 SUCCEEDED")
	s.expect(onSuccess, "1 SUCCEEDED")
}

// Two groups submit at once. After three lengths of a task, each uses about half of the cluster, whatever the size of its items.
func TestGroupsGetEqualShares(t *testing.T) {
	for name, other := range map[string]*pb.Job{"equal items": {Cpus: 1, Tasks: 1}, "larger items": {Cpus: 4, Tasks: 1}, "gangs": {Cpus: 2, Tasks: 4}} {
		s := newScene(t, 4)
		other.Group, other.Array = "/b", "1-9999"
		a, b := s.submit("sleep 60", &pb.Job{Group: "/a", Array: "1-9999"}), s.submit("sleep 67", other)
		s.pass(3 * time.Minute)
		var ofA, ofB float64
		for range 20 {
			s.pass(9 * time.Second)
			ofA, ofB = ofA+float64(s.job(a).Running)/20, ofB+float64(s.job(b).Running*other.Tasks)*other.Cpus/20
		}
		if t.Logf("%s: the groups use %.1f and %.1f of 64 CPUs", name, ofA, ofB); ofA < 28 || ofB < 28 {
			t.Fail()
		}
	}
}

func TestGangsRunOneAfterTheOther(t *testing.T) {
	s := newScene(t, 4)
	s.submit("sleep 10", &pb.Job{Cpus: 16, Array: "1-4"})
	s.pass(time.Second)
	a, b := s.submit("sleep 60", &pb.Job{Group: "/a", Cpus: 16, Tasks: 3}), s.submit("sleep 60", &pb.Job{Group: "/b", Cpus: 16, Tasks: 3})
	s.pass(160 * time.Second)
	x, y := s.expect(a, "1 SUCCEEDED").Items[0], s.expect(b, "1 SUCCEEDED").Items[0]
	if x.Attempts+y.Attempts != 2 || max(x.Started, y.Started) < min(x.Ended, y.Ended) {
		t.Errorf("the gangs have overlapped or restarted: %v and %v", x, y)
	}
}

func TestSmallJobsDontStarveLargeOne(t *testing.T) {
	for name, test := range map[string]struct {
		large *pb.Job
		limit float64
	}{
		"same group":        {large: &pb.Job{Group: "/a", Cpus: 16}},
		"other group":       {large: &pb.Job{Group: "/b", Cpus: 16, Tasks: 2}},
		"spread in a quota": {large: &pb.Job{Group: "/a", Tasks: 2, Spread: true}, limit: 2},
		"quota":             {large: &pb.Job{Group: "/a", Cpus: 9, Tasks: 2}, limit: 20},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, 2)
			s.setQuota("a", 0, test.limit)
			for _, length := range []int{17, 19, 23, 29, 31, 37, 41} { // Their items never end together.
				s.submit(fmt.Sprint("sleep ", length), &pb.Job{Group: "/a", Array: "1-9999%5"})
			}
			s.pass(time.Minute)
			large := s.submit("sleep 5", test.large)
			s.pass(90 * time.Second)
			s.expect(large, "1 SUCCEEDED")
			if s.job(1).Running == 0 || s.promises.preempted > 0 {
				t.Errorf("%d tasks were preempted, and the first small job is %v", s.promises.preempted, s.job(1).State)
			}
		})
	}
}

func TestWaitingGangKeepsOnlyItsRoom(t *testing.T) {
	s := newScene(t, 3)
	s.submit("sleep 600", &pb.Job{Group: "/a", Cpus: 16})
	s.pass(10 * time.Second)
	gang := s.submit("sleep 5", &pb.Job{Group: "/a", Cpus: 3, Tasks: 3, Spread: true})
	s.pass(20 * time.Second)
	small := s.submit("sleep 9999", &pb.Job{Group: "/b", Array: "1-30"})
	s.pass(10 * time.Second)
	s.expect(small, "4 WAITING 26 RUNNING")
	s.pass(580 * time.Second)
	s.expect(gang, "1 SUCCEEDED")
	s.expect(small, "30 RUNNING")
}

// The master collects room only for the first gang. The hosts of the second one become free at different times.
func TestGangGetsItsOffersTogether(t *testing.T) {
	s := newScene(t, 3)
	for _, command := range []string{"sleep 9999", "sleep 60", "sleep 62"} {
		s.submit(command, &pb.Job{Cpus: 16})
	}
	s.pass(10 * time.Second)
	s.submit("sleep 5", &pb.Job{Tasks: 3, Spread: true})
	s.pass(10 * time.Second)
	second := s.submit("sleep 5", &pb.Job{Cpus: 8, Tasks: 2, Spread: true})
	s.pass(55 * time.Second)
	s.expect(second, "1 SUCCEEDED")
}

// A job in an image moves to another host. One on the hosts' file system waits, because it may still be writing.
func TestLostHostCostsNoRetry(t *testing.T) {
	for _, image := range []string{"busybox", ""} {
		s := newScene(t, 2)
		id := s.submit("sleep 1000", &pb.Job{Image: image})
		s.pass(10 * time.Second)
		host := s.agent(s.job(id).Items[0].Tasks[0].Host)
		host.Freeze()
		s.pass(15 * time.Minute)
		if item := s.expect(id, "1 RUNNING").Items[0]; item.Attempts != 2 {
			t.Errorf("image %q: %v", image, item)
		}
		host.Thaw()
		s.pass(20 * time.Minute)
		s.expect(id, "1 SUCCEEDED")
	}
}

// A reboot interrupts an attempt, also if the master reports the end before the agent does.
func TestOutcomeOfFailedTask(t *testing.T) {
	for message, want := range map[string]pb.Outcome{
		"Command terminated with unknown status":                                    pb.Outcome_INTERRUPTION,
		"Reconciliation: Latest task state: Command terminated with unknown status": pb.Outcome_INTERRUPTION,
		"Reconciliation: Latest task state: Command exited with status 1":           pb.Outcome_ERROR,
		"Command terminated with signal Killed":                                     pb.Outcome_ERROR,
	} {
		if got, _ := outcomeOf(&mesos.TaskStatus{State: mesos.TaskState_TASK_FAILED.Enum(), Message: &message}); got != want {
			t.Errorf("%s: got %v, want %v", message, got, want)
		}
	}
}

func TestQueueOutlivesTeardown(t *testing.T) {
	s := newScene(t, 1)
	id := s.submit("sleep 30", &pb.Job{Group: "/lab"})
	s.pass(5 * time.Second)
	s.World.Send(s.Leader().PID("master"), &local.HandleOperatorCall{Call: &masterv1.Call{
		Type: masterv1.Call_TEARDOWN.Enum(), Teardown: &masterv1.Call_Teardown{FrameworkId: &mesos.FrameworkID{Value: new(s.job(id).FrameworkId)}},
	}})
	clear(s.promises.active) // They end without an update.
	s.pass(time.Second)
	s.restart()
	s.pass(time.Minute)
	s.expect(id, "1 SUCCEEDED")
}

func TestRefusedRoleDoesntBlockOthers(t *testing.T) {
	s := openScene(t, cluster.Options{Seed: 1, Masters: 1, Agents: 1, Storm: time.Hour, MasterConfig: &local.MasterConfig{Roles: []string{"lab"}}}, unchanged)
	s.pass(time.Minute)
	refused, allowed := s.submit("true", &pb.Job{Group: "/shop"}), s.submit("true", &pb.Job{Group: "/lab"})
	s.pass(time.Minute)
	s.expect(allowed, "1 SUCCEEDED")
	if reason := s.expect(refused, "1 WAITING").Reason; !strings.Contains(reason, "shop") {
		t.Error(reason)
	}
}

func TestReasonNamesQuota(t *testing.T) {
	s := newScene(t, 1)
	s.setQuota("lab", 0, 1)
	id := s.submit("sleep 100", &pb.Job{Group: "/lab", Array: "1-2"})
	s.pass(10 * time.Second)
	s.send(&local.ClusterVersions{Quotas: []*local.RoleQuota{{Role: "lab", Limits: map[string]*mesos.Value_Scalar{"cpus": {Value: new(1.0)}}}}})
	if reason := s.expect(id, "1 WAITING 1 RUNNING").Reason; !strings.Contains(reason, "quota of role lab") {
		t.Error(reason)
	}
}

func TestReasonNamesServices(t *testing.T) {
	s := newScene(t, 1)
	s.deploy(s.addMarathon(), `"id": "/web", "cpus": 1`)
	running := s.submit("sleep 100", &pb.Job{Cpus: 8})
	s.pass(10 * time.Second)
	agent := s.expect(running, "1 RUNNING").Items[0].Tasks[0].AgentId
	s.send(&pb.Capacity{Agents: []*pb.Capacity_Agent{{Id: agent, Cpus: 16, Mem: 32768, UsedCpus: 9, UsedMem: 640}}})
	for cpus, want := range map[float64]string{15: "waits for free resources", 16: "services, which leave room for 0 of its 1 tasks with cpus:16"} {
		submitted := s.status(&pb.Submit{Job: withCommand("sleep 1", &pb.Job{Cpus: cpus})})
		if reason := s.job(submitted.Id).Reason; !strings.Contains(reason, want) {
			t.Errorf("with %v CPUs, the reason is %q, want %q", cpus, reason, want)
		}
		if code := submitted.Reasons[0].Code; (code == pb.Crowded) != (cpus == 16) {
			t.Errorf("with %v CPUs, the submission returns the code %s", cpus, code)
		}
	}
}

func TestJobWaitsForMissingAgent(t *testing.T) {
	s := newScene(t, 1)
	small, large := &pb.Capacity_Agent{Id: "small", Cpus: 16, Mem: 4096}, &pb.Capacity_Agent{Id: "large", Cpus: 64, Mem: 4096}
	s.send(&pb.Capacity{Agents: []*pb.Capacity_Agent{small, large}})
	s.send(&pb.Capacity{Agents: []*pb.Capacity_Agent{small}})
	if reason := s.job(s.submit("true", &pb.Job{Cpus: 64})).Reason; !strings.Contains(reason, "no agent has") {
		t.Errorf("the reason is %q", reason)
	}
	s.pass(time.Hour)
	s.send(&pb.Capacity{Agents: []*pb.Capacity_Agent{small}})
	s.refuses(&pb.Submit{Job: withCommand("true", &pb.Job{Cpus: 64})}, "can never start")
}

func TestInvalidJobsAreRefused(t *testing.T) {
	s := newScene(t, 1)
	s.send(&pb.Capacity{Agents: []*pb.Capacity_Agent{{Cpus: 16, Mem: 4096}}})
	s.send(&local.ClusterVersions{Quotas: []*local.RoleQuota{{Role: "lab", Limits: map[string]*mesos.Value_Scalar{"cpus": {Value: new(2.0)}}}}})
	s.refuses(&pb.Submit{}, "needs a command")
	for want, job := range map[string]*pb.Job{
		"no agent has": {Gpus: 1}, "only 1 of its 2 tasks": {Tasks: 2, Spread: true}, "quota of role lab": {Group: "/lab/x", Tasks: 3},
		"cpus: expected": {Cpus: math.NaN()}, "mem: expected": {Mem: math.Inf(1)}, "tasks: expected": {Tasks: math.MaxUint32},
		"invalid array": {Array: "5-1"}, "overlap": {Array: "1-5,3"}, "invalid group": {Group: "/A b"}, "must begin with #!": {Script: "ls"},
		"unknown placeholder %q": {Output: "%q"}, "null byte": {Env: map[string]string{"A": "\x00"}}, "no batch job 9": {After: []*pb.Dependency{{Job: 9}}},
		"warning signal: expected": {WarningSignal: "USR1; true", TimeSeconds: 5}, "umask: expected": {Umask: "0;a"},
		"DOS line breaks": {Script: "#!/bin/sh\r\nls\r\n"},
	} {
		s.refuses(&pb.Submit{Job: withCommand("true", job)}, want)
	}
}

func callerWith(level rights.Level, group string) *local.Caller {
	return &local.Caller{Principal: "ann", Rights: rights.Levels(map[string]rights.Level{group: level})}
}

func TestAccess(t *testing.T) {
	s := newScene(t, 1)
	onHosts := s.submit("false", &pb.Job{Group: "/lab", Env: map[string]string{"TOKEN": "sesame"}})
	s.caller = callerWith(rights.Deployer, "/lab")
	own := s.submit("true", &pb.Job{Image: "busybox"})
	s.pass(10 * time.Second)
	s.expect(own, "1 SUCCEEDED")
	if labels := fmt.Sprint(s.promises.launched["batch-2-0.1.0"].Labels); !strings.Contains(labels, rights.ConfinedLabel) || !strings.Contains(labels, "/lab") {
		t.Errorf("the deployer's task has the labels %s", labels)
	}
	for _, limited := range []*local.Caller{s.caller, callerWith(rights.Admin, "/lab"), callerWith(rights.Deployer, "/")} {
		s.refuses(&pb.Submit{Caller: limited, Job: withCommand("true", &pb.Job{})}, "only an admin of /")
		s.refuses(&pb.ChangeJob{Caller: limited, Id: onHosts, Action: pb.ChangeJob_RETRY}, "only an admin of /")
	}
	viewer, stranger := callerWith(rights.Viewer, "/lab"), callerWith(rights.Admin, "/shop")
	s.refuses(&pb.Submit{Caller: s.caller, Job: withCommand("true", &pb.Job{Image: "a", SecretEnv: map[string]string{"A": "shop/db"}})}, "only secrets of its groups")
	s.refuses(&pb.Submit{Caller: stranger, Job: withCommand("true", &pb.Job{Image: "a", Group: "/shop/../lab"})}, "level deployer for /lab")
	s.refuses(&pb.Submit{Caller: viewer, Job: withCommand("true", &pb.Job{Image: "a"})}, "level deployer")
	s.refuses(&pb.ChangeJob{Caller: viewer, Id: own, Action: pb.ChangeJob_CANCEL}, "level deployer")
	s.refuses(&pb.FindJob{Caller: stranger, Id: own}, "no batch job")
	for caller, want := range map[*local.Caller]int{viewer: 2, stranger: 0} {
		if found := s.ask(&pb.FindJobs{Caller: caller}).(*pb.JobsFound); len(found.Jobs) != want || strings.Contains(found.String(), "sesame") {
			t.Errorf("%v sees %v", caller, found)
		}
	}
}

func TestLimitOfDeployers(t *testing.T) {
	s := newScene(t, 1)
	s.caller = callerWith(rights.Deployer, "/lab")
	large := &pb.Job{Image: "a", Cpus: 100, Comment: strings.Repeat("x", 500<<10)}
	for range 32 {
		s.submit("true", large)
	}
	s.refuses(&pb.Submit{Caller: s.caller, Job: large}, "limit of 16 MB")
	s.status(&pb.ChangeJob{Id: 1, Action: pb.ChangeJob_CANCEL})
	s.submit("true", large)
	s.refuses(&pb.FindJob{Id: 1}, "no batch job")

	s.caller = callerWith(rights.Deployer, "/shop")
	id := s.submit("sleep 100", &pb.Job{Image: "a", Cpus: 0.01, Mem: 1, Array: "1-200", Comment: large.Comment})
	s.pass(30 * time.Second)
	s.expect(id, "71 WAITING 129 RUNNING")
}

// openSample starts a queue with stored entries, and without agents.
func openSample(t *testing.T, path string) *scene {
	var entries []*local.Entry
	content, err := os.ReadFile(path)
	if err := cmp.Or(err, json.Unmarshal(content, &entries)); err != nil {
		t.Fatal(err)
	}
	s := openScene(t, cluster.Options{Seed: 1, Masters: 1, Storm: time.Hour}, func(q *queue) framework.Scheduler {
		return altered{queue: q, entries: func([]*local.Entry) []*local.Entry { return entries }}
	})
	s.pass(time.Minute)
	return s
}

// Every later version must read this sample of format 1, which has a running, a failed, a succeeded and two waiting items.
func TestStoredFormat(t *testing.T) {
	openSample(t, "testdata/format1.json").expect(7, "2 WAITING 1 RUNNING 1 SUCCEEDED 1 FAILED")
}

// Version 0.3.0 stored an array with numbered items, and a job with hosts that depends on the failure of its second item.
func TestStoredFieldsOfThirdRelease(t *testing.T) {
	s := openSample(t, "testdata/0.3.0.json")
	s.expect(1, "1 WAITING 1 FAILED")
	if end := s.expect(1_111_111_112, "1 FAILED").Items[0].Termination; end.GetCause() != "exited" {
		t.Errorf("the second item has ended with %v", end)
	}
	job := s.job(2).Job
	want := &pb.Job{
		Hosts: []string{"127.0.0.1"}, ExcludedHosts: []string{"host2"}, After: []*pb.Dependency{{Job: 1, Condition: pb.Dependency_FAILURE, Index: new(uint32(1))}},
	}
	if got := (&pb.Job{Hosts: job.Hosts, ExcludedHosts: job.ExcludedHosts, After: job.After}); !proto.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if next := s.status(&pb.Submit{Job: withCommand("true", &pb.Job{Array: "0-1"}), Numbered: true}); next.FirstNumber != 1_111_111_113 {
		t.Errorf("the next array begins with the number %d", next.FirstNumber)
	}
}

// The jobs since a backup have left files that are named after their IDs.
func TestRestoreSkipsIDs(t *testing.T) {
	var mark []*local.Entry
	s := openScene(t, cluster.Options{Seed: 1, Masters: 1, Agents: 1, Storm: time.Hour}, func(q *queue) framework.Scheduler {
		return altered{queue: q, entries: func(stored []*local.Entry) []*local.Entry { return append(stored, mark...) }}
	})
	restore := func(last *pb.Submission) {
		value, _ := proto.Marshal(last)
		mark = []*local.Entry{{Key: pb.RestoredKey, Value: value}}
		s.restart()
		mark = nil
		s.restart()
	}
	s.pass(time.Minute)
	first := s.submit("true", &pb.Job{})
	s.pass(110 * time.Second)
	restore(&pb.Submission{Time: s.job(first).Progress.Started})
	if id := s.submit("true", &pb.Job{}); id < 11_000 || id > 12_000 {
		t.Errorf("got the ID %d after the restore of a backup from two minutes ago", id)
	}
	restore(&pb.Submission{Id: 500_000_000})
	if id := s.submit("true", &pb.Job{}); id != 500_000_001 {
		t.Errorf("got the ID %d, want the one after the replaced state's", id)
	}
	s.expect(first, "1 SUCCEEDED")
}

func TestStateCanBeAnImage(t *testing.T) {
	if err := image.Check(framework.New(&local.FrameworkConfig{}, New(testConfig))); err != nil {
		t.Error(err)
	}
}

// The queue gets nothing that the framework of a user can't get.
func TestImportsOnlyPublicPackages(t *testing.T) {
	page, pageErr := os.ReadFile("../../../docs/frameworks/packages.md")
	own, err := build.ImportDir(".", 0)
	if err := cmp.Or(pageErr, err); err != nil {
		t.Fatal(err)
	}
	for _, imported := range own.Imports {
		name, isOurs := strings.CutPrefix(imported, "github.com/troupe-project/troupe/")
		if isOurs && name != "messages/batch" && !strings.Contains(string(page), "\n| `"+name+"` |") {
			t.Errorf("docs/frameworks/packages.md doesn't list %s", name)
		}
	}
}
