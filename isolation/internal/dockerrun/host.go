package dockerrun

import (
	"errors"
	"io/fs"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// This file contains the settings with which a container shares more with its host.

func setNamespace(ofHost *bool, value string, private ...string) error {
	if *ofHost = value == "host"; !*ofHost && !slices.Contains(private, value) {
		return ErrNeedsEngine
	}
	return nil
}

// ShareNamespaces changes the order if the parameters pid or ipc request a namespace of the host. The isolators then apply
// the agent's restrictions.
func (o *Options) ShareNamespaces() {
	info := o.order.Container
	if info.LinuxInfo == nil && (o.hostPID || o.hostIPC) {
		info.LinuxInfo = &mesos.LinuxInfo{}
	}
	if o.hostPID {
		info.LinuxInfo.SharePidNamespace = new(true)
	}
	if o.hostIPC {
		info.LinuxInfo.IpcMode = mesos.LinuxInfo_SHARE_PARENT.Enum()
	}
}

// hostGateway is the address in the parameter add-host that stands for the host.
const hostGateway = "host-gateway"

// gateway returns an address at which the container reaches its host. The interfaces of the built-in networks have one,
// even if the host has no others.
func (o *Options) gateway() (string, error) {
	if o.usesHostNetwork() {
		return "127.0.0.1", nil
	}
	interfaces, err := net.Interfaces()
	for _, one := range interfaces {
		if !strings.HasPrefix(one.Name, "troupe") {
			continue
		}
		addresses, _ := one.Addrs() // The interface of another container can disappear.
		for _, address := range addresses {
			if prefix, _ := netip.ParsePrefix(address.String()); prefix.Addr().Is4() {
				return prefix.Addr().String(), nil
			}
		}
	}
	return "", errors.Join(err, errors.New(hostGateway+" requires the host's network, the bridge or the network troupe"))
}

func (o *Options) isPrivileged() bool { return o.order.GetContainer().GetDocker().GetPrivileged() }

// hostDevices returns the devices of a privileged container. It has its own terminals.
func hostDevices() (devices []Device) {
	filepath.WalkDir("/dev", func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil: // It has been unplugged.
		case slices.Contains([]string{"/dev/pts", "/dev/shm", "/dev/mqueue"}, file):
			return fs.SkipDir
		case entry.Type()&fs.ModeDevice != 0 && file != "/dev/ptmx" && file != "/dev/console":
			devices = append(devices, Device{file, file, "rwm"})
		}
		return nil
	})
	return devices
}

// unprotect makes all of /proc and /sys visible and writable. Volumes at these paths stay as they are.
func (o *Options) unprotect(spec *shim.Spec) {
	spec.Mounts = slices.DeleteFunc(spec.Mounts, func(m shim.Mount) bool {
		return (m.Type == shim.Mask || strings.HasPrefix(m.Target, "/proc/") && m.Source == m.Target) && !o.hasVolumeAt(m.Target)
	})
	for i, m := range spec.Mounts {
		if m.Type == "sysfs" || m.Type == "cgroup" || m.Type == "cgroup2" {
			spec.Mounts[i].Flags &^= syscall.MS_RDONLY
		}
	}
}

func (o *Options) hasVolumeAt(target string) bool {
	return slices.ContainsFunc(o.order.GetContainer().GetVolumes(), func(v *mesos.Volume) bool { return filepath.Clean(v.GetContainerPath()) == target })
}
