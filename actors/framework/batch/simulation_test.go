package batch

import (
	"cmp"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/local"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

var (
	seeds     = flag.Uint64("seeds", 4, "number of clusters that TestPromises simulates")
	firstSeed = flag.Uint64("first_seed", 0, "seed of the first one")
)

// simulate submits jobs repeatedly, whether or not they were answered, and scales and updates apps while all kinds of faults occur.
// In the end, each job must exist once and have succeeded, and an app must get its room in time.
func simulate(t *testing.T, seed uint64, planted bug) error {
	options := cluster.Options{Seed: seed, Masters: 3, Agents: 4, Storm: 20 * time.Minute, Calm: 45 * time.Minute, Faults: cluster.AllFaults, Pause: 20 * time.Second}
	s := planted.openScene(t, options)
	apps, dice := s.addMarathon(), s.World.Dice("batch")
	var jobs []*pb.Job
	for n := range 12 {
		job := &pb.Job{Name: fmt.Sprint(n), Group: []string{"/", "/lab", "/web"}[dice.Intn(3)], Cpus: float64(2 + dice.Intn(7)), Retries: maxRetries, GraceSeconds: 60}
		if job.Array = "1-8%6"; n%3 == 0 {
			job.Array, job.Tasks = "1-2", 3
		} else if n%3 == 1 {
			job.Image = "busybox"
		}
		if n%6 == 1 {
			job.After = []*pb.Dependency{{Job: 1}}
		}
		length := 10 + dice.Intn(120)
		if n >= 6 { // Most outages last beyond this limit.
			job.TimeSeconds = uint32(length + 5)
		}
		jobs, s.promises.submitted[job.Name] = append(jobs, withCommand(fmt.Sprint("sleep ", length), job)), job
	}
	for step := range 240 {
		s.World.After(time.Duration(step)*10*time.Second, func() {
			job := jobs[step%len(jobs)]
			if s.send(&pb.Submit{Job: proto.CloneOf(job), Key: job.Name}); step%4 == 0 && step < 120 {
				s.changeApps(apps, dice, step)
			}
		})
	}
	// An agent that has lost its identity never returns. Items on its file system wait until an operator confirms that.
	s.World.After(options.Storm+20*time.Minute, func() {
		for _, id := range s.promises.replaced {
			call := &masterv1.Call{Type: masterv1.Call_MARK_AGENT_GONE.Enum(), MarkAgentGone: &masterv1.Call_MarkAgentGone{AgentId: id}}
			s.World.Send(s.Leader().PID("master"), &local.HandleOperatorCall{Call: call})
		}
	})
	if err := s.Cluster.Run(t.Context(), nil); err != nil {
		return cmp.Or(s.promises.err, err)
	}
	found := s.ask(&pb.FindJobs{WithItems: true}).(*pb.JobsFound).Jobs
	s.promises.require(len(found) == len(jobs), "%d jobs exist, want %d", len(found), len(jobs))
	for _, status := range found {
		status.Items = slices.DeleteFunc(status.Items, func(item *pb.Item) bool { return item.State == pb.State_SUCCEEDED })
		s.promises.require(status.State == pb.State_SUCCEEDED, "a job has not succeeded: %v", status)
	}
	if s.promises.err != nil {
		return s.promises.err
	}
	return s.reclaimFullCluster(apps)
}

// changeApps scales or updates one of two apps, and changes the guarantee of /lab.
func (s *scene) changeApps(apps *cluster.Guest, dice *actors.Dice, step int) {
	if leader := s.Leader(); leader != nil {
		s.sendQuota("lab", float64(16*dice.Intn(2)), 0)
		if dice.Intn(4) == 0 { // The running tasks then appear to be old.
			leader.SetClock(time.Duration(step) * 20 * time.Minute)
		}
	}
	if dice.Intn(2) == 0 {
		s.deploy(apps, fmt.Sprint(`"id": "/app", "cpus": 6, "mem": `, 32+step))
	} else {
		s.deploy(apps, fmt.Sprint(`"id": "/lab/app", "role": "lab", "cpus": 3, "instances": `, dice.Intn(4)))
	}
}

// reclaimFullCluster starts an app that needs a whole agent. One of its two victims stops at once, and the other one after 30 seconds.
func (s *scene) reclaimFullCluster(apps *cluster.Guest) error {
	for _, role := range []string{"lab", "analytics", "batch", "ops"} {
		s.setQuota(role, 0, 0)
	}
	s.deploy(apps, `"id": "/app", "instances": 0`)
	s.deploy(apps, `"id": "/lab/app", "role": "lab", "instances": 0`)
	s.pass(20 * time.Second)
	s.submit(stubborn, &pb.Job{Image: "busybox", Array: "1-4", Cpus: 9, GraceSeconds: 600})
	s.pass(5 * time.Second)
	s.submit("sleep 9999", &pb.Job{Array: "1-99", Cpus: 7})
	s.pass(5 * time.Second)
	p := s.promises
	services, launched := p.services, len(p.launched)
	s.deploy(apps, `"id": "/whole", "cpus": 16`)
	err := s.World.RunFor(32 * time.Second)
	p.require(len(p.launched) == launched, "a batch task has taken the room of an app")
	p.require(p.services > services, "an app has not started after the grace period")
	return cmp.Or(p.err, err)
}

func TestPromises(t *testing.T) {
	hosttest.Long(t)
	all := []uint64{35, 1001, 1080, 800553, 75200669, 940068, 851929, 860662, 1798791281, 1799097003} // These have failed before.
	for n := range *seeds {
		all = append(all, *firstSeed+n)
	}
	for _, seed := range all {
		if err := simulate(t, seed, bug{}); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}
