package engine

import (
	"runtime/debug"
	"testing"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(GarbagePercent)
	m.Run()
}
