package checks_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/simulation/scenarios"
	"github.com/troupe-project/troupe/actors/snapshotter"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// snapshotterBugs are errors in the snapshotter.
var snapshotterBugs = []*bug{
	{
		name: "ignores generations", checker: "last", says: "the last of its generation",
		plant: misreadSnapshots(func(one *snapshots.Snapshot) { one.PersistenceId = "" }),
	},
	{
		name: "lets requested snapshots expire", checker: "retention", says: "was requested",
		plant: misreadSnapshots(func(one *snapshots.Snapshot) { one.Manual = false }),
	},
	{
		name: "ignores sizes", checker: "retention", says: "shrank by half",
		plant: misreadSnapshots(func(one *snapshots.Snapshot) { one.Bytes = 1 }),
	},
	{
		name: "forgets the retention of a deleted volume", checker: "retention", says: "of /shop/db",
		plant: misreadSnapshots(func(one *snapshots.Snapshot) { one.Keep = nil }),
	},
	{
		name: "ignores the states of snapshots", checker: "state", says: "PRUNE removes",
		plant: misreadSnapshots(func(one *snapshots.Snapshot) { one.State = "" }),
	},
	{
		name: "ignores other clusters", checker: "owner", says: "another cluster",
		plant: misreadResults(func(result *snapshots.JobFinished) {
			result.Snapshots = slices.DeleteFunc(result.Snapshots, func(one *snapshots.Snapshot) bool { return one.Owner == "other" })
		}),
	},
	{
		name: "completes a list from its memory", checker: "list",
		plant: func() mistake {
			var seen []*snapshots.Snapshot
			return misreadResults(func(result *snapshots.JobFinished) {
				if seen = append(seen, result.Snapshots...); result.Incomplete != "" {
					result.Snapshots, result.Incomplete = slices.Clone(seen), ""
				}
			})()
		},
	},
	{name: "forgets damage in a failover", checker: "damage", plant: misloadRecord(func(record *snapshots.Record) { record.Damage = "" })},
	{name: "trusts a restored record", checker: "damage", plant: misloadRecord(func(record *snapshots.Record) { record.Unverified = false })},
	{name: "forgets missing snapshots in a failover", checker: "loss", plant: misloadRecord(func(record *snapshots.Record) { record.Missing = nil })},
	{
		name: "doesn't wait for canceled jobs", checker: "alone",
		plant: func() mistake {
			var canceled []actors.Message
			return mistake{
				sent: change(func(cancel *snapshots.CancelJob) []actors.Message {
					canceled = append(canceled, &snapshots.JobFinished{Id: cancel.Id})
					return as(cancel)
				}),
				received: func(msg actors.Message) (all []actors.Message) {
					all, canceled = append(canceled, msg), nil
					return all
				},
			}
		},
	},
	{
		name: "never trusts a repository again", checker: "recovery", says: "no prune",
		plant: func() mistake { return mistake{received: drop(func(*snapshots.CheckRepository) bool { return true })} },
	},
}

func misreadResults(modify func(*snapshots.JobFinished)) func() mistake {
	return func() mistake {
		return mistake{received: change(func(result *snapshots.JobFinished) []actors.Message {
			modify(result)
			return as(result)
		})}
	}
}

func misreadSnapshots(modify func(*snapshots.Snapshot)) func() mistake {
	return misreadResults(func(result *snapshots.JobFinished) {
		for _, one := range result.Snapshots {
			modify(one)
		}
	})
}

func misloadRecord(modify func(*snapshots.Record)) func() mistake {
	return func() mistake {
		return mistake{received: change(func(fetched *local.EntriesFetched) []actors.Message {
			for _, entry := range fetched.Entries {
				if record := (&snapshots.Record{}); proto.Unmarshal(entry.Value, record) == nil {
					modify(record)
					entry.Value, _ = proto.MarshalOptions{Deterministic: true}.Marshal(record)
				}
			}
			return as(fetched)
		})}
	}
}

// runSnapshotter simulates the cluster that `task simulate` uses for the snapshotter.
func runSnapshotter(t *testing.T, seed uint64, planted func() mistake) error {
	t.Helper()
	options := cluster.Options{
		Seed: seed, Masters: 3, Agents: 3, Storm: 2 * time.Hour, Calm: 30 * time.Minute, Pause: time.Minute,
		Scenarios: []scenarios.Spec{scenarios.Snapshotter},
	}
	options.Faults = cluster.AllFaults.Possible(options)
	c, err := cluster.New(options)
	if err != nil {
		t.Fatal(err)
	}
	if planted != nil {
		plant(c, &bug{kind: snapshotter.Kind, plant: planted})
	}
	return c.Run(t.Context(), nil)
}

func TestSnapshotsSurviveFaults(t *testing.T) {
	hosttest.Long(t)
	for seed := uint64(1); seed <= 2; seed++ {
		if err := runSnapshotter(t, seed, nil); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

// A bug can also violate other checks, so seeds in which those fail first are skipped.
func TestInjectedSnapshotterBugsAreDetected(t *testing.T) {
	hosttest.Slow(t, "simulation")
	for _, b := range snapshotterBugs {
		t.Run(strings.ReplaceAll(b.name, " ", "_"), func(t *testing.T) {
			for seed := uint64(1); seed <= 10*seeds; seed++ {
				if err := runSnapshotter(t, seed, b.plant); err != nil && strings.HasPrefix(err.Error(), b.checker+": ") && strings.Contains(err.Error(), b.says) {
					t.Logf("seed %d: %v", seed, err)
					if err := runSnapshotter(t, seed, noMistake); err != nil {
						t.Fatalf("seed %d also fails without the bug: %v", seed, err)
					}
					return
				}
			}
			t.Fatalf("not found in %d seeds", 10*seeds)
		})
	}
}
