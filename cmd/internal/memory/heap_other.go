//go:build !linux

package memory

// GrowInHugePages does nothing, because only Linux accepts this advice.
func GrowInHugePages() {}
