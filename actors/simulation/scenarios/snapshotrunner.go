package scenarios

import (
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/coordination"
	"github.com/troupe-project/troupe/actors/simulation/internal/engine"
	"github.com/troupe-project/troupe/actors/snapshotter"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/simulation"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// The runner of a term and the workers of the agents keep leases like the real ones, but with messages instead of HTTP. The runner
// sends a Job. The worker sends a JobReport at each tick, which the runner returns, or answers with CancelJob.

const snapshotWorkerKind actors.Kind = "snapshot-worker"

// snapshotJob is a job as its runner and its worker know it.
type snapshotJob struct {
	*snapshots.Job
	// silence is the time since the worker's last report. canceled means that the snapshotter ignores the result.
	silence  time.Duration
	canceled bool
	// result is the result that the snapshotter has received. listed is the list job on which the snapshotter has based this prune.
	result   *snapshots.JobFinished
	listed   *snapshotJob
	finished time.Time

	runner  actors.PID
	claimed bool
	// renewed is the start of the worker's lease, and read the time at which a list was read.
	renewed, read time.Time
	// steps is the number of ticks before the job has an effect.
	steps int
	// unmarked contains the snapshots that a backup has saved, and removed counts those that a removal has handled.
	unmarked []*storedSnapshot
	removed  int
}

func (w *snapshotWorkload) addSnapshotter(kinds map[actors.Kind]actors.Spec, _ func() *simulation.Node) {
	kinds[coordination.RunnerKind] = actors.Spec{OnPanic: actors.EndProcess, New: func(actors.Message) actors.Actor {
		return &snapshotRunner{workload: w, connected: map[string]string{}, damage: w.damage.inherit(), loss: w.loss.inherit()}
	}}
}

func (w *snapshotWorkload) addWorker(_ *engine.AgentHost, kinds map[actors.Kind]actors.Spec) {
	kinds[snapshotWorkerKind] = actors.Spec{OnPanic: actors.EndProcess, New: func(actors.Message) actors.Actor { return &snapshotWorker{workload: w} }}
}

func spawnWorker(n *simulation.Node) { n.Spawn(string(snapshotWorkerKind), snapshotWorkerKind, nil) }

// snapshotRunner replaces the adapters of one term: the master's view, the snapshotter's runner, and the API for the operator.
type snapshotRunner struct {
	workload *snapshotWorkload
	// connected contains the hostnames of the connected agents, by ID.
	connected map[string]string
	// loaded means that the snapshotter has sent a report; before that, it would refuse a setup. settings is from its last report.
	loaded        bool
	settings      *snapshots.Settings
	repeatedSetup bool
	running       []*snapshotJob
	// previous is the last job that has started, and lastList the last list that has succeeded since the setup.
	previous, lastList *snapshotJob
	// damage and loss are the findings of this term.
	damage, loss finding
}

// ticksPerRequest is the average time between two actions of the operator.
const ticksPerRequest = 15

// Receive implements actors.Actor.
func (r *snapshotRunner) Receive(ctx actors.Context, msg actors.Message) {
	w := r.workload
	switch msg := msg.(type) {
	case *local.Started, *pb.WorkloadDue:
		ctx.After(snapshots.RenewalInterval, &pb.WorkloadDue{})
		r.tick(ctx)
	case *local.MasterViewChanged:
		r.noteAgents(msg)
	case *local.EntriesFetched:
		for _, entry := range msg.Entries {
			if record := (&snapshots.Record{}); proto.Unmarshal(entry.Value, record) == nil {
				w.backups = append(w.backups, record)
			}
		}
	case *snapshots.Report:
		r.settings, r.loaded = msg.Settings, true
	case *snapshots.Survey:
		ctx.Reply(r.survey())
	case *snapshots.Job:
		j := &snapshotJob{Job: msg}
		r.checkJob(j)
		w.jobs[j.Id], r.running, r.previous = j, append(r.running, j), j
		ctx.Send(actors.PID{Name: string(snapshotWorkerKind), Address: msg.Agent.Id}, msg)
	case *snapshots.CancelJob:
		w.jobs[msg.Id].canceled = true
	case *snapshots.AbandonJobs:
		for _, j := range r.running {
			j.canceled = true
		}
		// Like that of a new term, a restarted snapshotter knows only the durable findings.
		r.loaded, r.repeatedSetup, r.lastList, r.damage, r.loss = false, false, nil, w.damage.inherit(), w.loss.inherit()
		ctx.Reply(&snapshots.JobsAbandoned{Running: uint32(len(r.running))})
	case *snapshots.JobReport:
		r.renew(ctx, msg)
	}
}

// sibling returns the actor on the same node that is named after its kind.
func sibling(ctx actors.Context, kind actors.Kind) actors.PID {
	return actors.PID{Name: string(kind), Address: ctx.Self().Address}
}

func (r *snapshotRunner) tick(ctx actors.Context) {
	w := r.workload
	r.damage.tick()
	r.loss.tick()
	for _, j := range slices.Clone(r.running) {
		if j.silence += snapshots.RenewalInterval; j.silence > snapshots.MasterLease {
			r.finish(ctx, j, &snapshots.JobFinished{Id: j.Id, Error: "the agent has stopped responding"})
		}
	}
	if w.dice.Intn(ticksPerRequest) > 0 || !r.loaded {
		return
	}
	if request := w.operate(r); request != nil {
		if _, isSetup := request.(*snapshots.Configure); isSetup {
			r.noteSetup()
		}
		ctx.Send(sibling(ctx, snapshotter.Kind), request)
	} else {
		ctx.Send(sibling(ctx, coordination.RegistrarKind), &local.GetSnapshotRecord{}) // for a backup
	}
}

func (r *snapshotRunner) noteAgents(changed *local.MasterViewChanged) {
	for _, fact := range changed.Facts {
		if a := fact.GetAgent(); a.GetConnected() {
			r.connected[a.Agent.GetId().GetValue()] = a.Agent.GetHostname()
		} else if a != nil {
			delete(r.connected, a.Agent.GetId().GetValue())
		} else if lost := fact.GetAgentForgotten(); lost != nil {
			delete(r.connected, lost.AgentId.GetValue())
		}
	}
}

func (r *snapshotRunner) survey() *snapshots.Surveyed {
	w, survey, hosts := r.workload, &snapshots.Surveyed{}, slices.Sorted(maps.Values(r.connected))
	for _, h := range w.cluster.Agents {
		if slices.Contains(hosts, h.Hostname) {
			survey.Agents = append(survey.Agents, snapshotAgent(h))
		}
	}
	if w.volumesUnknown > 0 {
		survey.Error = "the volumes are unknown"
		return survey
	}
	for _, v := range w.volumes {
		if v.deleted {
			continue
		}
		shown := &snapshots.Volume{
			Name: v.name, Generation: v.generation, PersistenceId: v.persistenceID(), Agent: snapshotAgent(v.host), Apps: []string{v.name}, Policy: &snapshots.Policy{Keep: v.keep},
		}
		if !slices.Contains(hosts, v.host.Hostname) {
			shown.Problem = "the volume is not available"
		}
		survey.Volumes = append(survey.Volumes, shown)
	}
	return survey
}

func (r *snapshotRunner) renew(ctx actors.Context, report *snapshots.JobReport) {
	switch j := ordered.First(r.running, func(j *snapshotJob) bool { return j.Id == report.Id }); {
	case j != nil && report.Finished != nil:
		r.finish(ctx, j, report.Finished)
	case j == nil || j.canceled:
		ctx.Reply(&snapshots.CancelJob{Id: report.Id})
	default:
		j.silence = 0
		ctx.Reply(report)
	}
}

func (r *snapshotRunner) finish(ctx actors.Context, j *snapshotJob, result *snapshots.JobFinished) {
	r.running, j.result = slices.DeleteFunc(r.running, func(other *snapshotJob) bool { return other == j }), result
	r.noteResult(j)
	ctx.Send(sibling(ctx, snapshotter.Kind), result)
}

// snapshotWorker runs the jobs of an agent. They end with its process.
type snapshotWorker struct {
	workload *snapshotWorkload
	running  []*snapshotJob
	ticking  bool
}

// Receive implements actors.Actor.
func (k *snapshotWorker) Receive(ctx actors.Context, msg actors.Message) {
	w, now := k.workload, k.workload.cluster.World.Now()
	for _, j := range slices.Clone(k.running) {
		if now.Sub(j.renewed) > snapshots.AgentLease {
			k.finish(ctx, j, &snapshots.JobFinished{Error: "the agent has lost contact with the leading master"})
		}
	}
	switch msg := msg.(type) {
	case *snapshots.Job:
		j := w.jobs[msg.Id]
		j.runner = actors.PID{Name: string(coordination.RunnerKind), Address: ctx.Sender().Address}
		j.renewed, j.steps, k.running = now, w.dice.Intn(1+w.dice.Intn(12)), append(k.running, j)
	case *snapshots.JobReport:
		if j := w.jobs[msg.Id]; slices.Contains(k.running, j) {
			j.claimed, j.renewed = true, now
			k.finish(ctx, j, w.mark(j))
		}
	case *snapshots.CancelJob:
		k.finish(ctx, w.jobs[msg.Id], &snapshots.JobFinished{Error: "the leading master has ended the job"})
	case *pb.WorkloadDue:
		k.ticking = false
		for _, j := range slices.Clone(k.running) {
			if j.claimed {
				k.finish(ctx, j, w.advance(j))
			}
		}
		for _, j := range k.running {
			ctx.Send(j.runner, &snapshots.JobReport{Id: j.Id})
		}
	}
	if len(k.running) > 0 && !k.ticking {
		k.ticking = true
		ctx.After(snapshots.RenewalInterval, &pb.WorkloadDue{})
	}
}

// finish ends a running job, unless the result is nil.
func (k *snapshotWorker) finish(ctx actors.Context, j *snapshotJob, result *snapshots.JobFinished) {
	if i := slices.Index(k.running, j); i >= 0 && result != nil {
		k.running, result.Id = slices.Delete(k.running, i, i+1), j.Id
		ctx.Send(j.runner, &snapshots.JobReport{Id: j.Id, Finished: result})
	}
}
