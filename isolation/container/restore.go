package container

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/internal/program"
	"github.com/troupe-project/troupe/isolation/process"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// Cleanup jobs for temporary files can remove the files of long-running containers. The container and its shim continue
// to run, and the shim keeps the file `exit` open. The kernel reports the path of an open file even after its removal.
// A recovering agent uses this path to find such containers, and restores their files.

// restore restores missing runtime directories of running containers, as far as recovery needs them. It returns an
// error if it finds containers of this agent in another runtime directory.
func (c *Containerizer) restore() error {
	root, err := filepath.EvalSymlinks(c.options.RuntimeDir)
	if err != nil {
		return nil // The runtime directory doesn't exist.
	}
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		path, _ := exitOf(pid)
		if path == "" || !isOwnShim(pid, root) {
			continue
		}
		id := idOf(root, path)
		if id == nil {
			if elsewhere := c.otherRuntimeDir(path); elsewhere != "" {
				return fmt.Errorf("%w\nStart it with --runtime_dir=%s, and with --recover=cleanup to destroy them", ErrOtherRuntimeDir, elsewhere)
			}
			continue
		}
		if err := c.restoreContainer(id, pid); err != nil {
			c.options.Log.Error().Err(err).Str("container", Key(id)).Msg("failed to restore the files of a running container")
		}
	}
	return nil
}

// exitOf finds the file to which a shim writes the exit status. The result made is its original path, and open is a
// path that works even if the file was removed. Both are empty if the process isn't a shim with a container, or is not
// accessible.
func exitOf(pid int) (made, open string) {
	home := filepath.Join("/proc", strconv.Itoa(pid))
	if name, err := process.ReadFile(home + "/cmdline"); err != nil || strings.TrimRight(string(name), "\x00") != program.ShimName {
		return "", ""
	}
	descriptors, _ := os.ReadDir(filepath.Join(home, "fd"))
	for _, descriptor := range descriptors {
		open := filepath.Join(home, "fd", descriptor.Name())
		made, _ := os.Readlink(open)
		made = strings.TrimSuffix(made, " (deleted)")
		if filepath.Base(made) == shim.ExitFile {
			return made, open
		}
	}
	return "", ""
}

// idOf returns the ID of the container with the given exit file, or nil if it belongs to another agent.
func idOf(root, exit string) *mesos.ContainerID {
	below, err := filepath.Rel(root, filepath.Dir(exit))
	if err != nil || !filepath.IsLocal(below) {
		return nil
	}
	var id *mesos.ContainerID
	for names := strings.Split(below, "/"); len(names) > 0; names = names[2:] {
		if len(names) == 1 || names[0] != containersFolder {
			return nil
		}
		id = &mesos.ContainerID{Value: &names[1], Parent: id}
	}
	return id
}

// isOwnShim reports whether a shim belongs to this agent: it has the same user and sees the same runtime directory.
// Agents in Docker containers that share the host's PID namespace often use equal paths, and must not destroy each
// other's containers.
func isOwnShim(pid int, root string) bool {
	home := filepath.Join("/proc", strconv.Itoa(pid))
	process, err := os.Stat(home)
	if err != nil || process.Sys().(*syscall.Stat_t).Uid != uint32(os.Geteuid()) {
		return false
	}
	theirs, err := os.Stat(filepath.Join(home, "root", root))
	if err != nil {
		return false
	}
	ours, err := os.Stat(root)
	return err == nil && os.SameFile(theirs, ours)
}

// restoreContainer restores the missing files of a running container and its parents.
func (c *Containerizer) restoreContainer(id *mesos.ContainerID, shimPID int) error {
	at := c.directoryOf(id)
	if at.has(launchFile) && at.has(shim.StateFile) {
		return nil
	}
	// The orders are lost. The parents have no process, because otherwise their shims would have been found.
	for ancestor := id; ancestor != nil; ancestor = ancestor.GetParent() {
		order := &local.LaunchContainer{ContainerId: ancestor, Checkpoint: true}
		if ancestor == id {
			order.Command = &mesos.CommandInfo{}
		}
		if directory := c.directoryOf(ancestor); !directory.has(launchFile) {
			if err := directory.create(order); err != nil {
				return err
			}
		}
	}
	claim, err := shim.TakeClaim(string(at)) // The shim can be writing the state file itself.
	if err != nil {
		return err
	}
	defer claim.Release()
	if at.has(shim.StateFile) {
		return nil
	}
	state, found := stateOf(shimPID, c.bootID)
	if !found {
		return nil // The container is terminating.
	}
	c.options.Log.Warn().Str("container", Key(id)).Msg("restored the removed files of a running container")
	return at.write(shim.StateFile, state.Encode())
}

// stateOf determines the processes of a container. Several children of the shim can lead a session. The oldest one is
// the first process, and the others are its descendants.
func stateOf(shimPID int, bootID string) (shim.State, bool) {
	table := process.ReadTable()
	var children []int
	for pid, stat := range table { // any order: sorted below
		if stat.Parent == shimPID && stat.Session == pid {
			children = append(children, pid)
		}
	}
	if len(children) == 0 {
		return shim.State{}, false
	}
	first := slices.MinFunc(children, func(a, b int) int {
		return cmp.Or(cmp.Compare(table[a].StartTime, table[b].StartTime), cmp.Compare(a, b))
	})
	return shim.State{BootID: bootID, ShimPID: shimPID, ShimStart: table[shimPID].StartTime,
		FirstPID: first, FirstStart: table[first].StartTime}, true
}

// preserveExitFile keeps the exit file open. If the file is removed while the container runs, it is restored at the
// end.
func (ct *container) preserveExitFile(r *running) {
	file, err := os.Open(ct.directory.file(shim.ExitFile))
	if errors.Is(err, os.ErrNotExist) {
		_, open := exitOf(r.ShimPID)
		file, err = os.Open(open)
	}
	if err != nil {
		return // The status will be unknown.
	}
	shimEnded := r.ended
	r.ended = func() {
		shimEnded()
		defer file.Close()
		if ct.directory.has(shim.ExitFile) || ct.containerizer.isClosed() {
			return
		}
		if status, err := io.ReadAll(file); err == nil {
			ct.directory.write(shim.ExitFile, status)
		}
	}
}
