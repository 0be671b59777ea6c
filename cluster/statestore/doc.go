// Package statestore stores the registrar's entries: in memory, in a file in the master's work_dir, or in ZooKeeper.
//
// All stores use the same adapter, which responds to FetchEntries and StoreEntries of messages/local/registrar.proto.
// They don't interpret the entries. Frameworks use the same stores for their state. In ZooKeeper they add a Large
// store, which removes the size limit.
package statestore
