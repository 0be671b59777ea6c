// Package world simulates a small network of hosts on one machine. Each host is a Linux network namespace with its own
// firewall, and a bridge connects all hosts. Packets between hosts can be dropped silently, in one or both directions.
//
// All of this exists in separate namespaces of this process (network, mounts, processes). When the process exits for
// any reason, all processes that it started are killed, and no interface or mount remains. The package requires root,
// and Debian's packages iproute2, nftables and util-linux.
package world
