// Package executor contains the two built-in executors. They are actors in the agent's node, and run tasks in
// containers.
//
//   - The command executor runs one task in its own container, and exits with it.
//   - The default executor runs task groups (pods). Its container has no process, and each task runs in a nested
//     container. It exits after its last task.
//
// Both are the same actor. They differ in the way in which tasks arrive, and in the name and settings of a task's
// container (container.go). They use the v1 executor API, like executor processes.
//
// A framework receives these states for each task:
//
//	STARTING, RUNNING [, check and health updates] [, KILLING], FINISHED | FAILED | KILLED
//
// Guarantees:
//   - Every task has exactly one terminal update, and none after it.
//   - No task of a group is RUNNING before all are launched. If one fails or is killed, all others are killed, even if
//     this happened while the agent was not running.
//   - An update is kept until the agent acknowledges it, and sent again with each SUBSCRIBE.
//   - A killed task gets SIGTERM, and SIGKILL after its grace period. A later kill can only shorten the grace period.
//
// The executor is in the same node as the agent and never disconnected from it, so checks don't need to pause as in
// Mesos. After an agent restart, the actor is spawned again with the checkpointed data (recovery.go), and takes over
// the running containers. After a panic, it gets the same data from the agent.
package executor
