// Package transport carries messages between nodes. Each pair of nodes shares one stream of frames, on the same TCP
// port as HTTP. Nodes below version.Floor are refused.
//
// The transport registers with protoactor's process registry, which passes it all messages for PIDs whose Address is
// the "host:port#incarnation" of another node. A message is encoded on the sender's goroutine and appended to the
// peer's queue, whose size in bytes is limited. Sending never blocks.
//
// Connections: The transport dials addresses without an incarnation, which is what operators configure
// ("master@host:5050"), when there is a message to send. It never dials back: an address with an incarnation is
// reachable only over the stream that this incarnation of the node opened. Peers with another protocol are reached
// over their Link. The nodes of a framework form a Mesh, in which each one dials all others.
//
// Guarantees:
//
//   - Messages from one actor to another arrive in order and at most once.
//   - A message for one incarnation of a node is never delivered to the next.
//   - When a stream breaks, each actor that watches an actor on the other side receives one NodeDisconnected. A
//     closed connection is detected at once, a silent one within 15 seconds. Messages that the peer had not
//     acknowledged count as lost.
//   - A peer can send only the messages, and only to the actors, that the rules for its kind allow. Any other
//     message, and any malformed or oversized frame, closes its stream, is logged and counted, and has no other
//     effect. In a mesh, a message that can't be delivered is only dropped.
//
// Counters: transport/connections_refused, /garbage (connections closed after sending data that no handler could
// receive), /streams_opened, /streams_broken, /violations, /overflows, /messages_sent, /messages_received,
// /messages_lost (queued before the stream broke and not acknowledged), /messages_unsendable, /messages_dropped. Gauges:
// transport/connections_allowed, /connections_of_agents (including frameworks with the native protocol),
// /connections_of_frameworks (event streams), /connections_of_others.
package transport
