//go:build !unix

package tasks

import "os"

// hasData assumes that a pipe has data.
func hasData(*os.File) bool { return true }
