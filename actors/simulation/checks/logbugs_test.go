package checks_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/quorum"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/simulation/coordination"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
)

// rewriting returns a mistake that changes copies of the sent messages of one type.
func rewriting[M actors.Message](change func(M)) func() mistake {
	return func() mistake {
		return mistake{sent: func(msg actors.Message) []actors.Message {
			if _, ok := msg.(M); ok {
				msg = proto.Clone(msg)
				change(msg.(M))
			}
			return []actors.Message{msg}
		}}
	}
}

// advising returns a mistake that adds advice to all reasons that contain a text.
func advising(text, advice string) func() mistake {
	return rewriting(func(changed *local.LeadershipChanged) {
		if reason := changed.Problem + changed.Waiting; strings.Contains(reason, text) {
			changed.Problem = text + "; " + advice
		}
	})
}

// logBugs break the rules for the logs of masters, each as an earlier version did.
var logBugs = []*bug{
	{name: "a damaged log counts as empty", kind: coordination.LogDiskKind, checker: "damage", says: "differs from what was written",
		plant: rewriting(func(read *local.QuorumLogRead) { read.Error = "" })},
	{name: "a restore doesn't keep the log", kind: quorum.Kind, checker: "logs", says: "isn't kept",
		plant: rewriting(func(write *local.WriteQuorumLog) { write.KeepFormer = false })},
	{name: "exchanged logs are to be removed", kind: quorum.Kind, checker: "advice", says: "advises removing its log",
		plant: advising("its log was written at", "remove it")},
	{name: "a cluster is to begin without stopped masters", kind: quorum.Kind, checker: "advice", says: "advises creating a cluster",
		plant: advising("start the missing masters", "run `troupe masters init --without=…`")},
	{name: "a backup is to replace a damaged log", kind: quorum.Kind, checker: "advice", says: "advises restoring a backup",
		plant: advising("is damaged", "restore a backup")},
}

// runWithLogs simulates masters with a built-in quorum, whose logs have faults.
func runWithLogs(t *testing.T, seed uint64, planted *bug) error {
	t.Helper()
	c, err := cluster.New(cluster.Options{
		Seed: seed, Masters: 3, Agents: 1, Quorum: true, Storm: 10 * time.Minute, Calm: 12 * time.Minute, Pause: 20 * time.Second,
		Faults: 1<<cluster.MasterFailover | 1<<cluster.Outage, Recorders: []actors.Recorder{checks.New()},
	})
	if err != nil {
		t.Fatal(err)
	}
	if planted != nil {
		plant(c, planted)
	}
	return c.Run(t.Context(), nil)
}

// Each bug is found within a few seeds, by the check of its rule. The same seed passes without the bug.
func TestBugsOfLogsAreDetected(t *testing.T) {
	hosttest.Long(t)
	for _, b := range logBugs {
		t.Run(b.name, func(t *testing.T) {
			t.Parallel()
			for seed := uint64(1); seed <= 3*seeds; seed++ {
				err := runWithLogs(t, seed, b)
				if err == nil {
					continue
				}
				if found, ok := errors.AsType[*checks.Violation](err); !ok || found.Checker != b.checker || !strings.Contains(found.What, b.says) {
					t.Fatalf("seed %d: found %q, expected %s to report %q", seed, err, b.checker, b.says)
				}
				t.Logf("seed %d: %v", seed, err)
				if err := runWithLogs(t, seed, nil); err != nil {
					t.Fatalf("seed %d also fails without the bug: %v", seed, err)
				}
				return
			}
			t.Fatal("the bug was not found")
		})
	}
}
