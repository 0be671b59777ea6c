// Package executorv1 contains the executor API, POST /api/v1/executor on the agent. See executor.proto.
package executorv1
