// Package named provides actors that are addressed by name, always exist, and keep their state when hosts fail. An actor is a function
// with a protobuf message as its state:
//
//	func cart(c *named.Context, state *Cart, msg actors.Message) {
//		if add, ok := msg.(*Add); ok {
//			state.Items = append(state.Items, add.Item)
//		}
//		c.Reply(state)
//	}
//
//	app := named.App{Name: "shop", Kinds: map[string]named.Kind{"cart": named.Durable(cart)}}
//	reply, err := client.Ask(ctx, named.Address{Kind: "cart", Name: "ann"}, &Add{Item: "tea"})
//
// Package cmd/driver/nameddriver runs an App, and package namedtest checks it in a simulated cluster.
//
// # Guarantees
//
// The requests to a durable actor are linearizable, and each is handled at most once. No clock is involved in this:
//
//   - Names map to a fixed number of shards. A worker, which is an executor, handles only the shards in its lease.
//   - A worker has one transaction with the Store at a time. The store applies it only if it has the lease with that owner and version.
//   - The reply and the messages of a turn leave the worker after a transaction that began after the turn. This also holds for a turn that
//     has only read, since the process may have been paused until another worker took the shard.
//   - A worker repeats a transaction until it knows the result. If the lease is gone by then, the worker drops all its activations.
//   - A Router repeats a request only after a worker has confirmed that the request had no effect.
//
// Each transaction returns all leases. From this table, each worker computes which shards it should take or release. The scheduler only
// keeps workers running, and is the default store.
package named
