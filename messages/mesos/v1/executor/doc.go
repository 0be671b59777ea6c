// Package executorv1 contains the executor API, POST /api/v1/executor on the agent. See executor.proto. It is not meant
// for use outside Troupe.
package executorv1
