package node

import (
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	quorumactor "github.com/troupe-project/troupe/actors/quorum"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/coordination"
	"github.com/troupe-project/troupe/cluster/quorum"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// formerMasters contains the masters whose logs are in testdata/e4025927, written by that version. They were killed, so
// the logs contain their last writes, but hardly any information about which of them are committed:
//
//	begun             a new cluster
//	changed           the same cluster, with a weight
//	restored          restored from a backup of the cluster, and never used
//	restored-changed  the same, used since
var formerMasters = []string{"127.0.0.1:21051", "127.0.0.1:21052", "127.0.0.1:21053"}

func formerLog(t *testing.T, name string) *local.QuorumLogRead {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", "quorum", "e4025927", name+".log"))
	if err != nil {
		t.Fatal(err)
	}
	workDir := processtest.TempDir(t)
	if err := os.MkdirAll(filepath.Join(workDir, "quorum"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(workDir, "quorum", "log"), data, 0o600); err != nil {
		t.Fatal(err)
	}
	log, err := quorum.OpenLog(workDir, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	answer := &logReader{}
	log.Receive(answer, actors.PID{}, &local.ReadQuorumLog{})
	if answer.read.GetError() != "" {
		t.Fatal(answer.read.Error)
	}
	return answer.read
}

// logReader receives the responses of a log's adapter.
type logReader struct {
	actors.Messenger
	read *local.QuorumLogRead
}

func (r *logReader) Send(_ actors.PID, msg actors.Message) { r.read, _ = msg.(*local.QuorumLogRead) }

// Masters of a cluster that predates cluster IDs determine the same ID, each from its own log.
func TestClusterIDOfEarlierLogs(t *testing.T) {
	clusterOf := func(name string) string {
		_, _, id, err := quorumactor.Contents(formerLog(t, name))
		if err != nil {
			t.Fatal(err)
		}
		return id
	}
	ids := map[string]string{}
	for _, course := range []string{"begun", "changed", "restored-changed"} {
		for _, port := range []string{"-21051", "-21052", "-21053"} {
			id := clusterOf(course + port)
			if known, seen := ids[course]; id == "" || seen && known != id {
				t.Errorf("%s%s belongs to the cluster %q, another master to %q", course, port, id, known)
			}
			ids[course] = id
		}
	}
	if ids["begun"] != ids["changed"] || ids["changed"] == ids["restored-changed"] {
		t.Errorf("the clusters are %v", ids)
	}
	if id := clusterOf("restored"); id != "" {
		t.Errorf("an unused backup belongs to the cluster %q", id)
	}
}

// candidate makes its master a candidate, and reads the stored data once it leads.
type candidate struct {
	heard *local.LeadershipChanged
	read  *local.EntriesFetched
}

func (c *candidate) Receive(ctx actors.Context, msg actors.Message) {
	self := actors.PID{Name: quorumactor.Name, Address: ctx.Self().Address}
	switch msg := msg.(type) {
	case *local.Started:
		ctx.Send(self, &local.JoinElection{Master: &mesos.MasterInfo{
			Id: new(ctx.NewID()), Ip: new(uint32(0)), Port: new(uint32(5050)), Pid: new("master@" + ctx.Self().Address)}})
	case *local.LeadershipChanged:
		c.heard = msg
		if msg.Leading {
			ctx.Send(self, &local.ReadEntries{Epoch: msg.Epoch})
		}
	case *local.EntriesFetched:
		c.read = msg
	}
}

// All masters are upgraded at the same time, after a power failure: one of them leads, with the stored data.
func TestEarlierLogsAreUsable(t *testing.T) {
	for course, weights := range map[string][]string{
		"begun": nil, "changed": {"weight/kept"}, "restored": {"weight/kept"}, "restored-changed": {"weight/kept", "weight/more"},
	} {
		t.Run(course, func(t *testing.T) {
			world := simulation.New(simulation.Options{Seed: 1, Encode: true})
			var all []*candidate
			for _, address := range formerMasters {
				name := course + "-" + address[len("127.0.0.1:"):]
				if course == "restored" {
					name = course
				}
				disk, self := &coordination.LogDisk{}, &candidate{}
				disk.Load(formerLog(t, name))
				kinds := maps.Clone(disk.Kinds())
				kinds[quorumactor.Kind] = actors.Spec{New: func(config actors.Message) actors.Actor { return quorumactor.New(config.(*local.QuorumConfig)) }}
				kinds["candidate"] = actors.Spec{New: func(actors.Message) actors.Actor { return self }}
				world.AddNode(address, kinds).Boot(func(n *simulation.Node) {
					log := n.Spawn("quorum-log", coordination.LogDiskKind, nil)
					n.Spawn(quorumactor.Name, quorumactor.Kind, &local.QuorumConfig{
						Members: formerMasters, Self: address, LogPid: log.Text(), ObserverPid: n.PID("candidate").Text()})
					n.Spawn("candidate", "candidate", nil)
				})
				all = append(all, self)
			}
			if err := world.RunFor(5 * time.Second); err != nil {
				t.Fatal(err)
			}
			leaders := 0
			for _, one := range all {
				if !one.heard.GetLeading() {
					continue
				}
				leaders++
				kept := map[string]bool{}
				for _, entry := range one.read.GetEntries() {
					kept[entry.Key] = true
				}
				for _, key := range weights {
					if !kept[key] {
						t.Errorf("%s is missing: %v", key, kept)
					}
				}
			}
			if leaders != 1 {
				t.Errorf("%d masters lead: %v", leaders, all[0].heard)
			}
		})
	}
}
