package daemon

import (
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/messages/routing"
)

// portFlags are the flags for the address and number of a port. If condition isn't empty, the port is only open if that flag is set.
type portFlags struct{ address, number, protocol, condition string }

var (
	nodePorts      = []portFlags{{"ip", "port", "tcp", ""}}
	schedulerPorts = []portFlags{{"http_address", "http_port", "tcp", ""}, {"https_address", "https_port", "tcp", "ssl_keystore_path"}}
)

// servicePorts lists the ports of the troupe-* services, by daemon.
var servicePorts = map[string][]portFlags{
	"master": nodePorts, "agent": nodePorts, "marathon": schedulerPorts, "chronos": schedulerPorts, "batch": schedulerPorts,
	"lb":  {{"listener", "http_port", "tcp", ""}, {"listener", "https_port", "tcp", ""}, {"stats_listener", "stats_port", "tcp", ""}},
	"dns": {{"listener", "port", "tcp", ""}, {"listener", "port", "udp", ""}, {"http_listener", "http_port", "tcp", ""}},
}

// portsOf returns the ports that a daemon opens with these flags.
func portsOf(daemon string, set *flags.Set) (ports []routing.HostPort) {
	for _, p := range servicePorts[daemon] {
		number, _ := strconv.ParseUint(set.Lookup(p.number).Value.String(), 10, 16)
		if number == 0 || p.condition != "" && !set.Changed(p.condition) {
			continue
		}
		port := routing.HostPort{Number: uint16(number), Protocol: p.protocol}
		if set.Changed(p.address) {
			address, _ := splitListener(set.Lookup(p.address).Value.String())
			port.Address, _ = netip.ParseAddr(address)
		}
		ports = append(ports, port)
	}
	return ports
}

// enabledPorts returns the ports of the enabled troupe-* services below a root directory, with the name of each service.
// It reads files, because a service may be stopped, or start later than the agent. The services report errors in them.
func enabledPorts(root string) map[routing.HostPort]string {
	ports := map[routing.HostPort]string{}
	for daemon := range servicePorts {
		service := "troupe-" + daemon
		if links, _ := filepath.Glob(filepath.Join(root, "etc/systemd/system/*.wants", service+".service")); len(links) == 0 {
			continue
		}
		var set *flags.Set
		if daemon == "dns" {
			set = newDNSFlags(flags.On(pflag.NewFlagSet(daemon, pflag.ContinueOnError))).set
			_, _ = readDNSConfig(set, filepath.Join(root, configDir, "dns.json"))
		} else {
			files, _ := readServiceFiles(root, daemon)
			set, _, _ = files.flags(files.Path)
		}
		for _, port := range portsOf(daemon, set) {
			ports[port] = service
		}
	}
	return ports
}

// checkNewPorts returns an error if a daemon with changed flags would need a port twice, or a new one that another program uses.
func checkNewPorts(daemon string, former, changed *flags.Set) (err error) {
	own, needed := portsOf(daemon, former), portsOf(daemon, changed)
	for i, port := range needed {
		hasNumber := func(other routing.HostPort) bool { return other.Number == port.Number }
		if slices.ContainsFunc(needed[:i], func(other routing.HostPort) bool { return hasNumber(other) && overlap(other.Address, port.Address) }) {
			err = errors.Join(err, fmt.Errorf("two settings use the port %d", port.Number))
		} else if !slices.ContainsFunc(own, hasNumber) {
			address := ""
			if port.Address.IsValid() {
				address = port.Address.String()
			}
			err = errors.Join(err, tryListen(address, port.Number))
		}
	}
	return err
}

// overlap reports whether listeners at two addresses can't have the same port. An invalid address stands for all addresses.
func overlap(a, b netip.Addr) bool {
	isAll := func(address netip.Addr) bool { return !address.IsValid() || address.IsUnspecified() }
	return a == b || isAll(a) || isAll(b)
}

// tryListen returns an error if this host can't listen at an address. Port 0 only checks the address.
func tryListen(address string, port uint16) error {
	listener, err := listenTCP(address, port)
	if err != nil {
		return err
	}
	return listener.Close()
}
