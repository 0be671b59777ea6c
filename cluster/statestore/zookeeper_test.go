package statestore

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/cluster/zookeeper/zktest"
	"github.com/troupe-project/troupe/messages/local"
)

func connect(t *testing.T, servers *zktest.Ensemble) (*zookeeper.Session, zookeeper.Ensemble) {
	t.Helper()
	ensemble, err := zookeeper.Parse(servers.URL("/mesos"))
	if err != nil {
		t.Fatal(err)
	}
	session, err := zookeeper.Open(t.Context(), ensemble, time.Minute, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(session.Close)
	return session, ensemble
}

func takeOver(t *testing.T, servers *zktest.Ensemble, epoch uint64) *ZooKeeper {
	t.Helper()
	session, ensemble := connect(t, servers)
	store, err := OpenZooKeeper(session, ensemble, epoch)
	if err != nil {
		t.Fatal(err)
	}
	return store
}

// The next master finds all stored entries, and the previous one can't write anymore, even if it still believes to
// lead.
func TestZooKeeperFencesFormerMaster(t *testing.T) {
	t.Parallel()
	servers := zktest.Start(t, 1)
	former := takeOver(t, servers, 7)
	if got := content(t, former); got != "" {
		t.Fatalf("a new registry contains %q", got)
	}
	if err := former.Store(put("agent/S0", "a"), nil); err != nil {
		t.Fatal(err)
	}
	next := takeOver(t, servers, 8)
	if err := former.Store(put("agent/S1", "b"), nil); !errors.Is(err, ErrFenced) {
		t.Errorf("the former master stores: %v, want ErrFenced", err)
	}
	if got := content(t, next); got != "agent/S0=a" {
		t.Errorf("the next master finds %q", got)
	}
	session, ensemble := connect(t, servers)
	if _, err := OpenZooKeeper(session, ensemble, 7); !errors.Is(err, ErrFenced) {
		t.Errorf("the former master takes over again: %v, want ErrFenced", err)
	}
}

// A change during which the connection broke is applied exactly once.
func TestZooKeeperRestartDuringWrites(t *testing.T) {
	t.Parallel()
	servers := zktest.Start(t, 1)
	store := takeOver(t, servers, 1)
	content(t, store)
	written := make(chan error)
	go func() {
		var failed error
		for i := 0; i < 2000 && failed == nil; i++ {
			key := fmt.Sprintf("agent/S%d", i)
			failed = store.Store([]*local.Entry{{Key: key, Value: []byte("x")}, {Key: "last", Value: []byte(key)}}, []string{fmt.Sprintf("agent/S%d", i-1)})
		}
		written <- failed
	}()
	servers.Kill(0)
	servers.Restart(0)
	if err := <-written; err != nil {
		t.Fatal(err)
	}
	if got := content(t, store); got != "agent/S1999=x last=agent/S1999" {
		t.Errorf("after all writes: %q", got)
	}
}

func TestZooKeeperSizeLimit(t *testing.T) {
	t.Parallel()
	store := takeOver(t, zktest.Start(t, 1), 1)
	content(t, store)
	if err := store.Store(put("agent/S0", strings.Repeat("x", MaxChange)), nil); !errors.Is(err, ErrTooLarge) {
		t.Errorf("got %v, want ErrTooLarge", err)
	}
	if err := store.Store(put("agent/S0", strings.Repeat("x", MaxChange-200)), nil); err != nil {
		t.Errorf("an entry that almost fills a message: %v", err)
	}
}

// ZooKeeper closes the connection for requests that are too large, and Store would retry forever. Changes up to the
// exact limit are accepted, even if they consist of many entries, each of which has more overhead than content.
func TestZooKeeperLargestChange(t *testing.T) {
	t.Parallel()
	servers := zktest.Start(t, 1)
	for _, url := range []string{servers.URL("/mesos"), strings.Replace(servers.URL("/owned"), "zk://", "zk://joe:secret@", 1)} {
		ensemble, err := zookeeper.Parse(url)
		if err != nil {
			t.Fatal(err)
		}
		session, err := zookeeper.Open(t.Context(), ensemble, time.Minute, zerolog.Nop())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(session.Close)
		store, err := OpenZooKeeper(session, ensemble, 1)
		if err != nil {
			t.Fatal(err)
		}
		content(t, store)
		var entries []*local.Entry
		var keys []string
		room := MaxChange
		for i := 0; room > 0; i++ {
			entries = append(entries, &local.Entry{Key: fmt.Sprintf("%05d", i)})
			keys = append(keys, entries[i].Key)
			changes, err := store.changes(entries[i:], nil)
			if err != nil {
				t.Fatal(err)
			}
			if i == 0 {
				room -= requestSize(changes[0])
			}
			room -= requestSize(changes[1])
		}
		if err := store.Store(entries, nil); !errors.Is(err, ErrTooLarge) {
			t.Errorf("%d entries: %v, want ErrTooLarge", len(entries), err)
		}
		entries, keys = entries[1:], keys[1:]
		entries[0].Value = make([]byte, room+requestSize(&zk.CreateRequest{Path: store.node(keys[0]), Acl: ensemble.ACL()}))
		if err := store.Store(entries, nil); err != nil {
			t.Errorf("%d entries that just fit: %v", len(entries), err)
		}
		if err := store.Store(entries, nil); err != nil {
			t.Errorf("the same, changed: %v", err)
		}
		if err := store.Store(nil, keys); err != nil {
			t.Errorf("the same, deleted: %v", err)
		}
	}
}

// An unrelated node at the registry's path is reported and not changed.
func TestZooKeeperPathOfOtherProgram(t *testing.T) {
	t.Parallel()
	servers := zktest.Start(t, 1)
	session, ensemble := connect(t, servers)
	for _, node := range []string{"/mesos", "/mesos/registry"} {
		if _, err := session.Conn.Create(node, []byte("a letter to my aunt"), 0, zk.WorldACL(zk.PermAll)); err != nil {
			t.Fatal(err)
		}
	}
	_, err := OpenZooKeeper(session, ensemble, 1)
	if !errors.Is(err, ErrForeignNode) || !strings.Contains(err.Error(), "/mesos/registry") {
		t.Errorf("got %v, want ErrForeignNode", err)
	}
	if data, _, _ := session.Conn.Get("/mesos/registry"); string(data) != "a letter to my aunt" {
		t.Error("the node was changed")
	}
}

// Other damage to the registry's nodes is reported with instructions, and not changed.
func TestDamagedZooKeeperRegistry(t *testing.T) {
	t.Parallel()
	servers := zktest.Start(t, 1)
	store := takeOver(t, servers, 1)
	content(t, store)
	if err := store.Store(put("agent/S0", "a"), nil); err != nil {
		t.Fatal(err)
	}
	session, _ := connect(t, servers)
	mislaid := path.Join("/mesos/registry/00", path.Base(store.node("agent/S1"))) // in the wrong shelf
	for _, node := range []string{"/mesos/registry/00/%zz", "/mesos/registry/00/aunt", mislaid} {
		if _, err := session.Conn.Create(node, nil, 0, zk.WorldACL(zk.PermAll)); err != nil {
			t.Fatal(err)
		}
		_, err := store.Fetch()
		if !errors.Is(err, ErrForeignNode) || !strings.Contains(err.Error(), node+" is not an entry; delete it") {
			t.Errorf("with %s: %v, want ErrForeignNode", node, err)
		}
		if err := session.Conn.Delete(node, -1); err != nil {
			t.Errorf("%s was removed: %v", node, err)
		}
	}
	if got := content(t, store); got != "agent/S0=a" {
		t.Errorf("without them, the registry contains %q", got)
	}
	if err := session.Conn.Delete("/mesos/registry/00", -1); err != nil {
		t.Fatal(err)
	}
	if _, err := store.Fetch(); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "/mesos/registry/00 is missing") {
		t.Errorf("with a missing node: %v, want ErrDamaged", err)
	}
}

// Mesos masters can lead again after Troupe masters. A restored registry then counts as new, and the previous Troupe
// master can't write to it.
func TestRestoredRegistryHasNoLeader(t *testing.T) {
	t.Parallel()
	servers := zktest.Start(t, 1)
	session, ensemble := connect(t, servers)
	check := func(wantLed, wantExists bool) {
		t.Helper()
		if led, exists, err := WasLed(session, ensemble); led != wantLed || exists != wantExists || err != nil {
			t.Errorf("led: %v, exists: %v, %v", led, exists, err)
		}
	}
	check(false, false)
	former := takeOver(t, servers, 7)
	content(t, former)
	check(true, true)
	tool, err := EditZooKeeper(session, ensemble)
	if err != nil {
		t.Fatal(err)
	}
	check(true, true)
	if err := tool.Unclaim(); err != nil {
		t.Fatal(err)
	}
	check(false, true)
	if err := former.Store(put("agent/S0", "a"), nil); !errors.Is(err, ErrFenced) {
		t.Errorf("the former master stores: %v, want ErrFenced", err)
	}
	takeOver(t, servers, 8)
	check(true, true)
}
