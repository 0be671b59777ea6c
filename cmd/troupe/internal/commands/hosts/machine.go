package hosts

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	invitations "github.com/troupe-project/troupe/cluster/invitation"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/remote"
)

// machine is a server that the command has logged in to, with the results of its inspection. The server may have any version of Troupe, or
// none.
type machine struct {
	*remote.Host
	name, bootID string
	// authority identifies the machine's cluster. It is empty if the machine has neither invited nor joined.
	authority string
	// certificate is nil unless the machine has a host's certificate and its key.
	certificate *x509.Certificate
	// addresses are the addresses of its interfaces. advertised is the advertise_ip of its agent, and can be empty.
	addresses  []string
	advertised string
	// hasKey is true if the machine has the private key of the cluster's CA, as the hosts of masters do.
	hasKey, runsMaster bool
	// clockOffset is how far the machine's clock is ahead of this computer's.
	clockOffset time.Duration
	// facts contains all results of the inspection.
	facts map[string]string
	// copied is the package that the command has copied to the machine, or nil.
	copied *remote.Package
}

// String prefers the name that the cluster has given the machine, because several servers can have the same host name.
func (m *machine) String() string { return cli.Printable(cmp.Or(m.facts["joined"], m.name)) }

// is reports whether the machine is the host h. Only the key proves a record. A host without a record has no other identity than its address.
func (m *machine) is(h *host) bool {
	switch {
	case m.authority != h.authority:
		return false
	case h.record != nil:
		return m.certificate != nil && invitations.HolderOf(m.certificate) == h.record.Name && invitations.Issued(m.certificate).Unix() > h.record.Revoked
	}
	return h.address == m.advertised || m.advertised == "" && (h.address == m.name || slices.Contains(m.addresses, h.address))
}

// lacks reports whether an address of a host isn't one of the machine. That is unknown behind NAT.
func (m *machine) lacks(address string) bool {
	return net.ParseIP(address).IsGlobalUnicast() && !m.isBehindNAT() && !slices.Contains(m.addresses, address)
}

func (m *machine) isBehindNAT() bool { return m.setting("agent", "behind_nat") == "true" }

// inspection prints named values, and ends each with a null character.
const inspection = `
fact() { name=$1; shift; printf %s= "$name"; "$@" 2> /dev/null || true; printf '\0'; }
` + endProbe + `
fact name uname -n
fact kernel uname -r
fact boot cat /proc/sys/kernel/random/boot_id
fact authority cat /etc/troupe/ssl/ca.crt
if [ -s /etc/troupe/ssl/host.key ]; then fact certificate cat /etc/troupe/ssl/host.crt; fi
fact joined cat /etc/troupe/name
fact key ls /etc/troupe/ssl/ca.key
fact master systemctl is-active troupe-master
fact enabled systemctl is-enabled troupe-master
fact batch systemctl is-enabled troupe-batch
fact addresses hostname -I
fact routes cat /proc/net/route
fact bridges sh -c 'cd /sys/class/net && ls -d */bridge'
fact gateways ip -oneline -4 address show label 'troupe*'
fact tcp awk '$4 == "0A" { print $2 }' /proc/net/tcp /proc/net/tcp6
fact udp awk '{ print $2 }' /proc/net/udp /proc/net/udp6
for file in $files; do fact "$file" base64 "/etc/troupe/$file"; done
fact version ` + remote.InstalledVersion + `
fact time date +%s`

// inspect connects to a destination, and inspects the server. If a step of an interrupted command still runs there, inspect waits for it.
func (c *cluster) inspect(ctx context.Context, destination string) (*machine, error) {
	ssh, err := c.dialer.Dial(ctx, destination)
	if err != nil {
		return nil, err
	}
	m := &machine{Host: ssh}
	return m, m.inspect(ctx)
}

// inspect updates the machine's fields.
func (m *machine) inspect(ctx context.Context) error {
	output, err := m.Run(ctx, inspection, remote.Values{"files": strings.Join(configFiles(), " ")})
	if err != nil {
		return fmt.Errorf("inspect %w", err)
	}
	found := map[string]string{}
	for fact := range strings.SplitSeq(output, "\x00") {
		name, value, _ := strings.Cut(fact, "=")
		found[name] = strings.TrimSuffix(value, "\n")
	}
	seconds, _ := strconv.ParseInt(found["time"], 10, 64) // After an error, the clock is reported as wrong.
	*m = machine{
		Host: m.Host, copied: m.copied, name: found["name"], bootID: found["boot"], addresses: strings.Fields(found["addresses"]),
		hasKey: found["key"] != "", runsMaster: found["master"] == "active", clockOffset: time.Until(time.Unix(seconds, 0)), facts: found,
	}
	m.advertised = m.setting("agent", "advertise_ip")
	if len(m.config("agent").Access) > 0 { // A single master also has an authority, for its secrets.
		m.authority = digest(found["authority"])
	}
	if block, _ := pem.Decode([]byte(found["certificate"])); block != nil {
		m.certificate, _ = x509.ParseCertificate(block.Bytes) // A damaged one proves nothing.
	}
	return nil
}

// isNew reports whether the machine belongs to no cluster, and doesn't run one of its own.
func (m *machine) isNew() bool { return m.authority == "" && !m.runsMaster }

// copyPackage sets m.copied. It refuses a package that is older than the required version, which can be empty, or than the installed one.
func (m *machine) copyPackage(ctx context.Context, path, required string) (err error) {
	if m.copied, err = m.CopyPackage(ctx, path); err != nil {
		return err
	}
	return m.copied.RequireVersion(ctx, required)
}

// onEach calls a function concurrently for each machine, and returns all errors.
func onEach(machines []*machine, do func(*machine) error) error {
	const limit = 8 // A jump host refuses more than ten logins at once.
	errs, turns := make([]error, len(machines)), make(chan struct{}, limit)
	var calls sync.WaitGroup
	for i, m := range machines {
		turns <- struct{}{}
		calls.Go(func() {
			errs[i] = do(m)
			<-turns
		})
	}
	calls.Wait()
	return errors.Join(errs...)
}
