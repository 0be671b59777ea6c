// Package v0 defines the messages of the protocol of libmesos. It is not meant for use outside Troupe.
package v0
