// Package libprocess implements the protocol of Mesos programs, so that schedulers, executors, agents and masters of
// Mesos can be used with Troupe.
//
// Libprocess processes are actors that communicate over HTTP/1.1. A message is a request POST /process/message with the
// sender's address in the header Libprocess-From. The response only confirms its arrival. To reply, the receiver opens
// its own connection to the sender. Each peer therefore has two connections. When the one that this node opened ends,
// the peer counts as disconnected. Every message that has arrived is handled, even if its sender has closed the connection.
//
// The package handles requests before the port's HTTP server does:
//
//   - In a master, messages of a scheduler are converted to calls of the v1 API, and events to older Mesos messages. With a transport.Link, the
//     scheduler is treated as an actor of another node. The same applies to an agent, whose messages have the same encoding as those of Troupe.
//   - In an agent, an executor is treated like one that uses HTTP, and an adapter replaces its event stream. A master that the agent connects to
//     is treated as an actor of another node, with a Link.
//
// Features that the older protocol doesn't have, such as inverse offers and operation status updates, are not
// available.
//
// This node only connects to peers that have connected to it. A peer may only specify an address of its own host,
// unless the operator disables this check (Config.AnyAddress).
package libprocess
