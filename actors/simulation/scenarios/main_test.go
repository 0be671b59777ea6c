package scenarios_test

import (
	"runtime/debug"
	"testing"

	"github.com/troupe-project/troupe/actors/simulation/cluster"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(cluster.GarbagePercent)
	m.Run()
}
