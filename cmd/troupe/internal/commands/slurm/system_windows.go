package slurm

import (
	"errors"
	"os"
)

var forwardedSignals map[os.Signal]string

func lock(*os.File, bool) (bool, error) {
	return false, errors.New("steps can't be started from Windows")
}
