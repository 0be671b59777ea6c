// Package linux contains the isolators that restrict the privileges of containers: linux/capabilities
// (capabilities.go), linux/nnp, which disables privilege escalation through setuid programs (nnp.go), and
// linux/seccomp, which filters system calls (seccomp.go, filter.go).
package linux
