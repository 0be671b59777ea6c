// Package storage manages named volumes. A named volume is a reservation of disk space that no instance owns. Tasks that name it
// run on its agent, which mounts it. A restore or a move adds a generation, and package ledger chooses the copy that tasks use.
//
// Volumes is the state. A View answers questions about it, and a Turn changes it:
//
//	turn.Require(app)                    // adds the volumes of a new definition
//	turn.UseOffers(offers)               // adds the operations that create them
//	turn.Receive(s, report, handler)     // the master confirms them
//	agentID, pinned := view.AgentOf(app) // the app's tasks can now run there
//
// The package sees apps and instances as values, and changes neither. border.go lists all that it reads from the scheduler, and all
// that it asks the scheduler to do. The other files are:
//
//	volumes.go, report.go  the state, and the exchange with the master
//	offer.go               the host of a new volume; creating, resizing and destroying
//	mount.go               where and how tasks can use volumes
//	request.go             requests of clients; requested.go has those of other frameworks
//	restore.go             the switch to a restored generation
//	moveplan.go, move.go   the target of a move, and its steps
//	member*.go             the volumes of replicated databases
//	writers.go             refusals of a second writer
//	warning.go             warnings of plans, with recreatedapp.go and datavariables.go
//	status.go              lists, problems and metrics
//
// Invariants:
//   - The deletion of an app destroys no volume.
//   - No volume is placed before the master's first report, which may show that it exists.
//   - A request that can hide or destroy data waits for a report that is newer than the request.
//   - A commit or a move switches all its volumes in one turn, or none.
//   - Only generations are stored. A new leader begins a move again with its first pass.
package storage
