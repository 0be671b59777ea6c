package marathon_test

import (
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/version"
	"github.com/troupe-project/troupe/messages/wire"
)

// A step is due for other servers only after it is durable, and again after a failover. Its result ends the operation, and withdraws it.
func TestPublicationOfSteps(t *testing.T) {
	w := &world{t: t, settings: marathon.Config{PublishReferences: true}}
	w.start(false)
	published := func() *references.Project {
		project := &references.Project{Group: "/shop"}
		for _, group := range lastSent[*wire.PublishReferences](w).GetGroups() {
			project.Add(group.Definitions)
		}
		return project
	}
	request := &pb.StartOperation{Steps: []*pb.OperationStep{{Step: &references.Step{Group: "/shop", Key: "k", Subject: "report", Due: true}}}}
	w.receive(client, &local.ClusterVersions{Servers: []*local.ServerVersion{{Name: "chronos", Version: "0.4.0+6"}}})
	if w.receive(client, request); lastSent[*pb.Refused](w) == nil {
		t.Fatalf("the step was accepted during an upgrade:\n%s", &w.out)
	}
	w.receive(client, &local.ClusterVersions{Servers: []*local.ServerVersion{{Name: "master", Version: version.Reported()}}})

	w.slow = true
	if w.receive(client, request); len(published().Steps) != 1 || published().Steps[0].Due {
		t.Fatalf("got %v before the operation is stored, want a step that isn't due", published().Steps)
	}
	w.slow = false
	for _, change := range w.held {
		w.receive(store, w.keep(change))
	}
	if steps := published().Steps; len(steps) != 1 || !steps[0].Due {
		t.Fatalf("got %v after the operation is stored, want a due step", steps)
	}

	w.sent = nil
	w.start(true)
	project := published()
	if len(project.Steps) != 1 || !project.Steps[0].Due {
		t.Fatalf("got %v after a failover, want a due step", project.Steps)
	}
	project.Steps[0] = project.Steps[0].WithResult(&references.StepResult{})
	watch := lastSent[*wire.WatchRevisions](w)
	w.receive(master, &wire.RevisionsChanged{Sequence: watch.Sequence, Projects: []*references.Project{project}})
	w.see(w.rt.Advance(time.Second))
	w.receive(client, &pb.FindOperations{})
	if op := lastSent[*pb.OperationsFound](w).Operations[0]; op.EndedAt == "" || op.Steps[0].State != pb.OperationStep_SUCCEEDED {
		t.Errorf("got %v after the result", op)
	}
	if steps := published().Steps; steps != nil {
		t.Errorf("the steps %v are still published", steps)
	}
}

// An ended operation without apps belongs to the groups of its steps. The purge of another group must not hide its result.
func TestPurgeKeepsStepsOfOtherGroups(t *testing.T) {
	w := &world{t: t, settings: marathon.Config{PublishReferences: true}}
	w.start(false)
	w.receive(client, &local.ClusterVersions{Servers: []*local.ServerVersion{{Name: "master", Version: version.Reported()}}})
	step := &references.Step{Kind: references.Step_SET_DEPENDENCIES, Group: "/shop"}
	w.receive(client, &pb.StartOperation{Steps: []*pb.OperationStep{{Step: step, When: pb.OperationStep_START}}})
	if started := lastSent[*pb.OperationsFound](w).GetOperations(); len(started) != 1 || started[0].EndedAt == "" {
		t.Fatalf("got %v, want an ended operation:\n%s", started, &w.out)
	}
	remainingAfterPurge := func(group string) int {
		w.receive(client, &pb.DeleteHistory{Group: group})
		w.receive(client, &pb.FindOperations{})
		return len(lastSent[*pb.OperationsFound](w).GetOperations())
	}
	if remainingAfterPurge("/other") != 1 {
		t.Error("the purge of another group has removed the operation")
	}
	if remainingAfterPurge("/shop") != 0 {
		t.Error("the purge of its own group has left the operation")
	}
}
