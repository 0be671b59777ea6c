// Package volumes contains the rules by which agents, masters and frameworks judge the copies of named volumes.
//
// The disk is the truth. Each copy has a wire.DiskRecord next to its files, so a copy of the disk is also a copy of the
// record. The state of the masters and of Marathon can be older than the disks, and a disk can be older than that state.
//
//	agent     writes the records, refuses tasks, and reports the records after they are on disk (actors/agent/volume.go)
//	master    collects the reports, knows which tasks use a volume, and tells frameworks where it is (actors/master/volume.go)
//	Marathon  stores what is wanted and what it has last seen, and has its decisions recorded (its package ledger)
//
// Invariants:
//
//  1. A task starts only on a copy whose record exists, belongs to this cluster, is committed and not replaced, and has
//     the files that it had. The agent checks this for every framework (Refusal).
//  2. The counter of a record grows when a task starts, and every few seconds while one runs. A framework passes the
//     highest counter that it has seen with each task, so the agent also refuses an older copy. Writes that no agent has
//     counted raise the time of the last use (actors/agent/lastwrite.go).
//  3. Without a request, one copy takes the place of another only if it Supersedes it. Two copies that were both written
//     never supersede each other, so tasks wait for a person.
//  4. Each request that chooses a copy is a decision with a higher number than all known ones. It is recorded on the
//     chosen disk before tasks start there, and afterwards on the disks of the copies that it replaces. Tasks wait
//     while any disk knows a later decision than the current copy (ShowsLaterDecision). The number is at least the time
//     in seconds, so it also exceeds those that a restored Marathon has forgotten, unless the clock was set back.
//  5. A record changes only if it is still the one that the sender of the change has seen.
//  6. Only a request destroys a volume, and the master refuses that while a task uses it. Marathon waits until the
//     record shows all writes, and cancels the deletion if the request didn't know some of them. If another generation
//     was chosen meanwhile, the copy then counts as replaced.
//  7. A record names its last writer. If Marathon doesn't know that configuration, the app doesn't start without the volume, or
//     with other paths in it, until it is changed after the volume was found. If it already runs, this is a critical problem.
//  8. A task of another framework never runs the program of an app on a volume that the app doesn't share while the app's
//     instance runs. The agent refuses the later one (SecondCopy).
//  9. At most one task of any framework has a writable mount of a volume with a single writer. The agent refuses the later task
//     (IsSecondWriter), and a container starts only after all processes of the former writer have ended (isolation/volume).
//  10. The last pass of a move reads a copy whose record names the target, so its agent runs no task on it. Tasks start on the target
//     only after that record shows the switch (ledger/move.go).
//
// Crashes and older backups can interrupt a decision at three points:
//
//   - Only Marathon has stored it. Marathon repeats the change. If its state is lost, nothing has changed: the command
//     hasn't succeeded yet, and no task has started.
//   - The chosen disk has it, too. Its record lists the predecessors with their last use, so it supersedes them unless
//     they were written since. If its agent is missing, Marathon waits for ReturnTimeout after its own start.
//   - The replaced disk has it, too. Its agent stops the tasks on it, and refuses new ones.
//
// The master stores nothing about volumes. After a failover, it locates them once Marathon has published its choices.
//
// Writes after the last report of a counter can't be known. A copy from those last seconds counts as the same disk.
//
// Agents of Apache Mesos keep no records. Such a copy is trusted. Troupe's agent gives a record to each volume that has files and none
// yet. It is UNDECIDED, and allows tasks, until Marathon sets its state.
package volumes
