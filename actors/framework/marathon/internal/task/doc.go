// Package task describes the task for a definition and a place, with its environment, container and checks.
//
//	info := builder.App(task.Launch{Definition: app, ID: id, Host: host, Resources: taken, Ports: ports})
//
// Its files are:
//
//	task.go         the task of an app, and the additions for a member
//	pod.go          the tasks and the executor of a pod
//	environment.go  variables
//	container.go    the image, the container and a custom executor
//	network.go      networks, port mappings and the labels for ports
//	volume.go       mounts
//	check.go        the checks that an executor performs
//	draft.go        a task without a place, to which Marathon applies the master's rules of admission
//
// Invariants:
//   - The result depends only on the Launch and the options of the Builder. Its only state is a cache.
//   - Definitions are never modified. A task shares messages with its definition and with other tasks.
package task
