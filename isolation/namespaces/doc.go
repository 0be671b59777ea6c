// Package namespaces contains the isolators that give containers their own PID namespace (pid.go) and IPC namespace
// (ipc.go).
//
// A nested container can share the namespace of its parent, so that the tasks of a task group can work together. It
// shares the PID namespace on request, and the IPC namespace by default.
package namespaces
