// Package masterv1 contains the operator API of the master, POST /api/v1. See master.proto.
package masterv1
