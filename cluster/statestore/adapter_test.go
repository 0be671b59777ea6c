package statestore_test

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/messages/local"
)

// slowStore blocks each write until the test allows it, and counts the writes.
type slowStore struct {
	*statestore.Memory
	writing chan struct{}
	finish  chan struct{}
	writes  int
}

func (s *slowStore) Store(put []*local.Entry, remove []string) error {
	s.writes++
	s.writing <- struct{}{}
	<-s.finish
	return s.Memory.Store(put, remove)
}

// answers records which changes were stored, in order.
type answers struct {
	mu   sync.Mutex
	seen []uint64
	all  chan struct{}
	want int
}

func (a *answers) Receive(_ actors.Messenger, _ actors.PID, msg actors.Message) {
	stored, ok := msg.(*local.EntriesStored)
	if !ok || stored.Error != "" {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.seen = append(a.seen, stored.Correlation); len(a.seen) == a.want {
		close(a.all)
	}
}

// A hundred changes that arrive during a write are combined in the next write, and are acknowledged after it.
func TestConcurrentChangesAreCombined(t *testing.T) {
	store := &slowStore{Memory: statestore.NewMemory(), writing: make(chan struct{}), finish: make(chan struct{})}
	node := live.NewNode(live.Config{Address: "127.0.0.1:0"})
	defer node.Stop(t.Context())
	adapter, err := node.Open("store", statestore.NewAdapter(store))
	if err != nil {
		t.Fatal(err)
	}
	heard := &answers{all: make(chan struct{}), want: 101}
	messenger, err := node.Open("client", heard)
	if err != nil {
		t.Fatal(err)
	}
	change := func(n uint64, put, remove string) {
		msg := &local.StoreEntries{Correlation: n, Put: []*local.Entry{{Key: put, Value: fmt.Append(nil, n)}}}
		if remove != "" {
			msg.Delete = []string{remove}
		}
		messenger.Send(adapter.Self(), msg)
	}
	change(0, "first", "")
	<-store.writing
	for n := uint64(1); n <= 100; n++ {
		change(n, fmt.Sprintf("key %d", n%2), fmt.Sprintf("key %d", (n+1)%2))
	}
	heard.mu.Lock()
	if len(heard.seen) > 0 {
		t.Errorf("%v were acknowledged before they were stored", heard.seen)
	}
	heard.mu.Unlock()
	store.finish <- struct{}{}
	<-store.writing
	store.finish <- struct{}{}
	<-heard.all
	if store.writes != 2 || !slices.IsSorted(heard.seen) {
		t.Errorf("%d writes, acknowledged in the order %v", store.writes, heard.seen)
	}
	entries, err := store.Fetch()
	if err != nil || len(entries) != 2 || entries[0].Key != "first" || entries[1].Key != "key 0" || string(entries[1].Value) != "100" {
		t.Errorf("%v, %v", entries, err)
	}
}

// fullStore fails all writes while it is full.
type fullStore struct {
	*statestore.Memory
	full bool
}

func (s *fullStore) Store(put []*local.Entry, remove []string) error {
	if s.full {
		return errors.New("no space left on device")
	}
	return s.Memory.Store(put, remove)
}

// Later changes depend on earlier ones. After a failed change, all others are rejected until the next fetch, even if
// there is space again.
func TestFailedChangeStopsWrites(t *testing.T) {
	store := &fullStore{Memory: statestore.NewMemory(), full: true}
	node := live.NewNode(live.Config{Address: "127.0.0.1:0"})
	defer node.Stop(t.Context())
	adapter, err := node.Open("store", statestore.NewAdapter(store))
	if err != nil {
		t.Fatal(err)
	}
	ask := func(question actors.Message) actors.Message {
		t.Helper()
		answer, err := node.Messenger().Ask(t.Context(), adapter.Self(), question)
		if err != nil {
			t.Fatal(err)
		}
		return answer
	}
	change := func(key string) (problem string) {
		t.Helper()
		return ask(&local.StoreEntries{Put: []*local.Entry{{Key: key}}}).(*local.EntriesStored).Error
	}
	if change("launched") == "" {
		t.Error("a full store accepted an entry")
	}
	store.full = false // no change is pending
	if change("finished") == "" {
		t.Error("a change was stored without the previous one")
	}
	if kept := ask(&local.FetchEntries{}).(*local.EntriesFetched).Entries; len(kept) > 0 {
		t.Errorf("kept: %v", kept)
	}
	if problem := change("launched"); problem != "" {
		t.Errorf("after space was freed: %s", problem)
	}
}
