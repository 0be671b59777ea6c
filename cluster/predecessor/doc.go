// Package predecessor imports the state of Mesos programs that Troupe replaces, and prevents them from leading at the
// same time. It doesn't change their data, so they can be started again.
//
// Masters store their registry in a log on disk (registry.go), and also return it over HTTP.
//
// Chronos stores its state in ZooKeeper, at a path such as /chronos/state:
//
//	candidate/_c_UUID-latch-0000000007   a candidate of Apache Curator's leader election; the lowest number leads; contains its host:port
//	state/J_NAME                         a job in JSON, in an envelope of libmesos
//	state/frameworkId                    the ID of the framework, in the same envelope
package predecessor
