//go:build !amd64 && !arm64

package seccomp

var architectures []architecture // Empty, so that profiles are rejected.
