package quorum

import (
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

func TestEntriesBeforeSnapshotAreLimited(t *testing.T) {
	const applied = 150
	for size, want := range map[int]uint64{10: kept, 1 << 20: keptBytes >> 20, keptBytes + 1: 0} {
		q, data := &Quorum{storage: &storage{MemoryStorage: raft.NewMemoryStorage()}}, make([]byte, size)
		for index := range uint64(applied) {
			if err := q.storage.Append([]*raftpb.Entry{{Index: new(index + 1), Term: new(uint64(1)), Data: data}}); err != nil {
				t.Fatal(err)
			}
		}
		q.dropApplied(applied)
		if first, _ := q.storage.FirstIndex(); applied+1-first != want {
			t.Errorf("kept %d entries of %d bytes, want %d", applied+1-first, size, want)
		}
	}
}
