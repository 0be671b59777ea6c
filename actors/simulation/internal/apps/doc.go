// Package apps contains simulated clients of Marathon. They send random
// requests for apps, pods and groups, and know the expected result. Its checkers detect violated guarantees:
//
//	wishes.go      requested apps exist with their last definition, completely or not at all; deleted apps don't reappear
//	capacity.go    an update or a move never kills instances that the app's upgradeStrategy requires
//	releases.go    no instance starts before its release has succeeded; an app never has two release tasks
//	client.go      an app with a single instance never has two running at the same time
//	scaling.go     a victim of a preemption has a lower priority; at rest, an app with everyAgent runs once on each agent
//	volumes.go     an instance never returns to a replaced volume, and only a request destroys a named volume
//	callers.go     a user sees no app, and changes none, without the level for its group
//	balancer.go    a running instance leaves the routes before it is killed; at rest, the routes lead to exactly the instances
//	problems.go    an app without a running task is reported within two minutes; at rest, only notices remain
//	outage.go      an app whose running tasks fail their health checks is critical within two minutes, and stays so
//	verdict.go     at rest, exactly the expected instances run, and each deployment has finished or reports a reason
//
// A Client survives the node of its Marathon instance, like users who remember previous responses.
package apps
