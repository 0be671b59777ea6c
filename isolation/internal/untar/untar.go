// Package untar reads the entries of a tar archive. What an entry becomes depends on the caller: layers, volumes, downloads and
// uploads have different rules for owners, modes and existing files.
package untar

import (
	"archive/tar"
	"fmt"
	"io"
)

// Each calls create for each entry until it fails. The error then names the entry.
func Each(archive io.Reader, create func(header *tar.Header, content io.Reader) error) error {
	for entries := tar.NewReader(archive); ; {
		header, err := entries.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if err := create(header, entries); err != nil {
			return fmt.Errorf("entry %.200q: %w", header.Name, err)
		}
	}
}
