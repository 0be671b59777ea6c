// Package placement chooses the agent, the resources and the ports for a task, and the instances that must make room for it. It only
// returns decisions; the caller launches and stops the tasks.
//
//	spread, left := placer.NewSpread(demand, &tally, peers), placement.NewOffers(offers)
//	best, share := placer.Choose(now, spread, left, affinity) // for each missing task
//	best.Take(share)
//	spread.Add(agentID, location)
//	left.Used(best, false)
//
// Its files are:
//
//	fit.go                   whether one offer suits a task
//	spread.go                the best of the suitable offers
//	constraint.go            locations, and the constraints that they meet
//	port.go, disk.go         the choice of ports and disks in an offer
//	victim.go                the instances that a preemption stops
//	reason.go, tally.go      why offers were declined
//	offer.go, reservation.go offers during a turn, and the operations on their reservations
//	placer.go                options, and the known agents
//
// Invariants:
//   - A Placer remembers only recently offered agents, the master's region and its random numbers. None of this is stored.
//   - An Offer, a Spread and a Preemption last for one turn.
//   - Fit returns the first Reason that applies. Clients see the number of offers for each one.
package placement
