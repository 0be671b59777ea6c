package checkpoint

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/local"
)

// storeDeparture removes the link to the agent's ID. For a retired agent, it renames the link instead. One rename both gives up the ID
// and records the retirement, so a crash can't separate the two.
func (s *Store) storeDeparture(b *batch, op *operation, msg *local.StoreDeparture) {
	latest := s.meta(slavesFolder, latestLink)
	if msg.GetRetired() {
		switch err := os.Rename(latest, retiredPath(s.workDir)); {
		case err == nil || errors.Is(err, os.ErrNotExist): // An earlier attempt may have failed to sync the directory.
			b.markChanged(op, filepath.Dir(latest))
		default:
			op.fail(err)
			return
		}
	}
	b.remove(op, latest)
}

func retiredPath(workDir string) string {
	return filepath.Join(workDir, metaFolder, slavesFolder, retiredLink)
}

// IsRetired reports whether the last agent of a work directory was marked as gone, and is meant to stay stopped.
func IsRetired(workDir string) bool {
	_, err := os.Lstat(retiredPath(workDir))
	return err == nil
}

// Reinstate lets the next agent of a work directory register, even if the last one was retired.
func Reinstate(workDir string) error {
	path := retiredPath(workDir)
	if !IsRetired(workDir) {
		return nil
	}
	return durable.Remove(path)
}
