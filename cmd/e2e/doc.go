// Package e2e tests Troupe from a user's point of view: with the built binary, several processes, real sockets and
// disks, and kill -9. rawScheduler and program are a scheduler and an executor that share only the messages with the
// product, so they test what independent clients receive.
package e2e
