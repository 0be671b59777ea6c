// Package agentv1 contains the operator API of the agent, POST /api/v1. See agent.proto.
package agentv1
