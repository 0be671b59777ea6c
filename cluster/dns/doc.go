// Package dns provides DNS names for all tasks, agents and masters of a cluster, as Mesos-DNS does.
//
// Naming is a pure function that creates the records of an object. A Zone updates the records of a cluster with the
// events of its master. A Server responds to queries over UDP and TCP.
package dns
