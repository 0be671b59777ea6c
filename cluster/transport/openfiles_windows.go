package transport

// openFiles returns the fixed limit of handles of a process.
func openFiles() uint64 { return 1 << 24 }

func raiseOpenFiles(uint64) {}
