package cgroups

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/process"
)

// write writes values one after the other to an existing file of a group.
func write(group, file string, values ...string) error {
	opened, err := host.OpenFile(filepath.Join(group, file), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer opened.Close()
	for _, value := range values {
		if _, err := opened.WriteString(value); err != nil {
			return fmt.Errorf("write %q: %w", value, err)
		}
	}
	return nil
}

// content reads a file of a group. It doesn't use package os, which would register each of these many files for
// polling.
func content(group, file string) ([]byte, error) {
	text, err := process.ReadFile(group + "/" + file)
	if err != nil {
		return nil, &os.PathError{Op: "read", Path: filepath.Join(group, file), Err: err}
	}
	return text, nil
}

// read parses a file with a single number. "max" and -1 mean unlimited.
func read(group, file string) (uint64, error) {
	text, err := content(group, file)
	if err != nil {
		return 0, err
	}
	return parse(strings.TrimSpace(string(text)))
}

func parse(text string) (uint64, error) {
	if text == "max" || text == "-1" {
		return unlimited, nil
	}
	return strconv.ParseUint(text, 10, 64)
}

const unlimited = 1<<64 - 1

// table parses a file with a name and a number in each line.
func table(group, file string) (map[string]uint64, error) {
	text, err := content(group, file)
	if err != nil {
		return nil, err
	}
	values := map[string]uint64{}
	for line := range strings.Lines(string(text)) {
		name, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		if value, err := parse(text); err == nil {
			values[name] = value
		}
	}
	return values, nil
}

// exitTimeout limits the wait for killed processes to leave their group. Processes that wait for a disk can take
// longer.
const exitTimeout = 10 * time.Second

// removeGroup kills the processes in a group without child groups, and removes the group.
func removeGroup(group string) error {
	for deadline := time.Now().Add(exitTimeout); ; {
		err := syscall.Rmdir(group)
		if err == nil || errors.Is(err, syscall.ENOENT) {
			return nil
		}
		if !errors.Is(err, syscall.EBUSY) || time.Now().After(deadline) {
			return fmt.Errorf("remove cgroup %s: %w", group, err)
		}
		killAll(group)
		time.Sleep(time.Millisecond) // Killed processes leave the group with a short delay.
	}
}

// killAll kills all processes of a group. Kernels without cgroup.kill can miss new processes, so callers must retry.
func killAll(group string) {
	if write(group, "cgroup.kill", "1") == nil {
		return
	}
	members, err := os.ReadFile(filepath.Join(group, "cgroup.procs"))
	if err != nil {
		return
	}
	for _, member := range strings.Fields(string(members)) {
		if pid, err := strconv.Atoi(member); err == nil && pid > 0 { // Processes outside this PID namespace are listed as 0.
			syscall.Kill(pid, syscall.SIGKILL)
		}
	}
}
