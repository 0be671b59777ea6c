package checks_test

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/chronos"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/simulation/scenarios"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	chronospb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/wire"
)

// revisionBugs are errors in Marathon and Chronos, for the checks of revisions.
var revisionBugs = []*bug{
	{
		name: "publishes a commit early", kind: marathon.Kind, checker: "commit", says: "isn't stored",
		plant: func() mistake {
			return mistake{sent: change(func(request *wire.PublishReferences) []actors.Message {
				for _, group := range request.Groups {
					for _, definition := range group.Definitions {
						if definition.Revision != nil {
							definition.Revision.Committed = true
						}
					}
				}
				return as(request)
			})}
		},
	},
	{
		name: "takes an open revision for committed", kind: chronos.Kind, checker: "jobs", says: "without a commit",
		plant: misreadRevisions(func(_ *wire.RevisionsChanged, r *references.Revision) { r.Committed = true }),
	},
	{
		name: "misses the commits before its subscription", kind: chronos.Kind, checker: "outcome", says: "the job has build",
		plant: misreadRevisions(func(response *wire.RevisionsChanged, r *references.Revision) {
			r.Committed = r.Committed && !response.GetComplete()
		}),
	},
	{
		name: "does not store later changes of a job", kind: chronos.Kind, checker: "jobs", says: "overwrites",
		plant: func() mistake {
			return mistake{received: change(func(fetched *local.EntriesFetched) []actors.Message {
				for _, entry := range fetched.Entries {
					if r := (&chronospb.RevisionRecord{}); strings.HasPrefix(entry.Key, "chronos/revision") && proto.Unmarshal(entry.Value, r) == nil {
						r.Overridden = nil
						entry.Value, _ = proto.MarshalOptions{Deterministic: true}.Marshal(r)
					}
				}
				return as(fetched)
			})}
		},
	},
	{
		name: "does not store the rollback of a revision", kind: marathon.Kind, checker: "outcome", says: "/shop/worker has build",
		plant: misloadParts(func(request *pb.StartOperation, _ *pb.Part) { request.Revision = nil }),
	},
}

func misreadRevisions(modify func(*wire.RevisionsChanged, *references.Revision)) func() mistake {
	return func() mistake {
		return mistake{received: change(func(response *wire.RevisionsChanged) []actors.Message {
			for _, project := range response.Projects {
				for _, r := range project.Revisions {
					modify(response, r)
				}
			}
			return as(response)
		})}
	}
}

func runRevisions(t *testing.T, seed uint64, b *bug) error {
	t.Helper()
	c, err := cluster.New(cluster.Options{
		Seed: seed, Masters: 3, Agents: 2, Storm: 144 * time.Second, Calm: 15 * time.Minute, Faults: cluster.AllFaults, Pause: time.Minute,
		Scenarios: []scenarios.Spec{scenarios.Revisions},
	})
	if err != nil {
		t.Fatal(err)
	}
	if b != nil {
		plant(c, b)
	}
	return c.Run(t.Context(), nil)
}

func TestRevisionsSurviveFaults(t *testing.T) {
	hosttest.Long(t)
	for seed := uint64(1); seed <= 10; seed++ {
		if err := runRevisions(t, seed, nil); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

func TestInjectedRevisionBugsAreDetected(t *testing.T) {
	hosttest.Slow(t, "simulation")
	const limit = 500
	for _, b := range revisionBugs {
		t.Run(strings.ReplaceAll(b.name, " ", "_"), func(t *testing.T) {
			for seed := uint64(1); seed <= limit; seed++ {
				if err := runRevisions(t, seed, b); err != nil && strings.HasPrefix(err.Error(), b.checker+": ") && strings.Contains(err.Error(), b.says) {
					t.Logf("seed %d: %.120v", seed, err)
					if err := runRevisions(t, seed, nil); err != nil {
						t.Fatalf("seed %d also fails without the bug: %v", seed, err)
					}
					return
				}
			}
			t.Fatalf("not found in %d seeds", limit)
		})
	}
}
