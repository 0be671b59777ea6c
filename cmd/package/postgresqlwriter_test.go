package main

import (
	"bufio"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// ledger hands out numbers to the instances of testdata/postgresql/writer.js, and records which ones they have committed. It is outside
// the cluster, so it survives the loss of all hosts.
type ledger struct {
	t    *testing.T
	last atomic.Int64

	mu        sync.Mutex
	commits   []commit // in the order of their acknowledgments
	lastError string
}

type commit struct {
	row                 int64
	began, acknowledged time.Time
}

func newLedger(t *testing.T) *ledger {
	listener, err := net.Listen("tcp", "10.0.0.254:8001")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	l := &ledger{t: t}
	go func() {
		for {
			writer, err := listener.Accept()
			if err != nil {
				return
			}
			go l.feed(writer)
		}
	}()
	return l
}

func (l *ledger) feed(writer net.Conn) {
	defer writer.Close()
	results := bufio.NewScanner(writer)
	for range time.Tick(200 * time.Millisecond) {
		row, began := l.last.Add(1), time.Now()
		if _, err := fmt.Fprintln(writer, row); err != nil || !results.Scan() {
			return
		}
		l.mu.Lock()
		if results.Text() == "ok" {
			l.commits = append(l.commits, commit{row, began, time.Now()})
		} else {
			l.lastError = results.Text()
		}
		l.mu.Unlock()
	}
}

// awaitCommit waits until a write that begins from now on succeeds, and returns all commits.
func (l *ledger) awaitCommit() (all []commit) {
	l.t.Helper()
	now := time.Now()
	hosttest.Eventually(l.t, "writes should succeed", func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		if all = slices.Clone(l.commits); len(all) == 0 || all[len(all)-1].began.Before(now) {
			return fmt.Errorf("the last error is %q", l.lastError)
		}
		return nil
	})
	return all
}

// forget allows the loss of the rows that were acknowledged after a time.
func (l *ledger) forget(after time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.commits = slices.DeleteFunc(l.commits, func(c commit) bool { return c.acknowledged.After(after) })
}

// longestGap returns the longest time without an acknowledgment since a time.
func longestGap(commits []commit, since time.Time) (gap time.Duration) {
	for _, c := range commits {
		if c.acknowledged.After(since) {
			gap, since = max(gap, c.acknowledged.Sub(since)), c.acknowledged
		}
	}
	return gap
}
