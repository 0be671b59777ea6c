package memory

import (
	"runtime"
	"sync"

	"golang.org/x/sys/unix"
)

// GrowInHugePages prepares for a growing heap. Go's runtime first reuses the addresses of collected memory, and the
// kernel allocates memory when they are written: now in pages of 2 MB instead of 4 kB. The kernel ignores this advice
// if it has no huge pages to spare. Only the first call has an effect: later, the runtime would fill the memory with
// zeros, which takes seconds.
func GrowInHugePages() {
	once.Do(func() {
		room := make([]byte, addresses())
		_ = unix.Madvise(room, unix.MADV_HUGEPAGE)
		runtime.GC()
	})
}

var once sync.Once

// addresses returns a quarter of the machine's memory or of the process's limit, in bytes. Addresses use no memory
// before they are written.
func addresses() uint64 {
	var (
		machine unix.Sysinfo_t
		limit   unix.Rlimit
	)
	if unix.Sysinfo(&machine) != nil || unix.Getrlimit(unix.RLIMIT_AS, &limit) != nil {
		return 64 << 20
	}
	return min(machine.Totalram*uint64(machine.Unit), limit.Cur) / 4
}
