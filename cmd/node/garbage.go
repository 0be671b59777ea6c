package node

import "github.com/troupe-project/troupe/cmd/internal/memory"

// ReduceGC makes the garbage collector of this process run less often, by allowing half a gigabyte of garbage. If GOGC
// is set, it remains in effect.
func ReduceGC() { memory.ReduceGC() }

// LimitHeap makes the garbage collector run more often and return unused memory, for a process that shares the machine
// with others and holds much data. If GOGC is set, it remains in effect.
func LimitHeap() { memory.LimitHeap() }
