package hosts

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file has the checks of `troupe host add` that need only an inspection.

// servicePort is a port at which a service of a new host listens.
type servicePort struct {
	protocol string
	number   int
	// setting is the DAEMON.FLAG that changes the port. It is empty if the port is fixed.
	setting string
}

// clusterPorts are the ports at which hosts reach each other. localPorts serve the host itself, or the clients of apps.
var (
	clusterPorts = []servicePort{{"tcp", 5050, ""}, {"tcp", 5051, ""}, {"tcp", 8443, ""}, {"tcp", 4443, ""}, {"udp", tunnelPort, "agent.network_port"}}
	localPorts   = []servicePort{
		{"tcp", 80, "lb.http_port"}, {"tcp", 443, "lb.https_port"}, {"tcp", 9090, "lb.stats_port"},
		{"tcp", 8080, "marathon.http_port"}, {"tcp", 4400, "chronos.http_port"},
	}
)

const tunnelPort = 5052

// clusterPortsText names clusterPorts for users.
const clusterPortsText = "the TCP ports 5050, 5051, 8443 and 4443, and the UDP port 5052"

// checkSystem returns the reasons why a new machine can't run the services with these settings.
func (m *machine) checkSystem(wanted settings) error {
	var problems []error
	var major, minor int
	if fmt.Sscanf(m.facts["kernel"], "%d.%d", &major, &minor); cmp.Or(cmp.Compare(major, 5), cmp.Compare(minor, 3)) < 0 {
		problems = append(problems, fmt.Errorf("%s has Linux %d.%d; install version 5.3 or later", m.Destination, major, minor))
	}
	for _, port := range slices.Concat(clusterPorts, localPorts) {
		if value, isSet := wanted[port.setting]; isSet {
			port.number, _ = strconv.Atoi(value) // The daemon rejects an invalid value.
		} else if _, value, err := net.SplitHostPort(wanted["lb.stats_listener"]); err == nil && port.setting == "lb.stats_port" {
			port.number, _ = strconv.Atoi(value)
		}
		if !m.usesPort(port.protocol, port.number) {
			continue
		}
		problem := fmt.Sprintf("%s: the %s port %d is in use; stop the program that `ss -lnp 'sport = %[3]d'` shows there",
			m.Destination, strings.ToUpper(port.protocol), port.number)
		if port.setting != "" {
			problem += ", or add --set=" + port.setting + "=PORT"
		}
		problems = append(problems, errors.New(problem))
	}
	return errors.Join(problems...)
}

func (m *machine) usesPort(protocol string, number int) bool {
	return strings.Contains(m.facts[protocol]+"\n", fmt.Sprintf(":%04X\n", number))
}

// clockTolerance is the largest accepted difference between two clocks. It allows for the time that an inspection takes.
const clockTolerance = 10 * time.Second

// checkClocks returns an error if the clocks of machines differ, which invalidates certificates and shifts schedules.
func checkClocks(machines []*machine) error {
	byClock := func(a, b *machine) int { return cmp.Compare(a.clockOffset, b.clockOffset) }
	late, early := slices.MinFunc(machines, byClock), slices.MaxFunc(machines, byClock)
	if difference := early.clockOffset - late.clockOffset; difference > clockTolerance {
		return fmt.Errorf("the clock of %s is %v ahead of that of %s; run `timedatectl set-ntp true` on both", early.Destination, difference.Round(time.Second), late.Destination)
	}
	return nil
}
