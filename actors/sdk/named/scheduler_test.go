package named

import (
	"strings"
	"testing"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/shards"
)

// format1 is the stored state of a scheduler with one worker, which has shard 1 of 4. Never change it.
var format1 = []*local.Entry{
	{Key: "1/worker/t", Value: []byte("\n\x1etroupe.v1/troupe.shards.Worker\x12\x0b\n\x01t\x12\x01a\x1a\x01r\x28\x01")},
	{Key: "1/lease/o", Value: []byte("\n\x1dtroupe.v1/troupe.shards.Lease\x12\x0b\n\x01o\x10\x07\x1a\x01h\x22\x01\x01")},
	{Key: "1/shards", Value: []byte{0, 0, 0, 4}},
	{Key: "1/state/cart/ann/1", Value: []byte("tea")},
	{Key: "1/store/scheduler", Value: []byte{1}},
}

// restore starts a scheduler, and returns the reason if it ends.
func restore(d Deployment, entries []*local.Entry) (_ *scheduler, failure string) {
	p, disk := testApp.Program(d).Scheduler(), actors.PID{Name: "disk", Address: storePID.Address}
	config := &local.FrameworkConfig{Info: &mesos.FrameworkInfo{}, StorePid: disk.Text(), ReportPid: clientPID.Text()}
	runtime := actortest.New(storePID, framework.New(config, p))
	runtime.Start()
	for _, end := range actortest.SentOf[*local.FrameworkFinished](runtime.Receive(disk, &local.EntriesFetched{Entries: entries})) {
		failure = end.Message
	}
	return p.(*scheduler), failure
}

func TestStoredFormat(t *testing.T) {
	p, failure := restore(Deployment{}, format1)
	if worker := p.workers.Get("t"); failure != "" || worker.GetAgentId() != "a" || !worker.GetReady() {
		t.Fatal(failure, worker)
	}
	result, _ := p.ledger.Sync(&shards.Sync{
		Shards: 256, Lease: &shards.Lease{Owner: "o", Version: 7}, Loads: []*shards.State{{Kind: "cart", Name: "ann/1"}},
	})
	if result.Lost || result.Table.Shards != 4 || result.Table.Leases[0].Shards[0] != 1 || string(result.Loaded[0]) != "tea" {
		t.Error(result)
	}
}

func TestRefusesAnotherStoreAndUnknownEntries(t *testing.T) {
	if _, failure := restore(Deployment{Task: &mesos.TaskInfo{}, Store: struct{ Store }{}}, format1); !strings.Contains(failure, "another store") {
		t.Errorf("with another store: %q", failure)
	}
	if _, failure := restore(Deployment{}, []*local.Entry{{Key: "2/shards"}}); !strings.Contains(failure, "later version") {
		t.Errorf("with a later format: %q", failure)
	}
}
