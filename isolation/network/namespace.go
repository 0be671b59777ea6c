package network

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// Files in a container's folder where its namespaces are mounted.
const (
	networkNamespace = "ns" // the same name as in Mesos
	utsNamespace     = "uts"
)

// createNamespaces creates the network and UTS namespaces of a container and mounts them in its folder. The network
// contains only the interface lo.
func createNamespaces(folder, hostname string) error {
	return host.RunInThread(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET | unix.CLONE_NEWUTS); err != nil {
			return fmt.Errorf("create namespaces: %w", err)
		}
		if err := unix.Sethostname([]byte(hostname)); err != nil {
			return fmt.Errorf("set the host name '%s': %w", hostname, err)
		}
		if err := netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 1, Name: "lo"}}); err != nil {
			return fmt.Errorf("start the interface lo: %w", err)
		}
		return errors.Join(mountNamespace("/proc/thread-self/ns/net", filepath.Join(folder, networkNamespace)),
			mountNamespace("/proc/thread-self/ns/uts", filepath.Join(folder, utsNamespace)))
	})
}

// mountNamespace mounts a namespace on a file, so that it exists without processes.
func mountNamespace(namespace, file string) error {
	if err := host.WriteFile(file, nil, 0o600); err != nil {
		return err
	}
	if err := unix.Mount(namespace, file, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("mount a namespace on %s: %w", file, err)
	}
	return nil
}

// isNamespace reports whether a namespace is mounted on a file.
func isNamespace(file string) bool {
	var status unix.Statfs_t
	return unix.Statfs(file, &status) == nil && status.Type == unix.NSFS_MAGIC
}

// Usage implements container.Isolator. It returns the traffic of containers with their own networks.
func (i *cni) Usage(_ context.Context, id *mesos.ContainerID, statistics *mesos.ResourceStatistics) error {
	if !i.Metrics {
		return nil
	}
	folder := i.folder(id)
	attachments, err := readRecord(folder)
	if err != nil || len(attachments) == 0 {
		return err
	}
	var table []byte
	err = host.RunInNetwork(filepath.Join(folder, networkNamespace), func() (err error) {
		table, err = os.ReadFile("/proc/thread-self/net/dev")
		return err
	})
	if os.IsNotExist(err) {
		return nil // The container is terminating.
	}
	CountTraffic(string(table), statistics, func(name string) bool {
		return slices.ContainsFunc(attachments, func(a attachment) bool { return a.Interface == name })
	})
	return err
}

// CountTraffic sets the network statistics to the sums over the interfaces for which counts returns true. table is the
// content of /proc/PID/net/dev.
func CountTraffic(table string, statistics *mesos.ResourceStatistics, counts func(name string) bool) {
	sum := [16]uint64{}
	for line := range strings.Lines(table) {
		name, numbers, found := strings.Cut(line, ":")
		if !found || !counts(strings.TrimSpace(name)) {
			continue
		}
		for n, text := range strings.Fields(numbers) {
			if number, err := strconv.ParseUint(text, 10, 64); err == nil && n < len(sum) {
				sum[n] += number
			}
		}
	}
	// The columns are those of proc(5): 8 for received data, starting with bytes, packets, errs and drop, and 8 for
	// transmitted data.
	for n, field := range []**uint64{
		0: &statistics.NetRxBytes, 1: &statistics.NetRxPackets, 2: &statistics.NetRxErrors, 3: &statistics.NetRxDropped,
		8: &statistics.NetTxBytes, 9: &statistics.NetTxPackets, 10: &statistics.NetTxErrors, 11: &statistics.NetTxDropped,
	} {
		if field != nil {
			*field = &sum[n]
		}
	}
}
