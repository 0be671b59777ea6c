// Package firewall maintains the packet filter of the built-in bridge: published ports, masquerading, and exceptions in
// the firewalls of the host. It restores them when another program removes them.
//
//	err := firewall.Add(firewall.Container{ID: "c1", Interface: "eth0", Address: address, Ports: ports})
//	...
//	err = firewall.Remove("c1", "eth0")
//
// All containers of a host share one nftables table, also those of different agents. Each process restores the entries of
// its own containers, and removes entries whose container no longer has a route. After the last container of the host,
// nothing remains.
//
// A container can also have a filter in its own namespace; see Policy.
package firewall

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"
)

// Container is a container that is connected to the host by the interface Link(ID, Interface), with a route to Address.
type Container struct {
	ID, Interface string
	Address       netip.Addr
	Ports         []Port
	// IsPrepared means that Prepare was called for the interface.
	IsPrepared bool
}

// Port is a port of the host that leads into a container. Protocol is tcp or udp.
type Port struct {
	Host, Container uint16
	Protocol        string
	// Address is that of a routing.HostPort.
	Address netip.Addr
	// Private closes the relay of IPv6 to other hosts while RejectsIncoming. For IPv4, see Policy.
	Private bool
	// Protected closes the relay also without a firewall.
	Protected bool
}

// Subnets contains the candidates for the addresses of containers. The first address of each is the host's.
var Subnets = []netip.Prefix{
	netip.MustParsePrefix("172.30.0.0/16"), netip.MustParsePrefix("10.213.0.0/16"), netip.MustParsePrefix("192.168.213.0/24"),
}

// gatewayOf returns the host's address in the subnet of a container.
func gatewayOf(container netip.Addr) netip.Addr {
	return subnetOf(netip.PrefixFrom(container, 32)).Addr().Next()
}

// prefix begins the names of all interfaces on the host.
const prefix = "troupe"

// IsLink reports whether a name is a result of Link.
func IsLink(name string) bool { return strings.HasPrefix(name, prefix) }

func hash(id, on string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(id+"/"+on))) }

// Link returns the name of the host's interface for the interface on of a container.
func Link(id, on string) string { return (prefix + hash(id, on))[:unix.IFNAMSIZ-1] }

// The state belongs to the process, like its network namespace.
var (
	mutex      sync.Mutex
	containers = map[string]Container{} // by Link
	listeners  = map[relay]net.Listener{}
	log        = zerolog.Nop()
	warning    string // the last one that was logged
	// hasFirewall is the result of RejectsIncoming at the last repair.
	hasFirewall bool
)

// SetLog sets the logger for repairs, and for problems that don't prevent a container from starting.
func SetLog(logger zerolog.Logger) {
	mutex.Lock()
	defer mutex.Unlock()
	log = logger
}

// Add creates the entries of containers, and maintains them until Remove. It can be repeated, also with other ports.
func Add(added ...Container) error {
	if err := cmp.Or(validate(added), watch()); err != nil {
		return err
	}
	defer lock()()
	onlyAdds := len(containers) > 0 // Otherwise, the table may be missing.
	for _, c := range added {
		if _, isKnown := containers[Link(c.ID, c.Interface)]; isKnown {
			onlyAdds = false
		}
		containers[Link(c.ID, c.Interface)] = c
		if c.IsPrepared {
			continue
		}
		if err := prepare(Link(c.ID, c.Interface), gatewayOf(c.Address), warn); err != nil {
			return err
		}
	}
	if onlyAdds && len(added) == 1 && changeElements(Container{}, added[0]) == nil {
		updateRelays()
		redirectFlows(added)
		return nil
	}
	return repair()
}

// Update is like Add, but faster if only the ports of a container have changed.
func Update(c Container) error {
	if validate([]Container{c}) == nil && changePorts(c) {
		return nil
	}
	return Add(c)
}

// changePorts reports whether it has changed the ports of a known container.
func changePorts(c Container) bool {
	defer lock()()
	former := containers[Link(c.ID, c.Interface)]
	if former.Address != c.Address || slices.Equal(former.Ports, c.Ports) || changeElements(former, c) != nil {
		return false
	}
	containers[Link(c.ID, c.Interface)] = c
	updateRelays()
	c.Ports = slices.DeleteFunc(slices.Clone(c.Ports), func(port Port) bool { return slices.Contains(former.Ports, port) })
	redirectFlows([]Container{c})
	return true
}

// Remove removes the entries of a container whose interface was deleted, even if another process added them.
func Remove(id, on string) error {
	defer lock()()
	c, isKnown := containers[Link(id, on)]
	delete(containers, Link(id, on))
	if isKnown && len(containers) > 0 && changeElements(c, Container{}) == nil {
		updateRelays()
		return nil
	}
	return repair()
}

func validate(containers []Container) error {
	for _, c := range containers {
		for _, port := range c.Ports {
			if protocols[port.Protocol] == 0 {
				return fmt.Errorf("port mappings support the protocols tcp and udp, not '%s'", port.Protocol)
			}
		}
	}
	return nil
}

// lock excludes other goroutines, and other agents in this network namespace. Any user can hold the lock of a namespace,
// so the wait for it is limited. The next repair corrects the result of concurrent changes.
func lock() (unlock func()) {
	mutex.Lock()
	namespace, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return mutex.Unlock
	}
	for end := time.Now().Add(time.Second); time.Now().Before(end); time.Sleep(time.Millisecond) {
		if !errors.Is(unix.Flock(int(namespace.Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK) {
			break
		}
	}
	return func() {
		unix.Flock(int(namespace.Fd()), unix.LOCK_UN) // A child process that is just starting has a copy of the file.
		namespace.Close()
		mutex.Unlock()
	}
}

// warn logs a problem unless it is the same as the last one.
func warn(err error, message string) {
	if err != nil && err.Error() != warning {
		warning = err.Error()
		log.Warn().Err(err).Msg(message)
	}
}
