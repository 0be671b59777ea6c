// Package paths compares file paths by their names, without access to the file system.
package paths

import "path/filepath"

// Below reports whether path is the directory itself or is inside it, and returns the relative path. An absolute and a
// relative path never contain each other.
func Below(directory, path string) (relative string, inside bool) {
	relative, err := filepath.Rel(directory, path)
	return relative, err == nil && filepath.IsLocal(relative)
}
