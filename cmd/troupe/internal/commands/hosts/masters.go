package hosts

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/remote"
)

// This file has the steps with which a machine joins a cluster, and gets or loses a master.

// wantedMasters returns the number of masters for a cluster. It is never two, because two masters lose their quorum when either host
// fails.
func wantedMasters(hosts int) int {
	if hosts >= 3 {
		return 3
	}
	return 1
}

// connectToMaster connects to the host of a running master, which can invite and revoke other hosts. It prefers a host that is already
// connected, and then one whose destination is known.
func (c *cluster) connectToMaster(ctx context.Context, among []*host) (*host, error) {
	masters := where(among, (*host).isFollowing)
	h := cmp.Or(slices.Concat(
		where(masters, func(h *host) bool { return h.machine != nil }), where(masters, func(h *host) bool { return h.destination != "" }), masters)...)
	if h == nil {
		return nil, cli.Refused(fmt.Errorf("none of %s has a running master; `troupe trouble` shows why", names(among)))
	}
	return h, c.connect(ctx, h)
}

// choosePromoted connects to a number of hosts that can get a master.
func (c *cluster) choosePromoted(ctx context.Context, among []*host, count int) ([]*host, error) {
	if count <= 0 {
		return nil, nil
	}
	agents := where(among, func(h *host) bool { return !h.hasMaster() && h.agent.GetActive() })
	agents = slices.Concat(where(agents, func(h *host) bool { return h.destination != "" }), where(agents, func(h *host) bool { return h.destination == "" }))
	if len(agents) < count {
		return nil, cli.Refused(fmt.Errorf("the cluster needs %d more masters, but only %d other hosts have an active agent; `troupe host list` shows their states", count, len(agents)))
	}
	for _, h := range agents[:count] {
		if err := c.connect(ctx, h); err != nil {
			return nil, err
		}
	}
	return agents[:count], nil
}

const (
	// createCluster starts the first host. Its master begins as a quorum of one, so adding masters later causes no pause. The other
	// services start after the invitation has set up TLS.
	createCluster = `
systemctl --quiet enable --now troupe-master
systemctl --quiet enable troupe-marathon troupe-chronos
troupe invite --master --advertise_ip="$address" --private="$private" > /dev/null
systemctl --quiet enable --now troupe-agent troupe-marathon troupe-chronos troupe-lb`

	// dataDir defines a shell function that prints the work directory of a daemon.
	dataDir = `
data_dir() { troupe config show "$1" --defaults="/usr/share/troupe/$1.yaml" 2> /dev/null | sed -n 's/^work_dir=//p' | grep '^/.'; }
`

	// stopMaster stops the master and the schedulers, and renames the master's log. With that log, the master could neither join again nor
	// create another cluster.
	stopMaster = dataDir + `
systemctl --quiet disable --now troupe-marathon troupe-chronos troupe-batch troupe-master
data=$(data_dir master)
[ ! -e "$data/quorum" ] || mv "$data/quorum" "$data/quorum.removed-$(date -u +%Y%m%d-%H%M%S)"
[ ! -e "$data" ] || sync "$data"
`

	joinCluster = `
printf %s "$token" | troupe join "$master" --token=- --again --private="$private" --update 2>&1
`
)

// invitation returns the values for joinCluster. The token is valid until the next revocation.
func invitation(ctx context.Context, inviter *host, asMaster, private bool) (remote.Values, error) {
	output, err := inviter.machine.Run(ctx, `troupe invite --master="$as_master"`, remote.Values{"as_master": fmt.Sprint(asMaster)})
	if err != nil {
		return nil, fmt.Errorf("create an invitation on %w", err)
	}
	var master, token string
	if _, err := fmt.Sscanf(output, "sudo troupe join %s --token=%s", &master, &token); err != nil {
		return nil, fmt.Errorf("%s: unexpected output of `troupe invite`: %w", inviter.destination, err)
	}
	return remote.Values{"master": master, "token": token, "private": fmt.Sprint(private)}, nil
}

// join makes an installed machine a host of the inviter's cluster, or changes its role in that cluster. The machine must not run a voting
// master.
func (c *cluster) join(ctx context.Context, inviter *host, m *machine, asMaster, private bool) error {
	defer cli.ShowActivity(func() string { return m.String() + " is joining" })()
	values, err := invitation(ctx, inviter, asMaster, private)
	if err != nil {
		return err
	}
	script := stopMaster + joinCluster
	if m.authority == "" { // On an existing host, the operator may have disabled the balancer.
		script = stopMaster + "systemctl --quiet enable troupe-lb" + joinCluster
	}
	if asMaster && inviter.machine.facts["batch"] == "enabled" {
		script += enableBatch + "\n"
	}
	output, err := m.Change(ctx, script+"! systemctl --quiet is-enabled troupe-lb || systemctl start troupe-lb", values)
	if err != nil {
		return fmt.Errorf("join %w", err)
	}
	c.printOutput(m, output)
	return m.inspect(ctx)
}

// printOutput prints the output of a step, with the machine's name before each line.
func (c *cluster) printOutput(m *machine, output string) {
	for line := range strings.Lines(output) {
		c.report("%s: %s", m, cli.Printable(strings.TrimSpace(line)))
	}
}

// promote starts masters on hosts that have only an agent.
func (c *cluster) promote(ctx context.Context, inviter *host, promoted []*host) error {
	for _, h := range promoted {
		c.report("%s: starting a master", h)
		if err := c.join(ctx, inviter, h.machine, true, false); err != nil {
			return err
		}
	}
	return nil
}

// resign removes the master of a host, and deletes the key of the CA there. The host then joins again, which replaces the masters'
// credential by one for an agent.
const resign = `
[ -z "$member" ] || troupe masters remove --context=` + cli.HostClusterFile + ` "$member" > /dev/null
` + stopMaster + `
rm -f /etc/troupe/ssl/ca.key
` + joinCluster

// demote stops the master of a host, and keeps its agent. The host loses the key of the secrets, so the leader must already be able to
// read them.
func (c *cluster) demote(ctx context.Context, leader, h *host) error {
	c.report("%s: stopping its master, because two masters would fail when either host does", h)
	values, err := invitation(ctx, leader, false, false)
	if err != nil {
		return err
	}
	values["member"] = h.master.GetAddress()
	_, err = h.machine.Change(ctx, resign, values)
	return err
}
