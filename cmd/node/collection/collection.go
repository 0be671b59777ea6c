// Package collection reports garbage collections, for which Go's runtime has no hook. It is not meant for use outside
// Troupe.
package collection

import "github.com/troupe-project/troupe/cmd/internal/memory"

// Each calls f after every following garbage collection of this process, until f returns false.
func Each(f func() (again bool)) { memory.EachCollection(f) }
