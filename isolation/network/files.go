package network

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/containernetworking/cni/pkg/types"
	current "github.com/containernetworking/cni/pkg/types/100"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/host"
)

// etcFiles are the files in a container's folder that are mounted in its /etc.
var etcFiles = []string{"hosts", "hostname", "resolv.conf"}

// writeFiles writes etcFiles. Without name servers from plugins or DNS options, the container uses the host's
// resolv.conf.
func (i *cni) writeFiles(folder, hostname string, attachments []attachment, results []*current.Result) error {
	hosts := "127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n"
	for _, result := range results {
		if len(result.IPs) > 0 {
			hosts += fmt.Sprintf("%s %s\n", result.IPs[0].Address.IP, hostname)
			break
		}
	}
	var dns types.DNS
	for n, result := range results {
		from := result.DNS
		configured := i.DNS.ForNetwork(attachments[n].Network)
		if len(from.Nameservers) == 0 || attachments[n].usesOnly(bridgePlugin) && len(configured.Nameservers) > 0 { // The bridge only repeats the host's.
			from = configured
		}
		dns.Nameservers = append(dns.Nameservers, from.Nameservers...)
		dns.Search = append(dns.Search, from.Search...)
		dns.Options = append(dns.Options, from.Options...)
		if from.Domain != "" {
			dns.Domain = from.Domain
		}
	}
	contents := map[string]string{"hosts": hosts, "hostname": hostname + "\n"}
	if len(dns.Nameservers) > 0 {
		contents["resolv.conf"] = resolverConfiguration(dns)
	}
	var errs []error
	for name, content := range contents {
		errs = append(errs, host.WriteFile(filepath.Join(folder, name), []byte(content), 0o644))
	}
	return errors.Join(errs...)
}

func resolverConfiguration(dns types.DNS) string {
	var text strings.Builder
	if dns.Domain != "" {
		fmt.Fprintln(&text, "domain", dns.Domain)
	}
	if len(dns.Search) > 0 {
		fmt.Fprintln(&text, "search", strings.Join(dns.Search, " "))
	}
	if len(dns.Options) > 0 {
		fmt.Fprintln(&text, "options", strings.Join(dns.Options, " "))
	}
	for _, server := range dns.Nameservers {
		fmt.Fprintln(&text, "nameserver", server)
	}
	return text.String()
}

// enter configures a container to start in the namespaces of a folder and to use its files in /etc.
func enter(launch *container.Launch, folder string) {
	spec := launch.Spec
	network, uts := filepath.Join(folder, networkNamespace), filepath.Join(folder, utsNamespace)
	spec.Enter = append(spec.Enter, network, uts)
	attachments, err := readRecord(folder)     // Networks logs the error.
	if err == nil && areBuiltIn(attachments) { // Other plugins can need the namespace to clean up.
		ofParent := filepath.Base(folder) != containerName(launch.Order.GetContainerId())
		spec.HostMounts = append(spec.HostMounts, shim.HostMount{Path: network, OfParent: ofParent}, shim.HostMount{Path: uts, OfParent: ofParent})
	}
	for _, name := range etcFiles {
		source, target := filepath.Join(folder, name), filepath.Join("/etc", name)
		if linked, err := os.Readlink(source); err == nil { // See shared.go. The shim doesn't follow links.
			source = linked
		}
		if _, err := os.Stat(source); err != nil {
			continue
		}
		if _, err := os.Stat(target); err != nil && spec.Root == "" {
			continue // Without an image, the mount point would have to be created on the host.
		}
		spec.Mounts = append(spec.Mounts, shim.Mount{Source: source, Target: target, Flags: syscall.MS_BIND})
	}
	// The agent sets addresses of the host, which are wrong here. libmesos uses LIBPROCESS_IP, and other programs use
	// MESOS_CONTAINER_IP to advertise their address.
	launch.SetVariable("LIBPROCESS_IP", "0.0.0.0")
	if address := firstAddress(attachments); address != "" {
		launch.SetVariable("MESOS_CONTAINER_IP", address)
	}
}

// firstAddress returns the container's address in the first network that assigned one, or "".
func firstAddress(attachments []attachment) string {
	for _, a := range attachments {
		if addresses := a.info().GetIpAddresses(); len(addresses) > 0 {
			return addresses[0].GetIpAddress()
		}
	}
	return ""
}

// DNS is --default_container_dns: the name servers for networks whose plugins specify none. The entry "" applies to
// networks without their own entry.
type DNS map[string]types.DNS

// ForNetwork returns the entry for a network.
func (d DNS) ForNetwork(network string) types.DNS {
	if dns, ok := d[network]; ok {
		return dns
	}
	return d[""]
}

// ParseDNS parses --default_container_dns in the format of Mesos. It uses only the entries for CNI networks.
func ParseDNS(text string) (DNS, error) {
	if text == "" {
		return nil, nil
	}
	var flag struct{ Mesos []dnsEntry }
	if err := json.Unmarshal([]byte(text), &flag); err != nil {
		return nil, err
	}
	dns := DNS{}
	for _, entry := range flag.Mesos {
		if entry.Mode != "CNI" {
			return nil, fmt.Errorf("network_mode '%s' of mesos: only CNI can be configured", entry.Mode)
		}
		if err := dns.add("mesos", entry); err != nil {
			return nil, err
		}
	}
	return dns, nil
}

type dnsEntry struct {
	Mode string    `json:"network_mode"`
	Name string    `json:"network_name"`
	DNS  types.DNS `json:"dns"`
}

// add adds an entry for a containerizer.
func (d DNS) add(containerizer string, entry dnsEntry) error {
	if _, twice := d[entry.Name]; twice && entry.Name == "" {
		return fmt.Errorf("there are several entries of %s without a network_name", containerizer)
	} else if twice {
		return fmt.Errorf("there are several entries of %s for the network '%s'", containerizer, entry.Name)
	}
	d[entry.Name] = entry.DNS
	return nil
}

// DockerDNS contains the entries of --default_container_dns for Docker containers.
type DockerDNS struct {
	// Bridge applies to the network BRIDGE, and User to the networks of the type USER.
	Bridge types.DNS
	User   DNS
}

// ParseDockerDNS parses --default_container_dns. It uses only the entries for Docker.
func ParseDockerDNS(text string) (dns DockerDNS, err error) {
	if text == "" {
		return dns, nil
	}
	var flag struct{ Docker []dnsEntry }
	if err := json.Unmarshal([]byte(text), &flag); err != nil {
		return dns, err
	}
	bridges := 0
	dns.User = DNS{}
	for _, entry := range flag.Docker {
		switch entry.Mode {
		case "BRIDGE":
			dns.Bridge = entry.DNS
			if bridges++; bridges > 1 {
				return dns, errors.New("there are several entries of docker for the network BRIDGE")
			}
		case "USER":
			if err := dns.User.add("docker", entry); err != nil {
				return dns, err
			}
		default:
			return dns, fmt.Errorf("network_mode '%s' of docker: only BRIDGE and USER can be configured", entry.Mode)
		}
	}
	return dns, nil
}
