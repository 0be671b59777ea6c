package hosts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/remote"
)

// This file checks the UDP port of the tunnels between hosts.

const (
	// flushDatagrams returns when the listener has stored all that it has received so far.
	flushDatagrams = `
timeout 20 bash -c 'until grep -qsx "mark $$" /run/troupe-probe/received; do echo "mark $$" > "/dev/udp/127.0.0.1/$0"; sleep 0.05; done' "$port"
`

	receiveDatagrams = `
systemd-run --quiet --collect --unit=troupe-probe-udp --property=RuntimeMaxSec=120 --property=RuntimeDirectory=troupe-probe \
	systemd-socket-activate --datagram --listen="0.0.0.0:$port" sh -c 'exec cat <&3 > /run/troupe-probe/received'` + flushDatagrams

	// sendDatagrams repeats each datagram, because some can get lost.
	sendDatagrams = `
for round in 1 2 3; do
	for target in $targets; do bash -c 'echo "from $0" > "/dev/udp/$1"' "$sender" "$target" 2> /dev/null || true; done
	sleep 0.1
done`

	printDatagrams = flushDatagrams + "cat /run/troupe-probe/received\n" + endProbe
)

// checkDatagrams returns an error unless the machines receive each other's datagrams. It can't listen at the port of a running tunnel,
// which the cluster monitors itself.
func (a *addition) checkDatagrams(ctx context.Context, all []*machine) error {
	var receivers []*machine
	var targets []string
	addresses, ports := map[*machine]string{}, map[*machine]string{}
	for _, m := range all {
		address, port := a.addresses[m], a.wanted["agent.network_port"]
		if h := a.hostOf(m); h != nil && !a.hasMoved(h) {
			address, port = cmp.Or(address, h.address), m.setting("agent", "network_port")
		}
		port = cmp.Or(port, strconv.Itoa(tunnelPort))
		if number, _ := strconv.Atoi(port); address != "" && number > 0 && !m.usesPort("udp", number) {
			receivers, targets, addresses[m], ports[m] = append(receivers, m), append(targets, address+"/"+port), address, port
		}
	}
	run := func(script string) func(*machine) error {
		return func(m *machine) error {
			_, err := m.Run(ctx, script, remote.Values{"port": ports[m], "sender": m.Destination, "targets": strings.Join(targets, " ")})
			return err
		}
	}
	if err := errors.Join(onEach(receivers, run(receiveDatagrams)), onEach(all, run(sendDatagrams))); err != nil {
		return errors.Join(err, onEach(receivers, run(endProbe)))
	}
	return onEach(receivers, func(to *machine) error {
		output, err := to.Run(ctx, printDatagrams, remote.Values{"port": ports[to]})
		missed := where(all, func(from *machine) bool {
			return from != to && !slices.Contains(strings.Split(output, "\n"), "from "+from.Destination)
		})
		if err != nil || len(missed) == 0 {
			return err
		}
		return fmt.Errorf("%s can't reach the UDP port %s of %s, which connects apps on different hosts; open that port in the firewall", names(missed), ports[to], addresses[to])
	})
}
