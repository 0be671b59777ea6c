package network

import (
	"bufio"
	"os"
	"slices"
	"strconv"
	"strings"
)

// webPorts are the usual ports of load balancers.
var webPorts = []uint16{80, 443}

// balancerPorts returns the ports whose state in the firewall the agent reports: webPorts, and those that the load balancer has opened for
// apps. The balancer has a user of its own, so these are the ports of the user that listens at a web port. Marathon ignores other ports.
func balancerPorts(socketTables ...string) []uint16 {
	byUser := map[string][]uint16{}
	for _, path := range socketTables {
		readListeners(path, byUser)
	}
	ports := slices.Clone(webPorts)
	for user, own := range byUser {
		if user != "0" && slices.ContainsFunc(own, func(port uint16) bool { return slices.Contains(webPorts, port) }) {
			ports = append(ports, own...)
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}

// readListeners reads a file such as /proc/net/tcp, which lists the listening sockets first.
func readListeners(path string, byUser map[string][]uint16) {
	const address, state, user, listening = 1, 3, 7, "0A"
	file, err := os.Open(path)
	if err != nil {
		return // The kernel has no IPv6.
	}
	defer file.Close()
	lines := bufio.NewScanner(file)
	for lines.Scan(); lines.Scan(); { // The first line has the titles.
		fields := strings.Fields(lines.Text())
		if len(fields) <= user || fields[state] != listening {
			return
		}
		_, text, _ := strings.Cut(fields[address], ":")
		if port, err := strconv.ParseUint(text, 16, 16); err == nil {
			byUser[fields[user]] = append(byUser[fields[user]], uint16(port))
		}
	}
}
