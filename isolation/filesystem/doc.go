// Package filesystem contains the isolators that control which files a container sees: filesystem/linux mounts images
// and volumes, docker/runtime applies the configuration of an image, and docker/volume mounts volumes of Docker volume
// plugins.
//
// The containerizer determines the sources of volumes and adds them to the launch (isolation/container/volume.go). The
// container's first process mounts them in its own mount namespace, which the kernel removes with the container. The
// mounts are therefore invisible on the host and need no cleanup after a crash.
package filesystem
