// Package master contains the actor that manages the cluster: its agents, frameworks, offers and tasks. It creates
// offers from the allocator's allocations, launches tasks on accepted offers, and forwards the tasks' status updates.
//
//	agents         RegisterAgent, ReregisterAgent, PongAgent, ForwardStatusUpdate, …   (messages/wire)
//	frameworks     mesos.v1.scheduler.Call, from actors or through the HTTP gateway    (call.go)
//	allocator      allocations (ResourcesAllocated) and returned resources
//	registrar      durable state for the next master (registry.go)
//	view           all visible state (view.go)
//
// Start reading at Receive in master.go, which dispatches all messages. Files are named after objects. Rules whose
// error messages clients see are in validation_*.go.
//
// # Offers
//
// Most offers are declined within milliseconds, and their resources are offered to the next framework. In a large
// cluster this happens hundreds of thousands of times per second. Therefore offers are processed in batches. A
// framework's offers from one allocation are one message to the framework and one change of the view. They have
// consecutive numbers, so a DECLINE of thousands contains two numbers, and causes one message to the allocator. An
// offer is only an index in its batch (offerbatch.go).
//
// # Durability
//
// State that the next master needs is stored by the registrar before anybody is notified of the change. Meanwhile a
// continuation contains the remaining steps (registry.go). This applies to
//
//	agents      that are admitted, return after being unreachable or with a changed description, become unreachable, or are removed
//	frameworks  that subscribe, change their description, are granted the stop of a task, or are removed
//	operators   that set weights, quotas or maintenance, and deactivate or drain agents
//
// Agents are notified immediately when a framework is updated or removed, and only the response waits. If a write
// fails, the master exits. Offers, tasks and operations are not stored. Agents report their tasks to the next master,
// and resources are offered again.
//
// # Guarantees
//
//   - Resources are in exactly one place: offered, used by a task, executor or operation, or with the allocator. They
//     return to the allocator once, with the first terminal or unreachable state of a task that the agent reports.
//   - A task is kept until its framework has acknowledged the terminal update, and then in a list of limited size.
//   - No message causes a panic or blocks the master. Invalid messages are rejected with an error if the sender can
//     receive one, logged, and counted.
//   - Sent messages are never modified. Tasks and statuses are copied before they change.
//   - The master stops itself if it can't continue, for example if the registry is lost or too many agents are missing
//     after a failover. The code that spawned it must then exit the process, so that another master leads.
package master
