// Package replaced keeps files with the data of masters when a restore or a recovery replaces them.
package replaced

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/troupe-project/troupe/messages/durable"
)

// Keep gives a file a second name, which is on disk when Keep returns: PATH.replaced or, if that exists, PATH.replaced.2
// and so on. It never overwrites a file.
func Keep(path string) error {
	kept := path + ".replaced"
	err := os.Link(path, kept)
	for n := 2; errors.Is(err, os.ErrExist); n++ {
		kept = fmt.Sprintf("%s.replaced.%d", path, n)
		err = os.Link(path, kept)
	}
	if err == nil {
		err = durable.SyncFolder(filepath.Dir(path))
	}
	if err != nil {
		return fmt.Errorf("keep the replaced file as %s: %w", kept, err)
	}
	return nil
}
