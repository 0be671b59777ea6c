package shim

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// An agent has taken over within the recovery timeout of the lost one. Its own timeout counts from then on, so it must be noticed at once, not when
// the timeout of the lost one is over.
func TestNextAgentIsNoticedBeforeTheTimeout(t *testing.T) {
	lost := Orders{AgentPID: 1, AgentStart: 1, RecoveryTimeout: 3600e9}
	next := lost
	next.AgentStart = 2
	e := &ending{directory: t.TempDir()}
	if err := WriteOrders(e.directory, next); err != nil {
		t.Fatal(err)
	}
	if got := e.awaitNextAgent(lost); got != next {
		t.Errorf("orders %v, want %v", got, next)
	}
	lost.RecoveryTimeout = 1
	if err := WriteOrders(e.directory, lost); err != nil {
		t.Fatal(err)
	}
	if got := e.awaitNextAgent(lost); got != lost {
		t.Errorf("without a next agent: orders %v, want %v", got, lost)
	}
}

// If the user removes the directory of a stopped cluster, the tasks still end after the recovery timeout.
func TestRecoveryTimeoutWithoutDirectory(t *testing.T) {
	lost := Orders{AgentPID: 1, AgentStart: 1, RecoveryTimeout: 1}
	e := &ending{directory: t.TempDir()}
	if err := WriteOrders(e.directory, lost); err != nil {
		t.Fatal(err)
	}
	read := e.orders()
	if err := os.RemoveAll(e.directory); err != nil {
		t.Fatal(err)
	}
	if got := e.awaitNextAgent(read); got != lost {
		t.Errorf("orders %v, want %v", got, lost)
	}
}

// After mesos-agent has marked the container as completed, the shim doesn't wait for the recovery timeout.
func TestCompletedContainerAwaitsNoAgent(t *testing.T) {
	lost := Orders{AgentPID: 1, AgentStart: 1, RecoveryTimeout: 3600e9}
	e, sentinel := &ending{directory: t.TempDir()}, filepath.Join(t.TempDir(), "executor.sentinel")
	err := errors.Join(WriteOrders(e.directory, lost), os.Symlink(sentinel, filepath.Join(e.directory, CompletedFile)))
	if err != nil {
		t.Fatal(err)
	}
	time.AfterFunc(50*time.Millisecond, func() { os.WriteFile(sentinel, nil, 0o600) })
	if got := e.awaitNextAgent(lost); got != lost {
		t.Errorf("orders %v, want %v", got, lost)
	}
	if _, err := os.Stat(sentinel); err != nil {
		t.Error("the shim did not wait for the sentinel")
	}
}

// A change of the stage needs no new file. Other changes must replace it, because readers could see a part of them.
func TestWriteOrdersInPlace(t *testing.T) {
	directory := t.TempDir()
	var former os.FileInfo
	for _, step := range []struct {
		orders  Orders
		inPlace bool
	}{
		{Orders{AgentPID: 11}, false},
		{Orders{AgentPID: 11, Stage: Killed}, true},
		{Orders{AgentPID: 22, Stage: Killed}, false},
		{Orders{AgentPID: 22, Stage: Killed, Lock: "/"}, false},
		{Orders{AgentPID: 22, Stage: Killed}, false},
	} {
		if err := WriteOrders(directory, step.orders); err != nil {
			t.Fatal(err)
		}
		file, _ := os.Stat(filepath.Join(directory, OrdersFile))
		if got, err := ReadOrders(directory); got != step.orders || os.SameFile(file, former) != step.inPlace {
			t.Errorf("got %+v, %v, same file: %t; want %+v", got, err, os.SameFile(file, former), step)
		}
		former = file
	}
}
