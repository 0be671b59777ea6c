// Package examples contains example frameworks. Each has less than a hundred lines, except for queue, which is a
// complete service. cmd/examples runs them.
package examples
