// Package shards contains the messages of named actors: requests, the table of shards, and the transactions of the store.
package shards
