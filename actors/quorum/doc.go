// Package quorum implements the actor with which masters elect a leader and replicate the registry without ZooKeeper.
//
// Each master runs one such actor for the lifetime of its process. The actors replicate a log with go.etcd.io/raft. An
// entry is committed once more than half of the members have it on disk. Then all members apply it, in the same order,
// to the same state.
//
// The quorum guarantees:
//   - Each epoch has one leader, and is higher than all earlier epochs of the cluster.
//   - Changes of an earlier epoch have no effect, so a former leader that doesn't know its successor yet can't cause
//     damage.
//   - An acknowledged change is kept as long as more than half of the members keep their disks.
//   - A read returns all changes that were acknowledged before the read was requested.
//   - Only masters of the same cluster change a log (identity.go). A new cluster begins when all of its masters are
//     connected (birth.go).
//   - A member whose log was lost doesn't vote until it has received the log from a leader, because it may have
//     acknowledged votes and entries that it no longer has (blank.go).
//   - A log with data is never discarded. A member that can't use its log leaves it unchanged (aside.go), and a log that a
//     restore replaces is kept.
//   - Operators can follow each advice without losing data (advice.go).
//
// An old copy of the log also counts as lost, but only once its member has received a message from a leader. Before
// that, the member can't detect that entries are missing. If it helps to elect a leader while another member is
// unavailable, changes that only its former disk and the unavailable member had are lost. That member keeps its log when
// it returns, if it can tell that the leader lacks committed entries.
//
// The Raft library does no I/O, but it would choose random election timeouts itself and measure time in ticks.
// Therefore this actor never calls Tick. Instead, it sends the messages that ticks would cause (election.go), with the
// timers and random numbers of the actor's context, so that recordings can be replayed.
package quorum
