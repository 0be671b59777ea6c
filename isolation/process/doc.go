// Package process reads information about processes from /proc: their descendants, start times and resource usage.
//
// The kernel reuses process IDs. Together with the start time and the boot ID, a process ID identifies one process
// permanently. Recovery compares all three before it sends a signal.
//
// The shim (isolation/container/shim) uses this package, and every imported package would increase the memory of each
// running task. Therefore it imports only syscall and similarly small packages.
package process
