// Package simulation defines the messages between the parts of a simulated cluster.
package simulation
