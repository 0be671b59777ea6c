//go:build !cgo

package shim

const hasLibc = false
