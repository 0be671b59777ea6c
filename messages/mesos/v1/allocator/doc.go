// Package allocatorv1 contains the allocator's information about inverse offers. See allocator.proto.
package allocatorv1
