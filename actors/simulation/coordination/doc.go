// Package coordination simulates a coordination service, such as ZooKeeper, which elects the leading master and stores
// the registry, and the actors that connect nodes to it.
//
//	coordination     the service, in its own node; a Service contains its durable state
//	contender        in a master's node: participates in the election, and spawns each term with its adapters
//	registry-store   spawned by the contender: the registrar's store
//	detector         in the nodes of agents and frameworks: sends them local.MasterDetected
//
// Guarantees, as cluster/election requires them:
//   - Masters lead in the order in which they joined. A master is removed if it is disconnected for the session
//     timeout.
//   - Every leader has a higher epoch than the previous ones. Two masters can temporarily consider themselves leaders,
//     because the previous one can't be notified. After the newer one has read the registry, the older one can't write
//     to it anymore.
//   - Writes are atomic, and applied once even if they are requested repeatedly.
//
// When a master stops leading, or has no connection for too long, its term ends. All its actors stop before it joins
// the election again, and the next term reads the registry again.
package coordination
