// Package agent contains the actor that runs tasks on a host. It registers with the master, starts executors for
// assigned tasks, forwards their status updates to the master, and recovers everything after a restart.
//
// States of a task:
//
//	RunTask -> pending (being checkpointed) -> queued (its executor starts) -> launched -> terminated -> completed
//
// Path of a status update:
//
//	executor -> validated -> checkpointed -> acknowledged to the executor -> forwarded to the master, with retries
//	-> acknowledged by the framework -> checkpointed -> next update
//
// Guarantees:
//   - An update that was acknowledged to its executor reaches the framework, even after failures, if the framework
//     uses checkpoints. The updates of a task arrive in order, one at a time.
//   - The agent acts on durable state only after it is on disk. This applies to starting executors, and to
//     acknowledging and forwarding updates. Failed writes of updates are retried, and launches whose write fails are
//     reported as dropped.
//   - Tasks of an executor are delivered in the order in which they were assigned.
//   - After an agent restart, a task continues with its checks, its kill policy, and max_completion_time, which is
//     counted from its first TASK_RUNNING. The tasks of a group continue together or not at all.
//   - The results of operations and the changed resources are written to disk together. A result is reported until it
//     is acknowledged, also after restarts.
//   - A task never leaves a terminal state, and has exactly one terminal update.
//   - No message of an executor or the master causes a panic. Invalid messages are logged, counted and ignored. If the
//     actor panics nevertheless, the process must exit (actors.EndProcess), and the next agent recovers executors and
//     updates.
//
// At its start, the agent reads the checkpoint (recovery.go). Before it stops, it sends local.AgentEnded to its node
// (end.go). Files are named after objects. Receive in agent.go dispatches all messages.
package agent
