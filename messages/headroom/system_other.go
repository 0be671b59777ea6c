//go:build !linux

package headroom

import (
	"errors"
	"os"
)

func allocate(*os.File, int64, int64) error { return errors.ErrUnsupported }

func diskSize(string) int64 { return 0 }
