package batch

import (
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	pb "github.com/troupe-project/troupe/messages/batch"
)

// An image is published as long as one of its jobs is active, also after a restart.
func TestReferencesOfAlikeJobs(t *testing.T) {
	var current *queue
	s := openScene(t, cluster.Options{Seed: 1, Masters: 1, Agents: 1, Storm: time.Hour}, func(q *queue) framework.Scheduler {
		current, q.config.PublishReferences = q, true
		return q
	})
	s.pass(time.Minute)
	for range 3 {
		s.submit("sleep 9000", &pb.Job{Image: "troupe.internal/train"})
	}
	key, _ := referencesOf(current.jobs.Get(1))
	expect := func(want string) {
		t.Helper()
		s.pass(2 * time.Minute)
		got := ""
		for _, definition := range current.References(key) {
			got += definition.Id
		}
		if got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	cancel := func(id uint32) { s.status(&pb.ChangeJob{Id: id, Action: pb.ChangeJob_CANCEL}) }
	expect("batch-1")
	cancel(1)
	expect("batch-3")
	s.restart()
	expect("batch-2")
	cancel(2)
	cancel(3)
	expect("")
	s.status(&pb.ChangeJob{Id: 1, Action: pb.ChangeJob_RETRY})
	expect("batch-1")
}
