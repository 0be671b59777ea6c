// Package zktest runs real ZooKeeper servers for tests, from Debian's package zookeeper.
package zktest

import (
	"context"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/zookeeper/zkserver"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// Ensemble is a ZooKeeper ensemble on the loopback interface.
type Ensemble struct {
	t testing.TB
	*zkserver.Ensemble
}

// Start starts an ensemble of n servers, which runs until the test ends. Without the Debian package, the test fails in
// CI and is skipped elsewhere.
func Start(t testing.TB, n int) *Ensemble {
	t.Helper()
	return start(t, zkserver.Options{Servers: n})
}

// StartKeeping is like Start, with a minimum session timeout.
func StartKeeping(t testing.TB, n int, sessions time.Duration) *Ensemble {
	t.Helper()
	return start(t, zkserver.Options{Servers: n, ShortestSession: sessions})
}

func start(t testing.TB, options zkserver.Options) *Ensemble {
	t.Helper()
	hosttest.Need(t, zkserver.Missing())
	ctx, cancel := context.WithTimeout(context.Background(), hosttest.Patience)
	defer cancel()
	options.Dir = t.TempDir()
	servers, err := zkserver.Start(ctx, options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(servers.Stop)
	return &Ensemble{t, servers}
}

// Restart restarts a killed server with its data. Await waits until it is ready.
func (e *Ensemble) Restart(i int) {
	e.t.Helper()
	if err := e.Ensemble.Restart(i); err != nil {
		e.t.Fatal(err)
	}
}

// Await waits until a server is ready.
func (e *Ensemble) Await(i int) {
	e.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), hosttest.Patience)
	defer cancel()
	if err := e.Ensemble.Await(ctx, i); err != nil {
		e.t.Fatal(err)
	}
}

// Leader returns the index of the server that leads the ensemble.
func (e *Ensemble) Leader() int {
	e.t.Helper()
	leader := e.Ensemble.Leader(context.Background())
	if leader < 0 {
		e.t.Fatal("no server of the ensemble is the leader")
	}
	return leader
}
