// Package jobs contains simulated clients of Chronos, and a checker that compares their jobs with the actual runs. The
// workload is that of Jepsen's test of Chronos: periodic jobs that are added while faults occur.
//
// History doesn't depend on the simulation. cmd/chaos uses it with data from real processes.
package jobs
