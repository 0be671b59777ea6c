// Package scenarios contains the workloads and checks with which `troupe simulate` tests Troupe's own features.
//
//	c, err := cluster.New(cluster.Options{…, Scenarios: []scenarios.Spec{scenarios.Members, scenarios.Rollouts}})
//
// To add a scenario, implement engine.Scenario, describe it with a Spec, and add that to All. It then has a flag, and a name in
// testdata/seeds.txt.
//
// Each check must detect a deliberate bug, so add one to actors/simulation/checks with a new check. A scenario's checks are listed in
// its file *checks.go, or below. Those of --marathon are in actors/simulation/internal/apps.
//
// # Combine scenarios
//
// --marathon, --chronos and --sets combine with each other, and with --frameworks. --rollouts, --members and --volumes combine with
// each other, and their operators share one Marathon.
//
// In a combination, --volumes neither clones hosts nor restores a backup of Marathon, and changes only disks without volumes of the
// other scenarios. Use --agents=8, so that such disks exist.
//
// # Quorum
//
// The masters store their state in logs with the real file format, and operators remove a log when its master advises it. Porcupine
// (https://github.com/anishathalye/porcupine) checks that the reads and changes on all masters, including former leaders, are
// linearizable. These checks also apply:
//
//   - damage: a master reads everything that it has written, or an error; an interrupted write is not an error
//   - logs: no write removes committed entries or a damaged file, unless the former log is kept
//   - advice: no master advises removing its log without a leader, or an empty cluster or a backup while another log exists
//
// # Chronos
//
// Clients add jobs, as in Jepsen's test (https://aphyr.com/posts/326-jepsen-chronos), in which the jobs of the original Chronos
// permanently stopped after a partition. The checker compares acknowledged jobs with the processes that ran:
//
//   - When a job is due, a run starts within the job's tolerance, and completes. After a fault, the cluster has five minutes to
//     recover. One run replaces all that were missed. The last run of a schedule may fail if the one before it has failed.
//   - No due time has two runs, unless the first one was interrupted or unreachable.
//   - No job runs too early, at another time, or more often than scheduled.
//
// # Service names
//
// Each agent has a router, and the apps are on the network troupe.
//
//   - No two containers may have the same address.
//   - After the faults, all routers must have the same table, with a route to each running instance and to no other. Each agent must
//     have its part of the master's port table.
//   - With --faults=none, no router may have a route to an instance when it is killed.
//
// # Snapshotter
//
// An operator takes, restores, deletes, checks and prunes snapshots. The repository is at times unreachable, full or damaged, loses
// snapshots, and is used by another cluster. The masters return to older backups.
//
//   - last: no prune removes the last snapshot of a volume, a generation or the state
//   - retention: no prune removes a snapshot that was requested, is recent, or is the last of its day or before its volume shrank
//   - state: a state stays as long as a snapshot belongs to it, also if a removal is interrupted
//   - list: a prune decides by a new, complete list
//   - damage: no prune starts after damage was found or the masters were restored, until a check has read all data
//   - loss: no prune starts after snapshots have disappeared, until the setup is repeated
//   - owner: nothing is removed from a repository that is append-only, or that another cluster has taken over
//   - alone: a removal or a check is the only job of its term
//   - recovery: after the faults, each volume gets a snapshot, and a prune succeeds
//
// # Alerts
//
// Incidents begin and end at random: apps crash, flap, fail their health checks or don't fit; jobs fail or don't fit; disks fill up;
// agents, Marathon and Chronos stop. The checks compare the messages to two receivers with the simulated hosts. The fault operators
// isn't available, and neither is outage with --quorum.
//
//   - announced: an alert fires for a problem or its cause after five minutes in which one leader and the problem's observers are
//     connected
//   - resolved: no alert is resolved while its problem has lasted ever since the alert was received, unless I/O errors keep an agent
//     from reporting an exit
//   - ended: after the faults, all alerts are resolved, except for an agent whose host has returned with another ID; a recurring
//     problem has another hour
//   - output: no message contains output of a task or check
//
// The five minutes don't include faults other than stopped nodes, or the time in which a deployment's wait is only a notice. To add a
// kind of problem, add a subject to actors/simulation/scenarios/alertworkload.go.
package scenarios
