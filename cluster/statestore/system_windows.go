package statestore

import (
	"errors"
	"os"
)

// Backups and registries in ZooKeeper work on Windows. Registry files don't.
var errNoFiles = errors.New("state in a directory needs Linux or macOS")

func tryLock(*os.File) error { return errNoFiles }

func unlock(*os.File) {}

func dropPages(_, _ uintptr) {}

func copyOwner(*os.File, string) error { return errNoFiles }
