package container

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/process"
)

// server is a program that cleans up after SIGTERM. It logs each signal in `log`, and exits when the test writes to
// `cleaned`. Its parent shell exits much earlier.
const server = `mkfifo told cleaned never
sh -c 'trap "echo told >> log; echo told > told; read x < cleaned; echo clean >> log; exit" TERM
	: > log; while :; do read x < never; done' `

const (
	inForeground = server + "; true" // The second command prevents the shell from replacing itself with the program.
	inBackground = server + "& while [ ! -e log ]; do :; done; exit 3"
)

// awaitServer waits until the server handles SIGTERM.
func (h *testHost) awaitServer(id string) {
	h.t.Helper()
	for {
		if _, err := os.Stat(filepath.Join(h.sandbox(id), "log")); err == nil {
			return
		}
		runtime.Gosched()
	}
}

// letCleanUp waits until the server has received SIGTERM, and lets it finish. It must not get a second signal.
func (h *testHost) letCleanUp(id string, ended func()) {
	h.t.Helper()
	awaitLines(h.t, filepath.Join(h.sandbox(id), "told"), 1)
	if err := os.WriteFile(filepath.Join(h.sandbox(id), "cleaned"), []byte("now\n"), 0); err != nil {
		h.t.Fatal(err)
	}
	ended()
	if log, _ := os.ReadFile(filepath.Join(h.sandbox(id), "log")); string(log) != "told\nclean\n" {
		h.t.Errorf("log of the server: %q", log)
	}
}

// long is a grace period that never expires during a test.
const long = int64(time.Hour)

func TestGracePeriodOfAllProcesses(t *testing.T) {
	for name, tree := range map[string]bool{"signal to the process tree": true, "signal to the first process": false} {
		t.Run(name, func(t *testing.T) {
			h := newTestHost(t)
			l := h.run(h.shell("c1", inForeground))
			h.awaitServer("c1")
			if err := h.Kill(l.order.GetContainerId(), syscall.SIGTERM, tree); err != nil {
				t.Fatal(err)
			}
			h.letCleanUp("c1", func() {
				if end := l.end(); syscall.WaitStatus(end.GetWaitStatus()).Signal() != syscall.SIGTERM {
					t.Errorf("end %v, want the shell's SIGTERM", end)
				}
			})
		})
	}
}

func TestGracePeriodOfBackgroundProcesses(t *testing.T) {
	h := newTestHost(t)
	order := h.shell("c1", inBackground)
	order.GraceNanos = long
	l := h.run(order)
	h.letCleanUp("c1", func() {
		if end := l.end(); syscall.WaitStatus(end.GetWaitStatus()).ExitStatus() != 3 {
			t.Errorf("end %v, want exit 3", end)
		}
	})
}

func TestKillAfterGracePeriod(t *testing.T) {
	h := newTestHost(t)
	order := h.shell("c1", "trap '' TERM; sleep 1000 & exit 0")
	order.GraceNanos = int64(time.Millisecond)
	if end := h.run(order).end(); end.GetWaitStatus() != 0 {
		t.Errorf("end %v", end)
	}
}

// SIGKILL and the destruction of the executor end the grace period.
func TestEndGracePeriod(t *testing.T) {
	for name, cut := range map[string]func(h *testHost, l *launched) error{
		"by SIGKILL": func(h *testHost, l *launched) error { return h.Kill(l.order.GetContainerId(), syscall.SIGKILL, false) },
		"by Destroy": func(h *testHost, l *launched) error { h.Destroy(l.order.GetContainerId()); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			h := newTestHost(t)
			l := h.run(h.shell("c1", inForeground))
			h.awaitServer("c1")
			if err := h.Kill(l.order.GetContainerId(), syscall.SIGTERM, true); err != nil {
				t.Fatal(err)
			}
			awaitLines(t, filepath.Join(h.sandbox("c1"), "told"), 1)
			gone(t, l.pid)
			if err := cut(h, l); err != nil {
				t.Fatal(err)
			}
			if l.end(); l.file("log") != "told\n" {
				t.Errorf("log of the server: %q", l.file("log"))
			}
		})
	}
}

// Processes are killed even if the disk is full and the orders for the shim can't be written.
func TestKillWithFullDisk(t *testing.T) {
	h := newTestHost(t)
	l := h.run(h.shell("c1", "mkfifo fifo; trap '' TERM; sleep 1000 & echo ready > fifo; wait"))
	awaitLines(t, filepath.Join(h.sandbox("c1"), "fifo"), 1)
	at := h.directoryOf(l.order.GetContainerId())
	awaitOrders(at, os.Getpid()) // They are written in parallel to the launch.
	if err := h.Kill(l.order.GetContainerId(), syscall.SIGTERM, true); err != nil {
		t.Fatal(err)
	}
	orders, err := os.ReadFile(at.file(shim.OrdersFile))
	err = errors.Join(err, at.write(shim.OrdersFile, append(orders, ' ')), // prevents a change in place
		os.Mkdir(at.file(shim.OrdersFile+".tmp"), 0o700)) // blocks the temporary file
	if err != nil {
		t.Fatal(err)
	}
	if err := h.Kill(l.order.GetContainerId(), syscall.SIGKILL, false); !errors.Is(err, syscall.EISDIR) {
		t.Errorf("error %v", err)
	}
	if end := l.end(); syscall.WaitStatus(end.GetWaitStatus()).Signal() != syscall.SIGKILL {
		t.Errorf("end %v, want SIGKILL", end)
	}
}

func TestGracePeriodAfterExitOfAgent(t *testing.T) {
	h := newTestHost(t)
	h.formerLifeUntil(func() { h.awaitServer("mortal") }, "mortal!="+inForeground)
	state, err := h.directoryOf(parseID("mortal")).state()
	if err != nil {
		t.Fatal(err)
	}
	h.recover() // The next agent starts immediately and doesn't know the container.
	h.letCleanUp("mortal", func() { gone(t, uint32(state.ShimPID)) })
}

func TestRecoveryTimeout(t *testing.T) {
	t.Run("without next agent", func(t *testing.T) {
		t.Setenv(recoveryTimeoutVariable, "1ms")
		h := newTestHost(t)
		pids := h.formerLife("c1=exec sleep 1000")
		h.lock.Close() // Otherwise this process would count as an agent that doesn't write orders.
		gone(t, pids[0])
	})
	t.Run("with next agent", func(t *testing.T) {
		h := newTestHost(t)
		pids := h.formerLife("c1=exec sleep 1000")
		h.recover("c1")
		if orders := awaitOrders(h.directoryOf(parseID("c1")), os.Getpid()); orders.RecoveryTimeout != int64(defaultRecoveryTimeout) {
			t.Errorf("orders %+v", orders)
		}
		if stat, err := process.ReadStat(int(pids[0])); err != nil || !stat.Alive() {
			t.Error("the container terminated")
		}
	})
}

// The executor doesn't know about the kill, so the next agent must continue it.
func TestNextAgentContinuesKill(t *testing.T) {
	h := newTestHost(t)
	pids := h.formerLife("c1=exec sleep 1000")
	at := h.directoryOf(parseID("c1"))
	orders, err := shim.ReadOrders(string(at))
	if err != nil {
		t.Fatal(err)
	}
	orders.Stage = shim.AllSignaled
	record, err := at.order()
	if err != nil {
		t.Fatal(err)
	}
	record.GraceNanos = int64(time.Millisecond)
	if err := errors.Join(shim.WriteOrders(string(at), orders), at.create(record)); err != nil {
		t.Fatal(err)
	}
	h.recover("c1")
	gone(t, pids[0])
}
