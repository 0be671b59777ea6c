// Package lazyinit initializes Compose's loader on first use, in programs that import the package postpone.
package lazyinit

// Postponed runs the initialization that the package postpone has prevented. Call it once, before the first use of
// Compose's loader. In other programs, whose own code may use the same libraries, it does nothing.
var Postponed = func() {}
