// Package network contains the network isolators. The isolator network/cni connects containers to networks with plugins
// of the Container Network Interface (cni.go). The isolator network/ports restricts containers on the host network to
// their assigned ports (ports.go). A Guard filters the packets of confined containers and private ports (guard.go).
//
// Every container that joins a network has a directory with its ID, at the same place as in Mesos:
//
//	<runtime_dir>/isolators/network/cni/<id>/
//	    networks.json                    arguments of the plugins, needed to disconnect the container
//	    ns, uts                          its namespaces, mounted so that they exist without a process, as in a pod
//	    hosts, hostname, resolv.conf     its files in /etc
//
// The network is ready before the container's first process starts. Nested containers share the network, unless they
// name networks themselves. The file networks.json is written before the first plugin runs. If an agent crashes, the
// next one can therefore disconnect containers that no longer exist.
package network
