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
	s.World.Send(on.PID("framework"), &marathonpb.ChangeApps{Changes: []*marathonpb.AppChange{{App: app, Fields: fields}}})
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
