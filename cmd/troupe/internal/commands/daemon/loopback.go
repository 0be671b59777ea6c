package daemon

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cmd/driver"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/durable"
)

// Whoever reaches a daemon without authentication can run commands as root. A daemon without an address in its flags therefore listens
// only on loopback. If that would cut it off from other hosts, it refuses to start.

const loopbackIP = "127.0.0.1"

// isRemote reports whether a host, which can have a port, isn't a name of the loopback interface.
func isRemote(address string) bool {
	if host, _, err := net.SplitHostPort(address); err == nil {
		address = host
	}
	return address != "" && address != "localhost" && !net.ParseIP(address).IsLoopback()
}

// requireLocalPeers returns an error if one of the addresses in the flags of a daemon on loopback is remote.
func requireLocalPeers(peers ...string) error {
	if at := slices.IndexFunc(peers, isRemote); at >= 0 {
		return missingAddress("ip", "its flags name "+cli.Printable(peers[at]))
	}
	return nil
}

func missingAddress(flag, cause string) error {
	return fmt.Errorf("flag --%s is required, because %s. Set it to this host's address in a trusted network, "+
		"to 0.0.0.0 for all addresses, or to %s for this host only", flag, cause, loopbackIP)
}

// loopbackFile is an empty file in a work directory. It means that no other host has been able to reach the daemon with this state.
const loopbackFile = "only-loopback"

// checkFormerAddress returns an error if the daemon would listen only on loopback, although its state is from a start with another
// address. Its agents or executors couldn't reach it.
func (f *listenFlags) checkFormerAddress(workDir string, hasState bool) error {
	if _, err := os.Stat(filepath.Join(workDir, loopbackFile)); err != nil && hasState && f.defaultsToLoopback() {
		return cli.UsageError{Err: missingAddress("ip", workDir+" has the state of a daemon that may have listened on another address")}
	}
	return nil
}

// recordAddress updates loopbackFile after the start of a daemon. workDir is empty if the daemon has none.
func (f *listenFlags) recordAddress(log zerolog.Logger, workDir string) {
	var err error
	switch marker := filepath.Join(workDir, loopbackFile); {
	case workDir == "":
	case f.defaultsToLoopback():
		err = durable.WriteFile(marker, nil, 0o644)
	case f.ip == "" || isRemote(f.ip):
		err = durable.Remove(marker)
	}
	if err != nil && !os.IsNotExist(err) {
		log.Warn().Err(err).Msg("failed to record whether the daemon listens only on loopback")
	}
}

func (f *listenFlags) defaultsToLoopback() bool {
	return f.ip == "" && f.ipDiscoveryCommand == "" && !hasOriginalName()
}

// defaultToLoopback sets the address of a service that has none. instance is nil without an election in ZooKeeper.
func (f *serviceFlags) defaultToLoopback(instance *driver.Instance) error {
	if f.address != "" || hasOriginalName() {
		return nil
	}
	if f.address = loopbackIP; f.secureAddress != "" { // Other hosts can use HTTPS.
		return nil
	}
	peers := append([]string{f.hostname}, election.Likely(f.options.Leader)...)
	if instance != nil {
		peers = append(peers, instance.Ensemble.Servers...)
	}
	return requireLocalPeers(peers...)
}

// checkListeners returns an error if a name server for a remote cluster would listen only on loopback by default.
func (f *dnsFlags) checkListeners() error {
	if hasOriginalName() {
		return nil
	}
	source, err := f.master.Source(cli.Access{})
	if err != nil || !slices.ContainsFunc(slices.Concat(f.config.Masters, election.Likely(source)), isRemote) {
		return err
	}
	const cause = "its cluster has other hosts"
	switch {
	case f.config.DNSOn && !f.set.Changed("listener"):
		return missingAddress("listener", cause)
	case f.config.HTTPOn && !f.set.Changed("http_listener"):
		return missingAddress("http_listener", cause)
	}
	return nil
}
