package container

import (
	"crypto/sha256"
	"fmt"
	"os"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/diskusage"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// Users join a container to clean up a full disk, so the runtime directory of such a command is in memory then. The next agent doesn't
// recover the command. Its shim stops it when this agent exits.

const sharedMemory = "/dev/shm"

// commandPattern matches the names of this agent's directories in sharedMemory.
func (c *Containerizer) commandPattern() string {
	return fmt.Sprintf("troupe-command-%.8x-*", sha256.Sum256([]byte(c.options.RuntimeDir)))
}

// commandDirectory returns the runtime directory for a command of Join. If it is in memory, it exists already.
func (c *Containerizer) commandDirectory(id *mesos.ContainerID) (at directory, inMemory bool) {
	if diskusage.IsFull(c.options.RuntimeDir) {
		if path, err := os.MkdirTemp(sharedMemory, c.commandPattern()); err == nil {
			return directory(path), true
		}
	}
	return c.directoryOf(id), false
}

// removeCommandDirectories removes the directories that the previous agent has left in memory.
func (c *Containerizer) removeCommandDirectories() {
	for _, path := range host.Glob(sharedMemory, c.commandPattern()) {
		os.RemoveAll(path) // A reboot removes what remains.
	}
}
