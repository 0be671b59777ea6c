//go:build unix

package batchjobs

import (
	"fmt"
	"sync"
	"syscall"
)

// Umask returns the umask of this process in octal. Reading it changes it for a moment, so the first call must precede the start
// of other processes.
var Umask = sync.OnceValue(func() string {
	mask := syscall.Umask(0o077)
	syscall.Umask(mask)
	return fmt.Sprintf("%03o", mask)
})
