package postgres

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/sdk/named"
	"github.com/troupe-project/troupe/actors/sdk/named/internal/ledger"
	"github.com/troupe-project/troupe/actors/sdk/named/postgres/postgrestest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/shards"
)

func start(t *testing.T) (url string) {
	hosttest.Long(t)
	if postgrestest.Programs() == "" {
		hosttest.Need(t, "Debian's package postgresql")
	}
	url, stop, err := postgrestest.Start("")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	return url
}

func open(t *testing.T, url, schema string) *Store {
	store, err := Open(url, schema)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	return store
}

func (s *Store) execute(t *testing.T, statement string) {
	if _, err := s.pool.Exec(t.Context(), s.inSchema.Replace(statement)); err != nil {
		t.Error(err)
	}
}

// request returns a transaction that makes the changes, such as ann=tea, and loads the names ann and bob.
func request(owner string, version uint64, wanted []uint32, changes ...string) *shards.Sync {
	r := &shards.Sync{
		Shards: 8, Lease: &shards.Lease{Owner: owner, Version: version, Worker: "worker-" + owner, Shards: wanted},
		Loads: []*shards.State{{Kind: "cart", Name: "ann"}, {Kind: "cart", Name: "bob"}},
	}
	for _, change := range changes {
		name, data, _ := strings.Cut(change, "=")
		r.Writes = append(r.Writes, &shards.State{Kind: "cart", Name: name, Data: []byte(data)})
	}
	return r
}

func expect(t *testing.T, store named.Store, r *shards.Sync, want string) {
	t.Helper()
	sent := proto.CloneOf(r)
	synced, err := store.Sync(t.Context(), r)
	if err != nil || !proto.Equal(sent, r) {
		t.Fatalf("%v has become %v: %v", sent, r, err)
	}
	got := "lost"
	if !synced.Lost {
		got = fmt.Sprintf("%d shards, %q", synced.Table.Shards, synced.Loaded)
	}
	byOwner := func(a, b *shards.Lease) int { return strings.Compare(a.Owner, b.Owner) }
	for _, lease := range slices.SortedFunc(slices.Values(synced.Table.GetLeases()), byOwner) {
		if got += fmt.Sprintf(", %s v%d %v", lease.Worker, lease.Version, lease.Shards); lease.Leaving {
			got += " leaving"
		}
	}
	if got != want {
		t.Fatalf("%v\n got %s\nwant %s", r, got, want)
	}
}

// ledgerStore is the default store, without its scheduler.
type ledgerStore struct{ ledger.Ledger }

func (s *ledgerStore) Sync(_ context.Context, r *shards.Sync) (*shards.Synced, error) {
	synced, _ := s.Ledger.Sync(r)
	return synced, nil
}

func TestContractOfDefaultStore(t *testing.T) {
	store := &ledgerStore{}
	checkContract(t, store, store.Tick)
}

func TestContractOfPostgreSQL(t *testing.T) {
	url := start(t)
	for _, schema := range []string{"carts", "9-lives"} { // Programs don't see each other.
		store := open(t, url, schema)
		checkContract(t, store, func() { store.execute(t, `update "app".leases set renewed = renewed - interval '1 s'`) })
	}
}

func checkContract(t *testing.T, store named.Store, passSecond func()) {
	expect(t, store, request("b", 1, []uint32{1, 2}), `8 shards, ["" ""], worker-b v1 [1 2]`)
	expect(t, store, request("b", 2, []uint32{1, 2}, "ann=tea", "bob=jam"), `8 shards, ["tea" "jam"], worker-b v2 [1 2]`)

	// The first number of shards stays, and a shard has one owner.
	second := request("a", 1, []uint32{2, 3})
	second.Shards = 64
	expect(t, store, second, `8 shards, ["tea" "jam"], worker-a v1 [3], worker-b v2 [1 2]`)

	// An empty state is deleted, and an omitted shard is released. Kinds have separate names, which can be long.
	third := request("b", 3, []uint32{1}, "ann=rum", "bob=", strings.Repeat("ü", 512)+"=\x00\xff")
	third.Lease.Leaving, third.Writes = true, append(third.Writes, &shards.State{Kind: "user", Name: "bob", Data: []byte("Bob")})
	const afterThird = `8 shards, ["rum" ""], worker-a v1 [3], worker-b v3 [1] leaving`
	expect(t, store, third, afterThird)

	// Only the next version changes anything.
	expect(t, store, request("b", 3, []uint32{1, 4}, "ann=repeated"), afterThird)
	expect(t, store, request("b", 2, []uint32{1, 2}, "ann=late"), "lost")
	expect(t, store, request("b", 1, []uint32{1, 2}, "ann=late"), "lost")
	expect(t, store, request("b", 5, []uint32{1}, "ann=early"), "lost")
	expect(t, store, request("c", 2, []uint32{4}, "ann=unknown"), "lost")
	expect(t, store, third, afterThird)
	expect(t, store, request("a", 2, []uint32{1, 2, 3}), `8 shards, ["rum" ""], worker-a v2 [2 3], worker-b v3 [1] leaving`)

	// Reading renews a lease.
	pass := func(seconds int, renewals ...*shards.Sync) {
		for range seconds {
			passSecond()
			for _, renewal := range renewals {
				if _, err := store.Sync(t.Context(), renewal); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	reading := request("a", 2, []uint32{2, 3})
	pass(20, reading, request("b", 3, []uint32{1}))
	expect(t, store, reading, `8 shards, ["rum" ""], worker-a v2 [2 3], worker-b v3 [1] leaving`)

	// The owner of an expired lease can neither read nor write.
	pass(11, reading)
	expect(t, store, request("b", 3, []uint32{1}), "lost")
	expect(t, store, request("b", 4, []uint32{1}, "ann=stale"), "lost")
	expect(t, store, request("a", 3, []uint32{1, 2, 3}), `8 shards, ["rum" ""], worker-a v3 [1 2 3]`)
}

// A transaction that only writes reads no table, and still notices that it is a repetition, or that its lease has expired.
func TestWritesWithoutLoads(t *testing.T) {
	url := start(t)
	store, other := open(t, url, "carts"), open(t, url, "carts")
	write := func(store *Store, version uint64, change, want string) {
		t.Helper()
		if previous := store.previous.Load(); previous != nil {
			previous.upkeep = time.Now().Add(time.Hour)
		}
		r := request("a", version, []uint32{1}, change)
		r.Loads = nil
		expect(t, store, r, want)
	}
	write(store, 1, "ann=tea", "8 shards, [], worker-a v1 [1]")
	write(store, 2, "ann=jam", "8 shards, [], worker-a v2 [1]")
	write(other, 3, "ann=rum", "8 shards, [], worker-a v3 [1]")
	write(store, 3, "ann=repeated", "8 shards, [], worker-a v3 [1]")
	write(store, 4, "bob=gin", "8 shards, [], worker-a v4 [1]")
	other.execute(t, `update "app".leases set renewed = '2000-01-01'`)
	const afterExpiry = `8 shards, ["rum" "gin"], worker-b v1 [1]`
	expect(t, other, request("b", 1, []uint32{1}), afterExpiry)
	write(store, 5, "ann=stale", "lost")
	expect(t, other, request("b", 1, []uint32{1}), afterExpiry)
}

// Workers start together on an empty database, compete for a shard whose lease keeps expiring, and send each write twice at once. The count
// in the state must equal the confirmed writes.
func TestCompetingWorkers(t *testing.T) {
	url := start(t)
	var confirmed, owners atomic.Int64
	var workers sync.WaitGroup
	for range 4 {
		store := open(t, url, "carts")
		workers.Go(func() {
			for owners.Load() < 30 && !t.Failed() {
				if writes := countUntilLost(t, store); writes > 0 {
					confirmed.Add(writes)
					owners.Add(1)
				}
			}
		})
	}
	workers.Wait()
	synced, err := open(t, url, "carts").Sync(t.Context(), request("last", 1, nil))
	if err != nil || string(synced.Loaded[0]) != fmt.Sprint(confirmed.Load()) {
		t.Errorf("%v, %v after %d confirmed writes", synced, err, confirmed.Load())
	}
}

// countUntilLost increments ann while a new lease has the shard 0.
func countUntilLost(t *testing.T, store *Store) (writes int64) {
	owner, wanted := rand.Text(), []uint32{0}
	run := func(r *shards.Sync) *shards.Synced {
		synced, err := store.Sync(t.Context(), r)
		if err != nil {
			t.Error(err)
			return &shards.Synced{Lost: true}
		}
		return synced
	}
	hasShard := func(synced *shards.Synced) bool {
		for _, lease := range synced.Table.GetLeases() {
			if lease.Owner == owner {
				return len(lease.Shards) == 1
			}
		}
		return false
	}
	synced := run(request(owner, 1, wanted))
	for version := uint64(2); hasShard(synced) && version < 20; version++ {
		count, _ := strconv.Atoi(string(synced.Loaded[0]))
		write, other := request(owner, version, wanted, fmt.Sprint("ann=", count+1)), make(chan *shards.Synced)
		go func() { other <- run(write) }()
		synced = run(write)
		if repeated := <-other; synced.Lost {
			synced = repeated
		}
		if !synced.Lost {
			writes++
		}
	}
	store.execute(t, `update "app".leases set renewed = '2000-01-01' where owner in (select owner from "app".leases for update skip locked)`)
	return writes
}

func TestFormats(t *testing.T) {
	url := start(t)
	sample, err := os.ReadFile("testdata/format-1.sql")
	if err != nil {
		t.Fatal(err)
	}
	other := open(t, url, "other")
	other.execute(t, string(sample))
	expect(t, open(t, url, "sample"), request("a", 7, []uint32{3}), `16 shards, ["tea" ""], worker-a v7 [3]`)

	other.execute(t, "update sample.settings set format = 2")
	if _, err := open(t, url, "sample").Sync(t.Context(), request("a", 7, nil)); err == nil || !strings.Contains(err.Error(), "later version") {
		t.Errorf("a later format: %v", err)
	}
}

func TestInvalidSettings(t *testing.T) {
	for _, settings := range [][2]string{{"", `a"b`}, {"", ""}, {"postgres://ann:sesame@db:port", "carts"}} {
		if _, err := Open(settings[0], settings[1]); err == nil || strings.Contains(err.Error(), "sesame") {
			t.Errorf("%q: %v", settings, err)
		}
	}
}
