// Package former defines the data that the original Marathon stores in ZooKeeper. It is not meant for use outside
// Troupe.
package former
