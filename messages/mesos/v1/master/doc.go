// Package masterv1 contains the operator API of the master, POST /api/v1. See master.proto. It is not meant for use
// outside Troupe.
package masterv1
