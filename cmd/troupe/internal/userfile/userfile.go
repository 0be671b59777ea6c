// Package userfile writes the files that commands keep for their user, such as contexts and credentials.
package userfile

import (
	"os"
	"path/filepath"

	"github.com/troupe-project/troupe/messages/text"
)

// Replace atomically replaces a file that only the user can read. It creates missing directories.
func Replace(path string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return text.ReplaceFile(path, content, 0o600)
}
