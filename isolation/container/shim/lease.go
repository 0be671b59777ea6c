package shim

import (
	"sync/atomic"
	"syscall"
)

// awaitWithLease is like await, but kills the container when its lease expires. The status is then that of SIGPWR.
func (s *Spec) awaitWithLease(first int) syscall.WaitStatus {
	if s.Lease == "" {
		return await(first)
	}
	var over atomic.Bool
	go watchLease(s.Lease, s.LeaseSeconds, first, &over)
	status := await(first)
	if expired := over.Swap(true); !expired || !status.Signaled() {
		return status
	}
	if orders, err := ReadOrders(s.Directory); err == nil { // The remaining processes get no grace period.
		orders.Stage, orders.Grace = Killed, 0
		WriteOrders(s.Directory, orders)
	}
	return syscall.WaitStatus(syscall.SIGPWR)
}

// watchLease counts seconds instead of reading the clock, which can be set. Its loop allocates nothing.
func watchLease(file string, limit uint32, first int, over *atomic.Bool) {
	fd, _ := syscall.Open(file, syscall.O_RDONLY|syscall.O_CLOEXEC, 0) // Without the file, the lease expires.
	defer syscall.Close(fd)
	var status syscall.Stat_t
	var renewed, pause syscall.Timespec
	for seconds := uint32(0); seconds < limit && !over.Load(); seconds++ {
		if syscall.Fstat(fd, &status) == nil && status.Mtim != renewed {
			renewed, seconds = status.Mtim, 0
		}
		pause = syscall.Timespec{Sec: 1}
		for syscall.Nanosleep(&pause, &pause) == syscall.EINTR {
		}
	}
	if !over.Swap(true) {
		syscall.Kill(first, syscall.SIGKILL)
	}
}
