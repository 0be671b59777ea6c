package batch

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/local"
)

// newRestorableScene returns a cluster whose tasks ignore SIGTERM. Its queue starts from a backup while restoring is set.
func newRestorableScene(t *testing.T, restoring *bool) *scene {
	backup := func(stored []*local.Entry) []*local.Entry { // The job was still waiting.
		if !*restoring {
			return stored
		}
		isProgress := func(entry *local.Entry) bool { return strings.Contains(entry.Key, "/progress") }
		return append(slices.DeleteFunc(stored, isProgress), &local.Entry{Key: pb.RestoredKey})
	}
	s := openScene(t, cluster.Options{Seed: 1, Masters: 1, Agents: 2, Storm: time.Hour}, func(q *queue) framework.Scheduler {
		return altered{queue: q, entries: backup}
	})
	s.promises.planted.writes = func(msg actors.Message) { replaceCommands(msg, "trap '' TERM; sleep infinity") }
	s.pass(time.Minute)
	return s
}

// An attempt that began after a backup ends before its item starts again, whether or not the new attempt has the same task ID.
func TestRestoreWaitsForLaterAttempts(t *testing.T) {
	for name, requeues := range map[string]int{"same ID": 0, "other ID": 1} {
		t.Run(name, func(t *testing.T) {
			restoring := false
			s := newRestorableScene(t, &restoring)
			id := s.submit("true", &pb.Job{GraceSeconds: 240})
			s.pass(10 * time.Second)
			for range requeues {
				s.status(&pb.ChangeJob{Id: id, Action: pb.ChangeJob_REQUEUE})
				s.pass(5 * time.Minute)
			}
			s.expect(id, "1 RUNNING")

			restoring = true
			s.restart()
			s.pass(framework.HostTaskTimeout + 30*time.Second)
			if reason := s.expect(id, "1 WAITING").Reason; !strings.Contains(reason, "restored backup") {
				t.Errorf("got the reason %q", reason)
			}
			s.pass(time.Minute)
			if item := s.expect(id, "1 RUNNING").Items[0]; item.Failures > 0 {
				t.Error(item)
			}
		})
	}
}

// A host that is absent during a restore can have an attempt that the backup doesn't know. Its item starts again only after the
// host has reported the end of that attempt, or has had the time to stop it.
func TestRestoreWaitsForAbsentHost(t *testing.T) {
	for name, returns := range map[string]bool{"host stays absent": false, "host returns": true} {
		t.Run(name, func(t *testing.T) {
			restoring := false
			s := newRestorableScene(t, &restoring)
			id := s.submit("true", &pb.Job{GraceSeconds: 240})
			s.pass(10 * time.Second)
			s.status(&pb.ChangeJob{Id: id, Action: pb.ChangeJob_REQUEUE})
			s.pass(5 * time.Minute)
			host := s.agent(s.expect(id, "1 RUNNING").Items[0].Tasks[0].Host)

			restoring = true
			host.Freeze()
			master := s.Leader()
			master.Crash()
			s.promises.unreachable["batch-1-0.2.0"] = s.World.Now() // No update reports that its host has lost the masters.
			master.Restart()
			s.restart()
			s.pass(40 * time.Second)
			s.expect(id, "1 WAITING")
			if returns {
				host.Thaw()
				s.pass(90 * time.Second) // Its attempt uses the whole grace period.
			}
			s.pass(framework.HostTaskTimeout - 50*time.Second)
			s.expect(id, "1 WAITING")
			s.pass(90 * time.Second)
			s.expect(id, "1 RUNNING")
		})
	}
}
