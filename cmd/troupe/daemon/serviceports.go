package daemon

import (
	"cmp"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/troupe-project/troupe/messages/routing"
)

// servicePorts lists the ports of the troupe-* services, with the flags for their address and number, and the defaults
// of the flags.
var servicePorts = []struct {
	daemon, addressFlag, portFlag, port, protocol string
}{
	{"master", "ip", "port", "5050", "tcp"},
	{"agent", "ip", "port", "5051", "tcp"},
	{"marathon", "http_address", "http_port", "8080", "tcp"},
	{"marathon", "https_address", "https_port", "", "tcp"},
	{"chronos", "http_address", "http_port", "8080", "tcp"},
	{"chronos", "https_address", "https_port", "", "tcp"},
	{"batch", "http_address", "http_port", "4500", "tcp"},
	{"batch", "https_address", "https_port", "", "tcp"},
	{"lb", "listener", "http_port", "80", "tcp"},
	{"lb", "listener", "https_port", "443", "tcp"},
	{"lb", "stats_listener", "stats_port", "9090", "tcp"},
	{"dns", "listener", "port", "53", "tcp"},
	{"dns", "listener", "port", "53", "udp"},
	{"dns", "http_listener", "http_port", "8123", "tcp"},
}

// enabledPorts returns the ports of the enabled troupe-* services below a root directory, with the name of each service.
// It reads files, because a service may be stopped, or start later than the agent.
func enabledPorts(root string) map[routing.HostPort]string {
	ports := map[routing.HostPort]string{}
	for _, p := range servicePorts {
		service := "troupe-" + p.daemon
		if links, _ := filepath.Glob(filepath.Join(root, "etc/systemd/system/*.wants", service+".service")); len(links) == 0 {
			continue
		}
		setting := func(flag string) string {
			own := filepath.Join(root, configDir, p.daemon)
			return cmp.Or(settingIn(own+".yaml", flag), settingIn(own+".json", flag), settingIn(filepath.Join(root, "usr/share/troupe", p.daemon+".yaml"), flag))
		}
		if number, _ := strconv.ParseUint(cmp.Or(setting(p.portFlag), p.port), 10, 16); number != 0 {
			address, _ := netip.ParseAddr(setting(p.addressFlag))
			ports[routing.HostPort{Number: uint16(number), Protocol: p.protocol, Address: address}] = service
		}
	}
	return ports
}

// settingIn returns the value of a flag in a configuration file; empty if there is none. The file of Mesos-DNS has the
// same names without underscores, in any case.
func settingIn(file, flag string) string {
	content, _ := os.ReadFile(file)
	var values map[string]yaml.Node
	_ = yaml.Unmarshal(content, &values) // The service reports errors.
	plain := strings.NewReplacer("_", "", "-", "").Replace
	for name, value := range values {
		if strings.EqualFold(plain(name), plain(flag)) {
			return value.Value
		}
	}
	return ""
}
