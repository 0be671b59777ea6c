// Package v0 defines the messages of the protocol of libmesos.
package v0
