package cgroups

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/internal/lowmemory"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/units"
)

// NewMem returns the isolator cgroups/mem. Containers that exceed their memory limit are destroyed, and the framework
// receives the limit and the maximum usage.
func NewMem(options Options) (container.Isolator, error) {
	if options.LimitSwap && !accountsSwap(options) {
		options.Log.Warn().Msg("the kernel doesn't account swap to cgroups, so --cgroups_limit_swap has no effect")
		options.LimitSwap = false
	}
	return newIsolator("cgroups/mem", options, newMemory(options), "memory")
}

// accountsSwap reports whether groups have a limit for swap. newIsolator reports the errors.
func accountsSwap(options Options) bool {
	h, err := open(options.Hierarchy, options.Root, "memory")
	if err != nil {
		return true
	}
	_, err = os.Stat(filepath.Join(h.directory, groups{unified: h.unified}.name("memory.memsw.limit_in_bytes", "memory.swap.max")))
	return err == nil
}

type memory struct {
	limitSwap bool
	pressures *pressures
	log       zerolog.Logger
}

func newMemory(options Options) memory {
	return memory{limitSwap: options.LimitSwap, pressures: &pressures{groups: map[string]*pressure{}}, log: options.Log}
}

const (
	megabyte = 1 << 20
	// minMemory is the lower bound of limits with the rules of Mesos.
	minMemory = container.MinMemory
)

func (m memory) limit(g groups, requests resources.Resources, limits map[string]float64) error {
	request := max(minMemory, uint64(requests.Mem().Float()*megabyte))
	hard := request
	if limit, limited := limits["mem"]; limited {
		switch {
		case math.IsInf(limit, 0):
			hard = unlimited
		case g.dockerRules: // The request includes the executor's memory, so it can exceed the limit.
			hard = max(lowmemory.MinDockerLimit, uint64(limit*megabyte))
			request = min(request, hard)
		default:
			hard = max(request, uint64(limit*megabyte))
		}
	}
	if err := write(g.paths[0], g.name("memory.soft_limit_in_bytes", "memory.low"), strconv.FormatUint(request, 10)); err != nil {
		return err
	}
	// A limit below the current usage would immediately kill the container.
	if used, err := read(g.paths[0], g.name("memory.usage_in_bytes", "memory.current")); err != nil || used > hard {
		return err
	}
	value := strconv.FormatUint(hard, 10)
	if hard == unlimited {
		value = g.name("-1", "max")
	}
	if !m.limitSwap {
		return write(g.paths[0], g.name("memory.limit_in_bytes", "memory.max"), value)
	}
	if g.unified { // v2 has a separate limit for swap.
		if err := write(g.paths[0], "memory.max", value); err != nil {
			return err
		}
		if hard == unlimited { // An earlier limit can have forbidden swap. Without swap accounting, the file is missing.
			return ignoreMissing(write(g.paths[0], "memory.swap.max", "max"))
		}
		return write(g.paths[0], "memory.swap.max", "0")
	}
	// The kernel rejects a sum of memory and swap that is lower than the memory limit, at any time.
	files := []string{"memory.limit_in_bytes", "memory.memsw.limit_in_bytes"}
	if together, err := read(g.paths[0], files[1]); err != nil || hard > together {
		slices.Reverse(files)
	}
	for _, file := range files {
		if err := write(g.paths[0], file, value); err != nil {
			return err
		}
	}
	return nil
}

func (m memory) measure(g groups, statistics *mesos.ResourceStatistics) error {
	total, err := read(g.paths[0], g.name("memory.usage_in_bytes", "memory.current"))
	if err != nil {
		return err
	}
	parts, err := table(g.paths[0], "memory.stat")
	if err != nil {
		return err
	}
	statistics.MemTotalBytes = proto.Uint64(total)
	if together, err := read(g.paths[0], "memory.memsw.usage_in_bytes"); err == nil {
		statistics.MemTotalMemswBytes = proto.Uint64(together)
	}
	part := func(v1, v2 string) *uint64 { return proto.Uint64(parts[g.name(v1, v2)]) }
	statistics.MemRssBytes, statistics.MemAnonBytes = part("total_rss", "anon"), part("total_rss", "anon")
	statistics.MemCacheBytes, statistics.MemFileBytes = part("total_cache", "file"), part("total_cache", "file")
	statistics.MemMappedFileBytes = part("total_mapped_file", "file_mapped")
	statistics.MemUnevictableBytes = part("total_unevictable", "unevictable")
	if g.unified {
		if swap, err := read(g.paths[0], "memory.swap.current"); err == nil {
			statistics.MemSwapBytes = &swap
		}
	} else {
		statistics.MemSwapBytes = part("total_swap", "")
	}
	m.pressures.measure(g.paths[0], statistics)
	return nil
}

// watch reports the first time that the group runs out of memory, and counts events of memory pressure.
func (m memory) watch(g groups) (<-chan *container.Limitation, func(), error) {
	listen := listenV1
	if g.unified {
		listen = listenV2
	}
	events, err := listen(g.paths[0])
	if err != nil {
		return nil, nil, fmt.Errorf("watch for out-of-memory events: %w", err)
	}
	if err := m.pressures.watch(g.paths[0]); err != nil {
		m.log.Warn().Err(err).Str("container", container.Key(g.id)).Msg("can't count memory pressure events of the container")
	}
	exceeded := make(chan *container.Limitation, 1)
	go func() {
		buffer := make([]byte, 4096)
		for {
			// Removing the group also causes an event. Closing the file causes an error.
			if _, err := events.Read(buffer); err != nil {
				return
			}
			if isOutOfMemory(g, buffer) {
				awaitOOMKill(g)
				if !g.unified && g.id.GetParent() != nil && countOOMKills(g) == 0 {
					continue // In v1, a group also gets the events of its parents.
				}
				exceeded <- limitation(g)
				return
			}
		}
	}()
	return exceeded, func() {
		events.Close()
		m.pressures.end(g.paths[0])
	}, nil
}

// listenV1 opens an event file descriptor, as described in Documentation/admin-guide/cgroup-v1/memory.rst.
func listenV1(group string) (io.ReadCloser, error) {
	fd, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		return nil, err
	}
	events := os.NewFile(uintptr(fd), "out-of-memory events")
	control, err := os.Open(group + "/memory.oom_control")
	if err == nil {
		err = write(group, "cgroup.event_control", fmt.Sprintf("%d %d", fd, control.Fd()))
		control.Close()
	}
	if err != nil {
		events.Close()
		return nil, err
	}
	return events, nil
}

// localEventsFile is a file with the events that the group's own limit caused, without those of child groups. It exists
// since Linux 5.2.
const localEventsFile = "memory.events.local"

// listenV2 opens the group's events. The file itself can be polled, so a container needs none of the few inotify instances.
func listenV2(group string) (io.ReadCloser, error) {
	file, err := os.Open(filepath.Join(group, localEventsFile))
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(file)
	if err != nil {
		file.Close()
		return nil, err
	}
	return &eventsFile{file, string(content)}, nil
}

// eventsFile is a file of cgroup v2 whose changes wake up Go's poller.
type eventsFile struct {
	*os.File
	content string
}

// Read waits until the content has changed, and returns it.
func (f *eventsFile) Read(buffer []byte) (n int, err error) {
	raw, err := f.SyscallConn()
	if err != nil {
		return 0, err
	}
	closed := raw.Read(func(fd uintptr) bool {
		n, err = unix.Pread(int(fd), buffer, 0)
		return err != nil || string(buffer[:n]) != f.content
	})
	if err := cmp.Or(closed, err); err != nil {
		return 0, err
	}
	f.content = string(buffer[:n])
	return n, nil
}

// isOutOfMemory reports whether the group ran out of memory. The argument event is the data that was read from the
// event file.
func isOutOfMemory(g groups, event []byte) bool {
	if g.unified {
		events, err := table(g.paths[0], localEventsFile)
		return err == nil && events["oom"] > 0
	}
	// In v1, the only other event is the removal of the group. A higher value means that there were several events.
	_, err := os.Stat(g.paths[0])
	return err == nil || binary.NativeEndian.Uint64(event) > 1
}

// limitation describes the limit and the usage. The message has the same format as in Mesos.
func limitation(g groups) *container.Limitation {
	limit, _ := read(g.paths[0], g.name("memory.limit_in_bytes", "memory.max"))
	used, err := read(g.paths[0], g.name("memory.max_usage_in_bytes", "memory.peak"))
	if err != nil {
		used = limit // Kernels before 5.19 don't record the peak in v2. The limit was reached.
	}
	var text strings.Builder
	fmt.Fprintf(&text, "Memory limit exceeded: Requested: %s Maximum Used: %s\n\nMEMORY STATISTICS: \n", inMegabytes(limit), inMegabytes(used))
	parts, _ := table(g.paths[0], "memory.stat")
	for _, name := range slices.Sorted(maps.Keys(parts)) {
		fmt.Fprintf(&text, "%s %d\n", name, parts[name])
	}
	return &container.Limitation{
		Message: text.String(), Reason: mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY,
		Resources: []*mesos.Resource{{
			Name: proto.String("mem"), Type: mesos.Value_SCALAR.Enum(),
			Scalar: &mesos.Value_Scalar{Value: proto.Float64(float64(used) / megabyte)},
		}},
	}
}

func inMegabytes(bytes uint64) string {
	if bytes >= 1<<62 {
		return "unlimited"
	}
	return units.FormatMesosSize(bytes)
}
