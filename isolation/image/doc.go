// Package image provides the root file systems of containers from Docker and OCI images. It doesn't need Docker.
//
//	store, err := image.Open(image.Options{Dir: "/var/lib/mesos/store/docker"})
//	...
//	root, err := store.MakeRoot(ctx, containerID, image.MainRoot, info, nil)
//
// A Store pulls missing images and keeps them in one directory, --docker_store_dir:
//
//	images/<hash>       layers and configuration of an image name at the time of the pull (record.go)
//	access/<hash>       for whom the registry has provided an image (access.go)
//	layers/<digest>     unpacked layers in the format of overlayfs, shared by images and containers (layer.go, unpack.go)
//	mountpoints/        the lowest layer of all containers (mountpoints.go)
//	roots/<hash>/…      links to the layers of a container, and its changes (root.go)
//	removed/            roots of terminated containers, until they are deleted
//	staging/            layers that are being unpacked; incomplete layers are removed at startup
//
// Layers are named by the digest of their content. They are verified, then renamed into place, and never change.
// A Collector (collector.go) decides which images are removed. The store (garbage.go) finds the layers in use by reading the
// links in roots. There is no separate reference count that could become wrong after a crash.
package image
