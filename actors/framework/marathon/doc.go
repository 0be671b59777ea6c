// Package marathon contains the scheduler for Marathon's API, which keeps apps running. An app is a command with a
// number of instances, each of which is a task. Package cluster/api/marathon converts HTTP requests to the messages of
// messages/marathon/call.proto.
//
// # Parts
//
// This package is the actor. It owns the apps and their instances, receives messages, calls the parts, stores changes, and
// sends their effects. No part knows the type Marathon. The documentation of each part is the place to continue.
//
//	part                  job                                                 called in
//	effects               warnings of a plan about apps that it replaces      declare.go
//	operation             a change of several apps, and revisions of projects operations.go
//	stored                the entries of records with definitions             write.go, restore.go
//	internal/rollout      the phase of an update, and the versions of slots   slots.go, balance.go
//	internal/ingress      routes, certificates and load balancers             domain.go
//	internal/storage      named volumes, with their restores and moves        storage.go, volumeeffects.go
//	internal/placement    constraints, spreading, offers, ports and victims   offers.go, preempt.go
//	internal/task         the task for a definition and a place               launch.go
//	internal/definition   defaults, validation and comparison of definitions  change.go
//
// A part imports only parts below it in this list, and the small packages ledger (the current copy of a volume), appdata
// (where an app writes), refusal (error responses) and values (conversions). `task lint` checks this.
//
// # Where to find it
//
//	a field gets its default        internal/definition/defaults.go   addDefaults
//	a field is validated            internal/definition/validation.go Validate
//	  against other apps            change.go                         check
//	an edit meets later changes     internal/definition/edit.go       Merge
//	a change replaces tasks or not  internal/definition/compare.go    SameConfiguration
//	an update fails or completes    internal/rollout/event.go         Handle
//	instances start or stop         internal/rollout/plan.go          Next
//	the next member is chosen       memberset.go                      nextMember
//	a host is suitable for a task   internal/placement/fit.go         Fit
//	a host is chosen for a task     internal/placement/spread.go      Choose
//	a host is chosen for a volume   internal/storage/offer.go         placeVolume
//	a variable is set               internal/task/environment.go      environment
//	  for all tasks of an app       internal/task/environment.go      newCommon
//	a volume is restored            internal/storage/restore.go       commitVolumes
//	a move of a volume begins       internal/storage/moveplan.go      moveVolumes
//	a volume is moved               internal/storage/move.go          advanceMove
//
// The files of the actor have these topics:
//
//	messages and state     marathon.go, app.go, instance.go, restore.go, write.go
//	operations             operations.go, revisions.go, steps.go, rollback.go
//	requests               change.go, group.go, declare.go, access.go, limits.go, confined.go, gift.go
//	deployments            plan.go, deployment.go, rollout.go, canary.go, release.go, abort.go, rollback.go, stall.go, watch.go
//	numbers of instances   balance.go, memberset.go, everyagent.go, autoscale.go, sleep.go, maintenance.go
//	members of databases   member.go, primary.go, memberhealth.go, memberrun.go
//	waiting tasks          demand.go, queue.go, formerqueue.go, role.go, volumewait.go
//	running tasks          health.go, readiness.go, scheduler.go, visitor.go, unreachable.go, move.go, run.go
//	images                 image.go, pull.go
//	volumes without names  reservation.go, resumption.go, orphanedvolume.go
//	reports                status.go, event.go, trouble.go, symptom.go
//	state and reasons      diagnosis.go, waitreason.go, taskreason.go, updatereason.go
//	earlier versions       upgrade.go, migrate.go
//
// # Turns
//
// The scheduler doesn't maintain a list of pending actions. Every turn ends with the same step (Marathon.settle): for
// each changed app, balance compares the existing instances with the target, and launches or kills instances
// accordingly. Deployments check whether their step is finished. The result is therefore the same whether a task
// failed, an app was scaled, or the process restarted.
//
// An app has several versions of its definition. The last one is what clients have requested. A deployment updates
// apps in steps. At the step of an app, that version becomes the current one, which is the target of the app's rollout.
//
// Effects of a change wait until the change is durable (journal). Clients are never notified of an app, and no task is
// launched, that would be unknown after a restart.
package marathon
