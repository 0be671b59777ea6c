package daemon

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/node"
	"github.com/troupe-project/troupe/isolation/host"
)

// listenFlags configure the addresses on which a daemon listens and that it advertises.
type listenFlags struct {
	// known contains the configured part of the advertised address.
	known                  node.Place
	ip, ipDiscoveryCommand string
	port                   uint16
	hostnameLookup         bool
	tls                    transport.TLS
	tlsEnabled             bool
}

// Variables of libprocess that replace missing flags. LIBPROCESS_PORT is not supported, since --port always has a value
// that takes precedence, as in the daemons of Mesos.
const (
	libprocessIP            = "LIBPROCESS_IP"
	libprocessAdvertiseIP   = "LIBPROCESS_ADVERTISE_IP"
	libprocessAdvertisePort = "LIBPROCESS_ADVERTISE_PORT"
)

// matchPeers, if disabled, allows Mesos programs to connect from another address than the advertised one.
const matchPeers = "LIBPROCESS_REQUIRE_PEER_ADDRESS_IP_MATCH"

func defineListenFlags(set *flags.Set, port uint16) *listenFlags {
	defer set.Section("Network")()
	f := &listenFlags{
		ip: os.Getenv(libprocessIP), port: port, known: node.Place{IP: os.Getenv(libprocessAdvertiseIP)}, hostnameLookup: true,
		tlsEnabled: cli.TLSSwitchedOn("ENABLED"),
		tls: transport.TLS{
			Key: cli.TLSVariable("KEY_FILE"), Cert: cli.TLSVariable("CERT_FILE"), CA: cli.TLSAuthorities(),
			Downgrade:         cli.TLSSwitchedOn("SUPPORT_DOWNGRADE"),
			RequireClientCert: cli.TLSSwitchedOn("REQUIRE_CLIENT_CERT") || cli.TLSSwitchedOn("REQUIRE_CERT"),
		},
	}
	set.Optional("advertise_port", "ssl_require_client_cert", "ssl_support_downgrade")
	set.TextVar(&f.ip, "ip", "IP address to listen on and to advertise to other nodes (default: "+loopbackIP+")")
	set.TextVar(&f.ipDiscoveryCommand, "ip_discovery_command", "command that prints the IP address to listen on")
	set.Uint16Var(&f.port, "port", "port to listen on; 0: any")
	set.TextVar(&f.known.IP, "advertise_ip", "IP address that other nodes connect to (default: --ip, or detected)")
	set.Uint16Var(&f.known.Port, "advertise_port", "port that other nodes connect to (default: --port)")
	set.BoolVar(&f.known.BehindNAT, "behind_nat", "route --advertise_ip to this host itself, if it is behind NAT and can't connect to that address")
	set.TextVar(&f.known.Hostname, "hostname", "hostname to advertise (default: looked up)")
	set.BoolVar(&f.hostnameLookup, "hostname_lookup", "look up the hostname; otherwise the IP address is advertised")
	set.Section("TLS")
	set.BoolVar(&f.tlsEnabled, "ssl_enabled", "enable TLS; implied by a key and certificate")
	set.TextVar(&f.tls.Key, "ssl_key_file", "private key (PEM) for TLS")
	set.TextVar(&f.tls.Cert, "ssl_cert_file", "certificate chain (PEM) for TLS")
	set.TextVar(&f.tls.CA, "ssl_ca_file", "CA certificates (PEM) to verify peers with: a file or directory")
	set.BoolVar(&f.tls.Downgrade, "ssl_support_downgrade", "also accept unencrypted connections, while a cluster migrates to TLS")
	set.BoolVar(&f.tls.RequireClientCert, "ssl_require_client_cert", "require client certificates (mutual TLS)")
	return f
}

// place resolves addresses and names. A daemon listens on --ip or on the output of the discovery command, otherwise on
// loopback, or on all addresses under the names of Mesos. It advertises the configured address, otherwise the one on which it listens,
// otherwise the one that ownAddress selects. It keeps its previous hostname (host.KeepName).
func (f *listenFlags) place(others []string, formerName string) (node.Place, error) {
	place, err := f.addresses(others, formerName)
	certificates, wrongFiles := f.certificates()
	place.TLS = certificates
	return place, errors.Join(err, wrongFiles)
}

func (f *listenFlags) addresses(others []string, formerName string) (node.Place, error) {
	ip, err := f.listenIP()
	if err != nil {
		return node.Place{}, err
	}
	if f.defaultsToLoopback() {
		if err := requireLocalPeers(append([]string{f.known.IP}, others...)...); err != nil {
			return node.Place{}, err
		}
		ip = net.ParseIP(loopbackIP)
	} else if ip == nil {
		ip = net.IPv4zero
	}
	known := ip
	var several []string
	if ip.IsUnspecified() && f.known.IP == "" {
		if known, several = ownAddress(others); known == nil {
			known = net.IPv4(127, 0, 0, 1)
		}
	}
	if f.known.IP != "" {
		if known = net.ParseIP(f.known.IP); known == nil {
			return node.Place{}, fmt.Errorf("flag --advertise_ip=%s (default: %s in the environment): expected an IP address", f.known.IP, libprocessAdvertiseIP)
		}
	}
	place := node.Place{
		Bind: net.JoinHostPort(ip.String(), strconv.Itoa(int(f.port))), IP: known.String(), Hostname: f.known.Hostname, Candidates: several,
		BehindNAT: f.known.BehindNAT,
	}
	if place.Port, err = f.knownPort(); err != nil {
		return node.Place{}, err
	}
	if place.Hostname == "" {
		if place.Hostname, err = host.KeepName(known, f.hostnameLookup, formerName); err != nil {
			return node.Place{}, fmt.Errorf("look up the hostname: %w; set --hostname", err)
		}
	}
	return place, nil
}

// knownPort returns 0 if the daemon advertises the port on which it listens.
func (f *listenFlags) knownPort() (uint16, error) {
	text := os.Getenv(libprocessAdvertisePort)
	if f.known.Port != 0 || text == "" {
		return f.known.Port, nil
	}
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return 0, fmt.Errorf("%s=%s in the environment: expected a port, 0 to 65535; or set --advertise_port", libprocessAdvertisePort, text)
	}
	return uint16(port), nil
}

// warnOfLoopback logs a warning if a loopback address was selected automatically, since other machines can't reach it.
func (f *listenFlags) warnOfLoopback(log zerolog.Logger, place node.Place, address string) {
	host, _, _ := net.SplitHostPort(address)
	if f.advertisesDetected() && net.ParseIP(host).IsLoopback() {
		log.Warn().Str("address", address).Strs("candidates", place.Candidates).
			Msg("other machines can't reach this node at its advertised address; set --advertise_ip")
	}
}

// advertisesDetected reports whether the daemon listens on all addresses, and no flag says which one to advertise.
func (f *listenFlags) advertisesDetected() bool {
	listensOnAll := f.ip == "" && f.ipDiscoveryCommand == "" && hasOriginalName() || net.ParseIP(f.ip).IsUnspecified()
	return listensOnAll && f.known.IP == ""
}

// certificates returns nil without TLS. It reads the files once to check them.
func (f *listenFlags) certificates() (*transport.TLS, error) {
	if err := errors.Join(cli.CheckTLSVariables(), cli.CheckKeyPair(f.tls.Key, f.tls.Cert)); err != nil {
		return nil, err
	}
	switch {
	case f.tls.Key != "":
		if err := restrictTLS(&f.tls); err != nil {
			return nil, err
		}
		own, authorities := transport.TLS{Key: f.tls.Key, Cert: f.tls.Cert}, transport.TLS{CA: f.tls.CA}
		_, wrongOwn := own.HTTPClient()
		_, wrongAuthorities := authorities.HTTPClient()
		return &f.tls, errors.Join(inFlag("ssl_cert_file", wrongOwn), inFlag("ssl_ca_file", wrongAuthorities))
	case f.tlsEnabled:
		return nil, fmt.Errorf("flag --ssl_enabled (default: LIBPROCESS_SSL_ENABLED in the environment) requires --ssl_key_file and --ssl_cert_file")
	case f.tls.CA != "" || f.tls.RequireClientCert:
		return nil, fmt.Errorf("flags --ssl_ca_file and --ssl_require_client_cert require --ssl_key_file and --ssl_cert_file")
	}
	return nil, nil
}

// restrictTLS applies the variables of libprocess that have no flag. It rejects those that it can't enforce.
func restrictTLS(files *transport.TLS) error {
	without12, without13 := cli.TLSSwitchedOff("ENABLE_TLS_V1_2"), cli.TLSSwitchedOff("ENABLE_TLS_V1_3")
	switch {
	case without12 && without13:
		return errors.New("LIBPROCESS_SSL_ENABLE_TLS_V1_2 and LIBPROCESS_SSL_ENABLE_TLS_V1_3 in the environment: TLS requires one of these versions")
	case without12:
		files.MinVersion = tls.VersionTLS13
	case without13:
		files.MaxVersion = tls.VersionTLS12
	}
	files.Ciphers, files.Unverified = cli.TLSVariable("CIPHERS"), cli.TrustsAllServers()
	return nil
}

// listenIP returns nil if no address is configured.
func (f *listenFlags) listenIP() (net.IP, error) {
	switch {
	case f.ipDiscoveryCommand != "" && f.ip != os.Getenv(libprocessIP):
		return nil, fmt.Errorf("flags --ip and --ip_discovery_command can't be used together")
	case f.ipDiscoveryCommand != "":
		output, err := exec.Command("/bin/sh", "-c", f.ipDiscoveryCommand).Output()
		if err != nil {
			return nil, fmt.Errorf("flag --ip_discovery_command: %w", err)
		}
		text := strings.TrimSpace(string(output))
		if ip := net.ParseIP(text); ip != nil {
			return ip, nil
		}
		return nil, fmt.Errorf("flag --ip_discovery_command: expected an IP address, got %q", text)
	case f.ip != "":
		if ip := net.ParseIP(f.ip); ip != nil {
			return ip, nil
		}
		return nil, fmt.Errorf("flag --ip=%s (default: %s in the environment): expected an IP address", f.ip, libprocessIP)
	}
	return nil, nil
}
