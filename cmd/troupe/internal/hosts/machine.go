package hosts

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/remote"
)

// machine is what a destination reports about itself. It may have no package, or any version.
type machine struct {
	*remote.Host
	name, bootID string
	// authority is that of its cluster; empty if it has neither invited nor joined.
	authority string
	// addresses are those of its interfaces, and advertised the one that its daemons are configured with; it can be empty.
	addresses  []string
	advertised string
}

func (m *machine) String() string { return cli.Printable(m.name) }

// is reports whether the machine is a host of a cluster.
func (m *machine) is(h *host) bool {
	return m.authority == h.authority && (h.address == m.advertised || m.advertised == "" && (h.address == m.name || slices.Contains(m.addresses, h.address)))
}

// facts is a script that prints named values, and ends each with a null character.
const facts = `
fact() { name=$1; shift; printf %s= "$name"; "$@" 2> /dev/null || true; printf '\0'; }
`

const inspection = facts + `
fact name uname -n
fact boot cat /proc/sys/kernel/random/boot_id
fact authority cat /etc/troupe/ssl/ca.crt
fact addresses hostname -I
fact advertised sed -n 's/^advertise_ip: *["'\'']\?\([0-9a-f.:]*\).*/\1/p' /etc/troupe/agent.yaml`

// ask runs a script that uses facts.
func ask(ctx context.Context, ssh *remote.Host, script string, values remote.Values) (map[string]string, error) {
	output, err := ssh.Run(ctx, script, values)
	found := map[string]string{}
	for fact := range strings.SplitSeq(output, "\x00") {
		name, value, _ := strings.Cut(fact, "=")
		found[name] = strings.TrimSuffix(value, "\n")
	}
	return found, err
}

// inspect connects to a destination. It waits for the steps of an interrupted command.
func (c *cluster) inspect(ctx context.Context, destination string) (*machine, error) {
	ssh, err := c.dialer.Dial(ctx, destination)
	if err != nil {
		return nil, err
	}
	found, err := ask(ctx, ssh, inspection, nil)
	if err != nil {
		return nil, fmt.Errorf("inspect %w", err)
	}
	return &machine{
		Host: ssh, name: found["name"], bootID: found["boot"], authority: digest(found["authority"]),
		addresses: strings.Fields(found["addresses"]), advertised: found["advertised"],
	}, nil
}
