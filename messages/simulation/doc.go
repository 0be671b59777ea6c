// Package simulation defines the messages between the parts of a simulated cluster. It is not meant for use outside
// Troupe.
package simulation
