// Package readiness contains the values of wire.SchedulerReadiness that the master and Marathon both interpret.
package readiness

// Unresponsive is the reason that the master sets for a scheduler that no longer responds to heartbeats. Marathon replaces its task.
const Unresponsive = "its scheduler doesn't respond to the master's heartbeats"
