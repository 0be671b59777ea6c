// Package engine implements package cluster. It also exports the hosts and the storm, on which the scenarios act.
//
// The actors are those of production. Their environment is simulated: the masters' coordination service (package coordination), the
// agents' hosts (package machine), and the frameworks' goals (package workload).
//
//	coordination node   coordination
//	master node         contender; on the leader also registry-store, registrar, allocator, master; keeper
//	agent node          agent(1) and executors; containers, checks, checkpoint; detector; keeper
//	framework node      framework; store; detector
//	operators' node     one actor per call
//
// The files are:
//
//	options.go    options of a run, and their validation
//	scenario.go   the interface of scenarios, and their possible combinations
//	cluster.go    the nodes
//	master.go, agent.go, framework.go   the contents of each kind of node
//	guest.go      the frameworks of the caller
//	ledger.go     Marathon as the keeper of their volumes
//	network.go, ports.go   the routers and guards of Options.Network, and their checks
//	setchecks.go  the check of the limits of sets
//	fault.go      the kinds of faults
//	storm.go      time, target and duration of faults
//	faults_*.go   the effects of each fault
//	operators.go  calls of operators
//	run.go        the phases of a run
package engine
