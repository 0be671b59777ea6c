// Package zookeeper manages sessions with Apache ZooKeeper, for leader election, detection of the leader, and the
// registry.
//
// An Ensemble is a parsed zk:// URL. A Session is a single ZooKeeper session. It ends when it expires, according to the
// servers or the local clock, or when the credentials are rejected. Its ephemeral nodes are then deleted, and the user
// of the package must open a new session.
//
// Formats, timeouts and rules are those of Mesos (src/zookeeper/{url,group,authentication}.cpp,
// docs/mesos/zookeeper.md).
package zookeeper
