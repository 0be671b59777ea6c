// Package agentv1 contains the operator API of the agent, POST /api/v1. See agent.proto. It is not meant for use
// outside Troupe.
package agentv1
