// Package apparmor contains the AppArmor profile for the processes of images. The kernel chooses the profile of an
// unconfined process by the path of its program, so the host's profile for /usr/sbin/mysqld would also restrict an image that has this
// path. A process that already has a profile keeps it. The shim imports this package, so it has no imports.
package apparmor

const (
	// Profile is the name of the profile.
	Profile = "troupe-image"
	// Policy defines it. It allows everything: capabilities, namespaces and the seccomp filter limit a container.
	Policy = "profile " + Profile + ` flags=(attach_disconnected,mediate_deleted) {
  capability, network, unix, dbus, signal, ptrace, mount, umount, pivot_root, file,
}
`
)
