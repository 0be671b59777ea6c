// Package loadgen simulates many agents in one process, for the benchmarks and for `troupe benchmark`.
//
//	took, err := loadgen.Fleet{Master: "127.0.0.1:5050", Agents: 5000, Complete: true}.Join(ctx)
//
// Each agent is a separate node with its own connection, and uses the real protocol. Tasks run no processes. There are two kinds:
//
//   - A complete agent is the actor of `troupe agent` on a simulated host (host.go), so it sends all that a real agent sends.
//   - A minimal agent (agent.go) only registers, answers pings and reports tasks. It needs a fraction of the CPU time, for
//     benchmarks in which the agents of 100,000 tasks share a machine with the master.
package loadgen
