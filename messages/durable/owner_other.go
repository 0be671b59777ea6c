//go:build !unix

package durable

import (
	"io/fs"
	"os"
)

// copyOwner does nothing, because files inherit the permissions of their folder.
func copyOwner(fs.FileInfo, *os.File) error { return nil }
