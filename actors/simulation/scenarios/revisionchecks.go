package scenarios

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/chronos"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/framework/marathon/stored"
	"github.com/troupe-project/troupe/actors/simulation/internal/engine"
	chronospb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/wire"
)

// The checks of Revisions compare what Marathon and Chronos send with the contents of their stores:
//
//	commit    Marathon publishes a commit only after it is durable, and never that of a failing build
//	jobs      a job gets the build of a revision only after its commit, and no commit overwrites a later change
//	outcome   after the faults, the job has the last committed build, and so have the apps, unless a build has failed without a rollback;
//	          a good build is committed unless a fault has ended its release or caused a rollback

const (
	projectKey    = "marathon/project" + projectGroup
	projectJobKey = "chronos/job/" + projectJob
)

// decoded returns a stored message, which is empty if there is none.
func decoded[M proto.Message](value []byte, into M) M {
	if err := proto.Unmarshal(value, into); err != nil {
		panic(fmt.Errorf("scenarios: a scheduler has stored an invalid entry: %w", err))
	}
	return into
}

// recordOf is like decoded for a record of Marathon.
func recordOf[M proto.Message](host *engine.FrameworkHost, key string, into M) M {
	if err := stored.NewState(local.SortedEntries(host.Entries)).Read(key, into); err != nil {
		panic(fmt.Errorf("scenarios: Marathon has stored an invalid record: %w", err))
	}
	return into
}

func buildOfJob(value []byte) int {
	build, _ := strconv.Atoi(decoded(value, &chronospb.JobRecord{}).Job.GetDescription())
	return build
}

// stored returns the durable revisions, and notes their commits.
func (w *revisionWorkload) stored() []*pb.Revision {
	all := recordOf(w.marathon, projectKey, &pb.ProjectRecord{}).Revisions
	for _, r := range all {
		if r.State == pb.Revision_COMMITTED {
			w.committed[w.byKey[r.Key].build] = true
		}
	}
	return all
}

// Record implements actors.Recorder.
func (w *revisionWorkload) Record(life actors.Life) actors.Tape {
	if life.Kind != marathon.Kind && life.Kind != chronos.Kind {
		return nil
	}
	return revisionTape{revisionWorkload: w}
}

type revisionTape struct {
	actors.Silence
	*revisionWorkload
}

// Sent implements actors.Tape.
func (t revisionTape) Sent(_ actors.PID, msg actors.Message) {
	switch msg := msg.(type) {
	case *wire.PublishReferences:
		var project references.Project
		for _, group := range msg.Groups {
			project.Add(group.Definitions)
		}
		t.stored()
		for _, r := range project.Revisions {
			if a := t.byKey[r.Key]; r.Committed && (a.fails || !t.committed[a.build]) {
				t.cluster.Fail("commit", "Marathon publishes the commit of revision %d, which fails or isn't stored: %+v", r.Number, *a)
			}
		}
	case *local.StoreEntries:
		for _, entry := range msg.Put {
			if entry.Key == projectJobKey {
				t.checkJob(buildOfJob(t.chronos.Entries[projectJobKey]), buildOfJob(entry.Value))
			} else if stored.RecordKey(entry.Key) == projectKey || strings.HasPrefix(entry.Key, "chronos/revision") {
				t.stepTaken()
			}
		}
	}
}

func (w *revisionWorkload) checkJob(before, after int) {
	if after < before {
		w.cluster.Fail("jobs", "build %d overwrites the later build %d", after, before)
	} else if !w.direct[after] && !w.committed[after] {
		w.cluster.Fail("jobs", "the job gets build %d without a commit", after)
	}
}

// Check checks the outcome each minute, until it passes or the calm ends.
func (w *revisionWorkload) Check(wait func(time.Duration) error) error {
	for {
		if err := wait(min(w.cluster.CalmLeft(), time.Minute)); err != nil {
			return err
		}
		if err := w.checkOutcome(); err == nil || w.cluster.CalmLeft() <= 0 {
			return err
		}
	}
}

// checkOutcome compares the apps and the job with the revisions. The build 0 stands for a missing app or job.
func (w *revisionWorkload) checkOutcome() error {
	all, current := w.stored(), 0
	for build := range w.committed { // any order: the result is the maximum
		current = max(current, build)
	}
	if job := buildOfJob(w.chronos.Entries[projectJobKey]); job < current {
		return w.cluster.Violation("outcome", "the job has build %d, although build %d is committed", job, current)
	}
	if len(all) == 0 {
		return nil
	}
	last := all[len(all)-1]
	switch a := w.byKey[last.Key]; {
	case last.State == pb.Revision_COMMITTED:
	case last.State == pb.Revision_DEPLOYING, !a.fails && !a.hasRelease && !a.rollsBack:
		return w.cluster.Violation("outcome", "the last revision of %+v is not committed: %v", *a, last)
	case !a.rollsBack || current == 0:
		return nil
	}
	for _, id := range []string{projectWeb, projectWorker} {
		versions := recordOf(w.marathon, "marathon/app"+id, &pb.AppRecord{}).Versions
		if build := buildNumber(versions[len(versions)-1]); build != strconv.Itoa(current) {
			return w.cluster.Violation("outcome", "%s has build %q instead of %d, after these revisions: %v", id, build, current, all)
		}
	}
	return nil
}
