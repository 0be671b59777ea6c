package live

import (
	"testing"

	cmap "github.com/orcaman/concurrent-map"
)

// The maps of a program's other actor systems find no entry after the number of their shards has changed.
func TestOtherActorSystemsAreLeftAlone(t *testing.T) {
	const defaultOfLibrary = 32
	defer NewNode(Config{Address: "127.0.0.1:0"}).Stop(t.Context())
	if cmap.SHARD_COUNT != defaultOfLibrary {
		t.Errorf("cmap.SHARD_COUNT is %d", cmap.SHARD_COUNT)
	}
}
