package batch

import (
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/chronos"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	pb "github.com/troupe-project/troupe/messages/batch"
	chronospb "github.com/troupe-project/troupe/messages/chronos"
	marathonpb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
)

// These tests cover the demands of Marathon and Chronos, and the master's choice of victims.

func (s *scene) addMarathon() *cluster.Guest {
	return s.AddFramework(frameworkInfo("marathon"), func() framework.Scheduler { return marathon.New(marathon.Config{Role: "*", Reclaim: true}) })
}

func (s *scene) deploy(on *cluster.Guest, definition string) {
	app := &marathonpb.App{}
	if err := protojson.Unmarshal([]byte(`{"cmd": "sleep infinity", `+definition+`}`), app); err != nil {
		s.Fatal(err)
	}
	fields := []string{"cmd", "cpus", "mem", "instances", "role", "constraints"}
	s.World.Send(on.PID("framework"), &marathonpb.ChangeApps{Force: true, Changes: []*marathonpb.AppChange{{App: app, Fields: fields}}})
}

// after checks the total numbers of launched tasks of services, and of preempted tasks.
func (s *scene) after(d time.Duration, services, preempted int) {
	s.Helper()
	if s.pass(d); s.promises.services != services || s.promises.preempted != preempted {
		s.Fatalf("%d tasks of services were launched and %d preempted, want %d and %d", s.promises.services, s.promises.preempted, services, preempted)
	}
}

func TestAppStopsLeastWork(t *testing.T) {
	s := newScene(t, 2)
	apps := s.addMarathon()
	old := s.submit("sleep 9999", &pb.Job{Array: "1-28"})
	s.pass(time.Minute)
	young := s.submit("sleep 9999", &pb.Job{Array: "1-100", GraceSeconds: 600})
	s.pass(10 * time.Second)
	s.deploy(apps, `"id": "/web", "cpus": 3`)
	s.after(2*time.Second, 1, 3)
	s.after(time.Minute, 1, 3)
	s.expect(old, "28 RUNNING")
	s.expect(young, "99 WAITING 1 RUNNING")
}

func TestScheduledJobStopsWholeGang(t *testing.T) {
	s := newScene(t, 2)
	jobs := s.AddFramework(frameworkInfo("chronos"), func() framework.Scheduler { return chronos.New(chronos.Config{Role: "*", Reclaim: true}) })
	gang := s.submit("sleep 100", &pb.Job{Cpus: 16, Tasks: 2})
	s.pass(20 * time.Second)
	s.World.Send(jobs.PID("framework"), &chronospb.PutJob{Job: &chronospb.Job{Name: "report", Command: "sleep 10", Cpus: 1}})
	s.after(5*time.Second, 1, 2)
	s.expect(gang, "1 WAITING")
	s.after(3*time.Minute, 1, 2)
	s.expect(gang, "1 SUCCEEDED")
}

func TestNothingIsStoppedInVain(t *testing.T) {
	s := newScene(t, 15)
	apps := s.addMarathon()
	s.submit("sleep 9999", &pb.Job{Array: "1-100", Cpus: 8})
	s.pass(20 * time.Second)
	s.deploy(apps, `"id": "/huge", "cpus": 17`)
	s.deploy(apps, `"id": "/nowhere", "cpus": 1, "constraints": [["hostname", "IS", "other"]]`)
	s.after(time.Minute, 0, 0)
	s.deploy(apps, `"id": "/pinned", "cpus": 1, "constraints": [["hostname", "IS", "agent-1"]]`)
	s.after(2*time.Second, 1, 1)
}

func TestGuaranteeYieldsOnlyToOwnGroup(t *testing.T) {
	s := newScene(t, 1)
	apps := s.addMarathon()
	s.setQuota("lab", 14, 0)
	s.submit("sleep 9999", &pb.Job{Group: "/lab", Array: "1-100"})
	s.pass(20 * time.Second)
	s.deploy(apps, `"id": "/web", "cpus": 1, "instances": 5`)
	s.after(time.Minute, 2, 2)
	s.deploy(apps, `"id": "/lab/notebook", "role": "lab", "cpus": 4`)
	s.after(5*time.Second, 3, 6)
}

func TestAppTakesQuotaBack(t *testing.T) {
	s := newScene(t, 2)
	apps := s.addMarathon()
	s.setQuota("lab", 0, 4)
	id := s.submit("sleep 9999", &pb.Job{Group: "/lab/vision", Array: "1-10"})
	s.pass(20 * time.Second)
	s.expect(id, "6 WAITING 4 RUNNING")
	s.deploy(apps, `"id": "/lab/notebook", "role": "lab", "cpus": 2`)
	s.after(5*time.Second, 1, 2)
}

func TestUpdateWaitsForLongWork(t *testing.T) {
	s := newScene(t, 1)
	apps := s.addMarathon()
	s.pass(10 * time.Second)
	s.deploy(apps, `"id": "/web", "cpus": 1`)
	s.submit("sleep 9999", &pb.Job{Cpus: 15})
	s.pass(61 * time.Minute)
	s.deploy(apps, `"id": "/web", "cpus": 1, "mem": 64`)
	s.after(290*time.Second, 1, 0)
	s.after(20*time.Second, 2, 1)
}

func TestLargeYoungTaskYieldsBeforeSmallOldOnes(t *testing.T) {
	s := newScene(t, 1)
	apps := s.addMarathon()
	s.submit("sleep 9999", &pb.Job{Array: "1-8"})
	s.pass(80 * time.Second)
	s.submit("sleep 9999", &pb.Job{Cpus: 8})
	s.pass(20 * time.Second)
	s.deploy(apps, `"id": "/web", "cpus": 8`)
	s.after(2*time.Second, 1, 1)
}

func TestGuaranteeDoesntProtectLargerJob(t *testing.T) {
	s := newScene(t, 1)
	apps := s.addMarathon()
	s.setQuota("lab", 4, 0)
	s.submit("sleep 9999", &pb.Job{Group: "/lab", Cpus: 16})
	s.pass(20 * time.Second)
	s.deploy(apps, `"id": "/large", "cpus": 13`) // It wouldn't fit next to the guarantee.
	s.after(time.Minute, 0, 0)
	s.deploy(apps, `"id": "/web", "cpus": 2`)
	s.after(5*time.Second, 1, 1)
}

// stubborn is a command that uses its whole grace period.
const stubborn = "trap '' TERM; sleep 9999"

func TestAppTakesQuotaFromSeveralAgents(t *testing.T) {
	s := newScene(t, 3)
	apps := s.addMarathon()
	s.setQuota("lab", 0, 18)
	s.submit(stubborn, &pb.Job{Group: "/lab", Image: "a", Array: "1-9", Cpus: 9, GraceSeconds: 600})
	s.pass(20 * time.Second)
	s.deploy(apps, `"id": "/lab/notebook", "role": "lab", "cpus": 10`)
	s.after(29*time.Second, 0, 2)
	s.after(4*time.Second, 1, 2)
}

// waitingRun is a framework that names a demand in its default role.
type waitingRun struct{ demands framework.Demands }

func (r *waitingRun) Update(*framework.Session, *mesos.TaskStatus) {}

func (r *waitingRun) Offers(s *framework.Session, offers []*mesos.Offer) {
	s.Decline(offers...)
	need := framework.MustParse("cpus:1")
	r.demands.Report(s, []framework.Demand{{Name: "a", Resources: need, Tasks: 2}, {Name: "b", Resources: need, Tasks: 5}})
}

func TestConfinedFrameworkHasOneDemand(t *testing.T) {
	s := newScene(t, 1)
	s.submit("sleep 9999", &pb.Job{Array: "1-99"})
	s.pass(20 * time.Second)
	info := frameworkInfo("run")
	info.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(rights.ConfinedLabel), Value: new("true")}}}
	s.AddFramework(framework.SetGroup(info, "/shop"), func() framework.Scheduler { return &waitingRun{} })
	s.after(8*time.Second, 0, 2)
}
