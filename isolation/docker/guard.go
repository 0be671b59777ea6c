package docker

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"syscall"

	"github.com/troupe-project/troupe/isolation/network"
)

// guard gives a container that has just started its packet filter. The engine creates the network namespace only with the
// first process, so this can't be done earlier.
func (ct *dockerContainer) guard() error {
	if len(ct.state.Addresses) == 0 { // It uses the host's network or none, or has exited.
		return nil
	}
	return ct.containerizer.options.Guard.Add(ct.ctx, ct.guarded())
}

func (ct *dockerContainer) guarded() network.GuardedContainer {
	started := ct.state
	guarded := network.GuardedContainer{Order: ct.order, InEngine: true, Namespace: started.openNetwork}
	for _, text := range started.Addresses {
		if address, err := netip.ParseAddr(text); err == nil {
			guarded.Addresses = append(guarded.Addresses, address)
		}
	}
	return guarded
}

// openNetwork opens the network namespace of a container. It returns nil if the container has exited.
func (s state) openNetwork() (*os.File, error) {
	namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", s.PID))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	// Another process may have the ID by now. The engine names the cgroup after the container.
	cgroups, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", s.PID))
	if bytes.Contains(cgroups, []byte(s.ID)) {
		return namespace, nil
	}
	namespace.Close()
	if _, exited := os.Stat(namespace.Name()); err != nil || exited != nil {
		return nil, nil
	}
	return nil, fmt.Errorf("process %d doesn't belong to it; the agent must be in the PID namespace of the Docker engine", s.PID)
}
