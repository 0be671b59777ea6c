package checkpoint

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/trouble"
)

const (
	// minFreeSpace is the free disk space, in bytes, that an agent needs to launch tasks.
	minFreeSpace = 1 << 20
	// nearlyFull is the used fraction of a disk above which the agent tests whether it can still write.
	nearlyFull = 0.95
	testFile   = "room" + temporaryExtension
)

// measure returns the disk usage. If the disk is nearly full or a write has failed, it also tests whether the disk
// accepts data.
func (s *Store) measure() *local.DiskUsageMeasured {
	s.fillReserve()
	used, err := s.DiskUsage()
	var refusal error
	if used > nearlyFull || s.writeFailed.Load() || s.isDiskFull() {
		refusal = s.explainSpace(s.testWrite())
		s.writeFailed.Store(refusal != nil)
	}
	measured := &local.DiskUsageMeasured{UsedFraction: used, Error: text(err)}
	if refusal != nil {
		folder := s.workDir
		if failed, ok := errors.AsType[*fs.PathError](refusal); ok {
			folder = existingFolder(failed.Path)
		}
		measured.Refusal = trouble.DiskProblem(refusal, folder)
	}
	return measured
}

// Watch notifies the agent if the disk no longer accepts data. Without it, an agent that writes nothing would notice
// this only when the next task fails.
func (s *Store) Watch(messenger actors.Messenger, agent actors.PID) {
	s.fillReserve()
	if !s.writeFailed.Load() && s.isDiskFull() {
		NewAdapter(s).Receive(messenger, agent, &local.MeasureDiskUsage{})
	}
}

func (s *Store) isDiskFull() bool {
	return host.CheckSpace(filepath.Join(s.workDir, slavesFolder), minFreeSpace) != nil || host.CheckSpace(filepath.Join(s.workDir, metaFolder), minFreeSpace) != nil
}

// Refuses reports whether a write has failed, and no test write has succeeded since.
func (s *Store) Refuses() bool { return s.writeFailed.Load() }

// testWrite writes and removes a test file in the directories of checkpoints and sandboxes, which can be on different
// disks. It also tests the folder where the last sandbox could not be created, because the cause can be the permissions
// or attributes of that folder.
func (s *Store) testWrite() error {
	if err := testFolder(s.failedFolder); err != nil {
		return err
	}
	s.failedFolder = ""
	content := make([]byte, minFreeSpace)
	rand.Read(content) // Some file systems don't allocate space for zeros.
	for _, folder := range []string{metaFolder, slavesFolder} {
		if err := writeTestFile(s.sandbox(folder, testFile), content); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// explainSpace names inodes where they are what is missing: the kernel reports the same error as for a full disk.
func (s *Store) explainSpace(err error) error {
	if !errors.Is(err, syscall.ENOSPC) {
		return err
	}
	for _, folder := range []string{metaFolder, slavesFolder} {
		if exact := host.CheckSpace(s.sandbox(folder), 1); errors.Is(exact, trouble.ErrNoInodes) {
			return exact
		}
	}
	return err
}

func testFolder(folder string) error {
	if folder == "" {
		return nil
	}
	created, err := os.MkdirTemp(folder, "room*"+temporaryExtension)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // The folder was removed. The next sandbox creates it again.
	}
	if err != nil {
		return err
	}
	return os.Remove(created)
}

// existingFolder returns the closest parent directory of a path that exists.
func existingFolder(path string) string {
	for folder := filepath.Dir(path); ; folder = filepath.Dir(folder) {
		if _, err := os.Lstat(folder); err == nil || folder == filepath.Dir(folder) {
			return folder
		}
	}
}

func writeTestFile(path string, content []byte) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	defer os.Remove(path)
	defer file.Close()
	if _, err := file.Write(content); err != nil {
		return err
	}
	return file.Sync()
}

// DiskUsage returns the used fraction of the disk with the work directory, from 0 to 1. If sandboxes and checkpoints
// are on different disks, it returns the highest value.
func (s *Store) DiskUsage() (float64, error) {
	fullest := 0.0
	for _, folder := range []string{".", slavesFolder, metaFolder} {
		used, err := usage(filepath.Join(s.workDir, folder))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return 0, fmt.Errorf("measure the disk of '%s': %w", s.workDir, err)
		}
		fullest = max(fullest, used)
	}
	return fullest, nil
}

// usage returns the used fraction of a file system. A file system without free inodes counts as full.
func usage(path string) (float64, error) {
	var stat syscall.Statfs_t
	if err := syscall.Statfs(path, &stat); err != nil {
		return 0, err
	}
	return max(share(stat.Blocks, stat.Bfree), share(stat.Files, stat.Ffree)), nil
}

// share returns the used fraction. Some file systems have no fixed number of inodes and report 0.
func share(all, free uint64) float64 {
	if all == 0 {
		return 0
	}
	return float64(all-free) / float64(all)
}
