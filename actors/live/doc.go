// Package live runs actors in production, with protoactor's actor package.
//
// protoactor provides the process registry, the tree of parents and children, and the order in which a subtree stops or
// restarts. Each actor has a shell, which converts protoactor's calls to Receive and implements the actor's Context.
// The shell and its mailbox add features that protoactor lacks:
//
//   - timers that never fire after they were canceled, and that end with the actor;
//   - notifications (ActorTerminated, NodeDisconnected) that arrive once, and never before an earlier message of the
//     terminated actor;
//   - a supervision policy with its own limit for restarts, which always notifies watchers;
//   - a counter of undeliverable messages (`dead_letters`), including those in the mailbox of a stopped actor;
//   - adapters, messengers and requests for code that is not an actor.
//
// cluster/transport handles communication between nodes. The two packages interact only through the actor system. A
// protoactor PID whose Address is "host:port#incarnation" (in hexadecimal; without # for incarnation zero) belongs to
// another node unless it is this node's own, and its messages are passed to the transport as *actor.MessageEnvelope.
// The transport sends *actor.Watch and *actor.Unwatch for watches, and delivers notifications as messages without a
// sender.
package live
