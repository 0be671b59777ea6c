// Package routing contains the table of the network "troupe", whose parts the master distributes to the routers of the
// agents, and the rules for its addresses, names and groups.
//
//	var table routing.Table
//	table.Apply(change)
//	db := table.Resolve("/shop", []string{"/shop"}, "db")
//	targets := table.Targets(db.Id, nil)
//
// Entries are shared with messages, so they are replaced, never modified.
package routing
