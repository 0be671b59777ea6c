// Package cgroups limits and measures containers with Linux control groups. It supports cgroup v1 and v2 and uses the
// version that is mounted on the host.
//
// Each constructor returns an isolator for container.Options:
//
//	options := cgroups.Options{Hierarchy: "/sys/fs/cgroup", Root: "mesos"}
//	cpu, err := cgroups.NewCPU(options)
//	...
//	mem, err := cgroups.NewMem(options)
//	...
//	container.New(container.Options{Isolators: []container.Isolator{cpu, mem}, ...})
//
// Every top-level container has a group in each hierarchy, below --cgroups_root:
//
//	v1    /sys/fs/cgroup/memory/mesos/<id>    the same in cpu, pids, …
//	v2    /sys/fs/cgroup/mesos/<id>/leaf      the kernel allows processes only in leaf groups
//
// Containers of the type DOCKER have no group leaf, so that their programs find the limits in their own group.
//
// A nested container shares the group and the limits of its parent. If its LinuxInfo sets share_cgroups to false, it
// has its own group <id>/mesos/<child> instead. A container that shares the group of its parent still has a group
// without limits, <id>/guests/<child>. There the kernel counts the processes that it killed because of low memory,
// which identifies the container that used up the memory of a pod.
//
// The files of each subsystem (cpu.go, memory.go, …) contain what differs between subsystems. The common part is in
// isolator.go.
package cgroups
