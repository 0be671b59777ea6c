// Package docker is the Docker containerizer. It runs containers of the type DOCKER through the API of a Docker engine,
// and offers the same methods and guarantees as package container: every launch gets one response, and the end of every
// launched container is reported once.
//
//	containerizer, err := docker.New(docker.Options{Socket: "/var/run/docker.sock", WorkDir: workDir, RuntimeDir: runtimeDir})
//
// The engine stores the containers. This package stores what the engine doesn't know, so that a restarted agent can
// recover its containers even while the engine is unavailable:
//
//	<runtime_dir>/docker/<id>/launch     the LaunchContainer message, without environment variables and secrets
//	<runtime_dir>/docker/<id>/state      the engine's container ID, the first process and the IP addresses
//	<runtime_dir>/docker/<id>/written    time up to which output was copied to the sandbox
//
// The engine can be stopped, slow or hanging at any time. Each container therefore uses its own goroutines for requests
// to the engine, and doesn't delay others.
package docker
