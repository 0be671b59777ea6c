package batchjobs

// Umask returns the usual umask, because Windows has none.
func Umask() string { return "022" }
