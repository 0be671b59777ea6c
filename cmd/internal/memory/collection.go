package memory

import "runtime"

// EachCollection calls f after every following garbage collection of this process, until f returns false.
func EachCollection(f func() (again bool)) {
	runtime.SetFinalizer(&sentinel{}, func(*sentinel) {
		if f() {
			EachCollection(f)
		}
	})
}

// sentinel is unreachable from the start. Its finalizer runs after the next collection.
type sentinel struct{ _ *sentinel } // the pointer prevents that it shares a block of memory with other small objects
