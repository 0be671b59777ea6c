// Package trouble describes the problems of a cluster that nodes report to the master. It is not meant for use outside
// Troupe.
package trouble
