// Package replaced keeps files with the data of masters when a restore or a recovery replaces them.
package replaced

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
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
	var folder *os.File
	if err == nil {
		folder, err = os.Open(filepath.Dir(path))
	}
	if err == nil {
		err = errors.Join(folder.Sync(), folder.Close())
	}
	if err != nil {
		return fmt.Errorf("keep the replaced file as %s: %w", kept, err)
	}
	return nil
}
