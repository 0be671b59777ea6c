// Package former defines the data that the original Marathon stores in ZooKeeper.
package former
