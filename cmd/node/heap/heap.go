// Package heap lets a process that will soon need much memory use huge pages. It is not meant for use outside Troupe.
package heap

import "github.com/troupe-project/troupe/cmd/internal/memory"

// GrowInHugePages advises the kernel to use pages of 2 MB for a growing heap. Only the first call has an effect.
func GrowInHugePages() { memory.GrowInHugePages() }
