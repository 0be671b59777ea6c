//go:build cgo

package shim

// hasLibc means that the program may use the C library, which registers memory of each thread with the kernel (rseq).
const hasLibc = true
