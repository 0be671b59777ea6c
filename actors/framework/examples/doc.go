// Package examples contains example frameworks. Each has less than a hundred lines, except for queue, which is a
// complete service. cmd/examples runs them. It is not meant for use outside Troupe.
package examples
