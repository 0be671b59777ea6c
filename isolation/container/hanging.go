package container

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/process"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

// This file finds and reports the servers of network file systems that don't respond.

// networkTypes are the file systems with a server. FUSE is missing, because a query of it could keep the agent from exiting.
var networkTypes = []string{"nfs", "nfs4", "cifs", "smb3"}

// fileServer contains the mounts of one server.
type fileServer struct {
	// names are the mount points and volumes, for messages.
	names []string
	// paths contains the server's mounts on the host, and containers its mounts in containers.
	paths      []string
	containers []volumeMount
}

type volumeMount struct {
	running *running
	target  string
}

// serverQueries contains the servers that haven't answered their last query. At most one query of a server runs at a time.
type serverQueries struct {
	// timeout is the time after which a server counts as hanging. It is also the least time for which a killed container is awaited.
	timeout time.Duration
	// hostProcess is the folder in /proc of a process with the host's mounts. types contains the file systems that have a server.
	// Tests replace both.
	hostProcess string
	types       []string

	mu      sync.Mutex
	pending map[string]*serverQuery // by address
}

func newServerQueries() *serverQueries {
	return &serverQueries{timeout: 15 * time.Second, hostProcess: "/proc/self", types: networkTypes, pending: map[string]*serverQuery{}}
}

type serverQuery struct {
	// since is the beginning of the first query without an answer.
	since time.Time
	// running is false after a query has failed, as it does on a mount with the option `soft`.
	running bool
}

// MountTroubles reports the servers of network file systems that don't respond. Call it regularly.
func (c *Containerizer) MountTroubles(context.Context) (found []*trouble.Trouble) {
	servers := c.hangingServers()
	for _, address := range slices.Sorted(maps.Keys(servers)) {
		found = append(found, &trouble.Trouble{
			Kind: "mount_hangs", Next: text.ShellLine("ping", "-c", "3", address), OnHost: true,
			Text: "tasks hang when they use " + servers[address].String() + ": " + silence(address), Reason: silence(address),
		})
	}
	return found
}

func silence(address string) string { return "the file server " + address + " doesn't respond" }

// String names the first mounts. A server can have one for each home directory.
func (s *fileServer) String() string {
	const limit = 5
	names := slices.Compact(slices.Sorted(slices.Values(s.names)))
	if len(names) > limit {
		return fmt.Sprintf("%s and %d other mounts", strings.Join(names[:limit], ", "), len(names)-limit)
	}
	return strings.Join(names, ", ")
}

// hangingServers starts the next queries, and returns the servers that haven't answered in time.
func (c *Containerizer) hangingServers() map[string]*fileServer {
	servers, q := c.fileServers(), c.queries
	q.mu.Lock()
	defer q.mu.Unlock()
	maps.DeleteFunc(q.pending, func(address string, query *serverQuery) bool { return !query.running && servers[address] == nil })
	hanging := map[string]*fileServer{}
	for address, server := range servers {
		query := q.pending[address]
		if query == nil {
			query = &serverQuery{since: time.Now()}
			q.pending[address] = query
		}
		if !query.running {
			query.running = true
			go func() {
				answered := server.answers()
				q.mu.Lock()
				defer q.mu.Unlock()
				if query.running = false; answered {
					delete(q.pending, address)
				}
			}()
		}
		if time.Since(query.since) >= q.timeout {
			hanging[address] = server
		}
	}
	return hanging
}

// answers blocks until the server has answered for one mount. It also returns true if the agent can reach none of them.
// Unlike stat(2), statfs(2) is never answered from a cache.
func (s *fileServer) answers() bool {
	query := func(path string) (answered, decided bool) {
		err := unix.Statfs(path, &unix.Statfs_t{})
		timedOut := errors.Is(err, unix.EIO) || errors.Is(err, unix.ETIMEDOUT) || errors.Is(err, unix.EHOSTDOWN)
		return err == nil, err == nil || timedOut
	}
	for _, path := range s.paths {
		if answered, decided := query(path); decided {
			return answered
		}
	}
	for _, mount := range s.containers {
		for _, pid := range process.Descendants(mount.running.ShimPID) {
			home := fmt.Sprint("/proc/", pid)
			if len(mountsOf(home, networkTypes)) == 0 {
				continue // It has exited, or is a helper outside the container's mounts.
			}
			if answered, decided := query(filepath.Join(home, "root", mount.target)); decided {
				return answered
			}
		}
	}
	return true
}

// fileServers returns the servers of the host's mounts and of the containers' volumes, by address.
func (c *Containerizer) fileServers() map[string]*fileServer {
	servers := map[string]*fileServer{}
	add := func(device, options, name string) *fileServer {
		address := serverOf(device, options)
		servers[address] = cmp.Or(servers[address], &fileServer{})
		servers[address].names = append(servers[address].names, name)
		return servers[address]
	}
	for _, mount := range mountsOf(c.queries.hostProcess, c.queries.types) {
		server := add(mount.Source, mount.VFSOptions, mount.Mountpoint)
		server.paths = append(server.paths, filepath.Join(c.queries.hostProcess, "root", mount.Mountpoint))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, ct := range c.containers {
		for _, volume := range ct.order.GetContainer().GetVolumes() {
			if f, ok := namedvolume.FileSystemOf(volume); ok && slices.Contains(networkTypes, f.Type) && ct.outcome == nil && ct.running != nil && ct.running.FirstPID != 0 {
				server := add(f.Device, f.Options, "the volume "+f.Name)
				server.containers = append(server.containers, volumeMount{ct.running, volume.GetContainerPath()})
			}
		}
	}
	return servers
}

// mountsOf returns the mounts of some types that a process in /proc has; none if it has exited.
func mountsOf(process string, types []string) []*mountinfo.Info {
	table, err := os.Open(filepath.Join(process, "mountinfo"))
	if err != nil {
		return nil
	}
	defer table.Close()
	mounts, _ := mountinfo.GetMountsFromReader(table, mountinfo.FSTypeFilter(types...))
	return mounts
}

// serverOf returns the name or address of a mount's server.
func serverOf(device, options string) string {
	for option := range strings.SplitSeq(options, ",") {
		if address, found := strings.CutPrefix(option, "addr="); found {
			return address
		}
	}
	server, _, _ := strings.Cut(strings.TrimPrefix(device, "//"), "/")
	return strings.TrimSuffix(server, ":")
}
