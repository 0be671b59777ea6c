// Package cluster runs a complete Troupe cluster in a simulated world, injects faults, and checks whether it recovers.
//
// The actors are those of production: masters with their allocators and registrars, agents with their executors, and
// frameworks that use the SDK. Their environment is simulated: the masters' coordination service
// (actors/simulation/coordination), the agents' hosts (actors/simulation/machine), and the frameworks' goals
// (actors/simulation/workload).
//
//	coordination node   coordination
//	master node         contender; on the leader also registry-store, registrar, allocator, master; keeper
//	agent node          agent(1) and executors; containers, checks, checkpoint; detector; keeper
//	framework node      framework; store; detector
//	operators' node     one actor per call
//
// A run consists of a storm and a calm. During the storm, faults of the selected kinds follow each other, determined by
// the seed. Then all faults end, and the cluster must converge within Options.Calm. Checkers are active during the
// whole run. The first violation or uninjected panic of an actor ends the run and is its result.
//
//	options.go    options of a run, and their validation
//	cluster.go    the nodes
//	master.go, agent.go, framework.go   the contents of each kind of node
//	guest.go      the frameworks of the caller
//	fault.go      the kinds of faults
//	storm.go      time, target and duration of faults
//	faults_*.go   the effects of each fault
//	operators.go  calls of operators
//	alert*.go     incidents, the alerter and its checks
//	operation*.go operations of Marathon, and their checks
//	snapshot*.go  the snapshotter, its repository and its checks
//	run.go        the phases of a run
package cluster
