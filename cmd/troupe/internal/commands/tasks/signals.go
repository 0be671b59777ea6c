package tasks

// Tasks run on Linux. Package syscall can't interpret their signals, because it describes the system of this client.

// shellStatus converts a wait status like a shell: the exit status, or 128 plus the number of the signal.
func shellStatus(status int32) int {
	if signal := int(status & 0x7f); signal != 0 {
		return 128 + signal
	}
	return int(status >> 8 & 0xff)
}
