package volume

import (
	"context"
	"path/filepath"

	"github.com/troupe-project/troupe/isolation/internal/diskusage"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// Sizes returns the disk space of the named volumes in bytes, by persistence ID. It omits those that it can't read.
func (m *Mounts) Sizes(ctx context.Context) (map[string]int64, error) {
	all, err := m.Volumes()
	sizes := map[string]int64{}
	for directory, r := range all {
		if !namedvolume.Reserved(r) {
			continue
		}
		if size, err := diskusage.Of(ctx, []string{filepath.Join(directory, Data)}); err == nil {
			sizes[r.PersistenceID()] = int64(size)
		}
	}
	return sizes, err
}
