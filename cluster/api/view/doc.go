// Package view contains the state from which masters and agents serve all reads. The actors update it with
// MasterViewChanged and AgentViewChanged, so reads don't send messages to actors.
//
// A view is an actors.Adapter. Its goroutine applies all changes of a turn while holding a lock, so that readers never
// see a partial turn. It also updates sums, such as used and offered resources and the number of tasks by state.
// Readers hold the lock only to copy pointers to immutable records. They encode and send these records while the view
// continues.
//
// Each record is encoded once, and keeps its JSON until it is replaced. Tasks, and agents in their short form, store
// their JSON in pages, which are created again when a record changes. Reading /state of a large cluster therefore
// mostly copies references to shared memory, and the garbage collector has few objects to scan. Outdated pages are
// released at the next read.
//
// Changes of a master can refer to unknown objects, such as a task to its framework. They are kept until the rest arrives.
package view
