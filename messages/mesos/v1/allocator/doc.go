// Package allocatorv1 contains the allocator's information about inverse offers. See allocator.proto. It is not meant
// for use outside Troupe.
package allocatorv1
