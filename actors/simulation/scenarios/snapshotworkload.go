package scenarios

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/actors/simulation/internal/engine"
	"github.com/troupe-project/troupe/actors/snapshotter"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// With Snapshotter, each term of a master has the snapshotter. This file contains the volumes, the operator and the faults,
// snapshotrunner.go the leases of jobs, snapshotrepository.go their effects, and snapshotchecks.go the checks.

const snapshotSchedule = "*/5 * * * *"

// snapshotWorkload is the state that survives the nodes.
type snapshotWorkload struct {
	cluster    *engine.Cluster
	dice       *actors.Dice
	repository repository
	volumes    []*savedVolume
	// keep is the retention of the setup.
	keep *snapshots.Keep
	// jobs contains all jobs so far, by ID.
	jobs map[string]*snapshotJob
	// backups contains earlier values of the snapshotter's entry in the registry.
	backups []*snapshots.Record
	// volumesUnknown is the number of faults that keep Marathon from responding.
	volumesUnknown int
	// damage means that the repository may be damaged, and loss that snapshots have disappeared.
	damage, loss hazard
	// requested contains the keys of the snapshots whose deletion has started.
	requested []string
	// pruned is the end of the last complete prune.
	pruned time.Time
}

// savedVolume is a named volume. It has no files, only their size.
type savedVolume struct {
	name       string
	host       *engine.AgentHost
	generation int32
	bytes      int64
	deleted    bool
	// keep is its own retention; nil if it has none.
	keep *snapshots.Keep
}

func (v *savedVolume) persistenceID() string { return fmt.Sprint(v.name, "#", v.generation) }

// Snapshotter adds the snapshotter, with a repository that fails, and an operator that takes, restores, deletes and prunes snapshots. The
// masters are also restored from older backups.
var Snapshotter = Spec{
	Name: "snapshotter", Usage: "check which snapshots are removed from a failing repository",
	New: newSnapshotWorkload, MinAgents: 1, Exclusive: true, OwnChecks: true, NoFramework: true,
}

func newSnapshotWorkload(c *engine.Cluster) engine.Scenario {
	// The cluster adopts a used repository.
	w := &snapshotWorkload{cluster: c, jobs: map[string]*snapshotJob{}, damage: hazard{exists: true}}
	c.AddHooks(engine.Hooks{
		Master: w.addSnapshotter, Agent: w.addWorker, AgentBoot: spawnWorker, PanicKind: snapshotter.Kind, Backup: w.withEarlierRecord,
	})
	return w
}

// Start implements engine.Scenario.
func (w *snapshotWorkload) Start() {
	w.dice = w.cluster.World.Dice("snapshotter")
	w.keep = w.anyRetention()
	for i, name := range []string{"/shop/db", "/shop/uploads", "/blog/db"} {
		w.volumes = append(w.volumes, &savedVolume{name: name, host: w.cluster.Agents[i%len(w.cluster.Agents)], bytes: 1 << 30})
	}
	w.volumes[0].keep = w.anyRetention()
	for age := 4 * 24 * time.Hour; age > 0; age -= 8 * time.Hour {
		w.saveAs("former", w.cluster.World.Now().Add(-age))
	}
	if w.cluster.Options.Faults != 0 {
		w.disturb()
	}
}

// anyRetention returns a short retention, so that snapshots expire during a run.
func (w *snapshotWorkload) anyRetention() *snapshots.Keep {
	return &snapshots.Keep{Hours: new(uint32(w.dice.Intn(2))), Daily: new(uint32(w.dice.Intn(3))), Weekly: new(uint32(0)), Monthly: new(uint32(0))}
}

func (w *snapshotWorkload) volume(name string) *savedVolume {
	return ordered.First(w.volumes, func(v *savedVolume) bool { return v.name == name })
}

// saveAs adds the snapshots of another cluster with the same volumes.
func (w *snapshotWorkload) saveAs(owner string, at time.Time) {
	state := w.repository.add(&snapshots.Snapshot{Owner: owner, Time: at.Unix()})
	state.marked = true
	for _, v := range w.volumes {
		one := &snapshots.Snapshot{Owner: owner, Time: at.Unix(), Volume: v.name, PersistenceId: v.persistenceID(), Bytes: v.bytes, Keep: v.keep, State: state.Id}
		w.repository.add(one).marked = true
	}
}

// disturb starts the faults of the repository and the restores of the masters, until the storm ends.
func (w *snapshotWorkload) disturb() {
	s, r := w.cluster.Storm, &w.repository
	last := func(fault *int) {
		*fault++
		s.During(10*time.Second, 10*time.Minute, func() { *fault-- })
	}
	w.cluster.World.After(s.Between(30*time.Second, 10*time.Minute), func() {
		if s.Over {
			return
		}
		switch w.dice.Intn(9) {
		case 0:
			last(&r.unreachable)
		case 1:
			last(&r.full)
		case 2:
			last(&r.unreadable)
		case 3, 4:
			last(&r.damaged)
		case 5:
			last(&w.volumesUnknown)
		case 6: // a lifecycle rule of the bucket
			if one := w.anySnapshot(); one != nil {
				r.lose(one.Key, w.cluster.World.Now())
			}
		case 7:
			w.saveAs("other", w.cluster.World.Now())
		case 8:
			w.restoreMasters()
		}
		w.disturb()
	})
}

// anySnapshot prefers recent snapshots. It returns nil if the repository is empty.
func (w *snapshotWorkload) anySnapshot() *snapshots.Snapshot {
	all := w.repository.list()
	if len(all) == 0 {
		return nil
	}
	return all[len(all)-1-w.dice.Intn(1+w.dice.Intn(len(all)))]
}

// restoreMasters stops all masters, and restores a backup when their last writes have ended.
func (w *snapshotWorkload) restoreMasters() {
	c, s := w.cluster, w.cluster.Storm
	for _, n := range c.Masters {
		s.Hold(n)
		n.PowerOff()
	}
	s.During(time.Minute, 2*time.Minute, func() {
		switch {
		case s.Over:
		case c.Options.Quorum:
			s.RestoreBackup()
		case len(w.backups) > 0:
			c.Put(snapshots.RegistryKey, w.restoreRecord())
		}
		for _, n := range c.Masters {
			s.Release(n)
		}
	})
}

// restoreRecord returns an earlier record, as `troupe restore` writes it to new masters.
func (w *snapshotWorkload) restoreRecord() *snapshots.Record {
	record := proto.CloneOf(w.backups[w.dice.Intn(len(w.backups))])
	record.Unverified, w.damage.exists, w.loss.exists = true, true, false
	return record
}

// withEarlierRecord applies restoreRecord to the entries of a backup.
func (w *snapshotWorkload) withEarlierRecord(entries []*local.Entry) []*local.Entry {
	entries = slices.Clone(entries)
	if i := slices.IndexFunc(entries, func(e *local.Entry) bool { return e.Key == snapshots.RegistryKey }); i >= 0 && len(w.backups) > 0 {
		value, _ := proto.MarshalOptions{Deterministic: true}.Marshal(w.restoreRecord()) // It was decoded before.
		entries[i] = &local.Entry{Key: snapshots.RegistryKey, Value: value}
	}
	return entries
}

func (w *snapshotWorkload) setup(appendOnly bool) *snapshots.Configure {
	return &snapshots.Configure{Settings: &snapshots.Settings{
		Repository: "s3:backups", Secret: "target", AppendOnly: appendOnly, Defaults: &snapshots.Policy{Schedule: snapshotSchedule, Keep: w.keep},
	}}
}

// operate changes a volume, or returns a request for the snapshotter. After the storm, the operator only repeats the setup, checks and
// prunes, as the problems advise.
func (w *snapshotWorkload) operate(r *snapshotRunner) actors.Message {
	v, one, isCalm := w.volumes[w.dice.Intn(len(w.volumes))], w.anySnapshot(), w.cluster.Storm.Over
	switch choice := w.dice.Intn(20); {
	case r.settings == nil, isCalm && !r.repeatedSetup:
		r.repeatedSetup = isCalm
		return w.setup(false)
	case choice < 6:
		return &snapshots.PruneRepository{Survey: r.survey()}
	case choice < 9, isCalm && choice < 15:
		return &snapshots.CheckRepository{All: w.dice.Intn(2) == 0}
	case isCalm:
	case choice < 11:
		return &snapshots.CreateSnapshots{Volume: []string{v.name, ""}[w.dice.Intn(2)], Expire: w.dice.Intn(2) == 0, Survey: r.survey()}
	case choice < 13:
		return &snapshots.DeleteSnapshot{Id: one.GetId()}
	case choice < 15:
		return &snapshots.RestoreSnapshot{Id: one.GetId(), Agent: snapshotAgent(v.host), PersistenceId: "new", Verify: w.dice.Intn(3) == 0}
	case choice < 16:
		return w.setup(w.dice.Intn(4) == 0)
	case choice < 19:
		v.bytes = max(1, v.bytes*int64(2+w.dice.Intn(16))/8)
	case v.deleted:
		v.deleted, v.generation = false, v.generation+1
	default:
		v.deleted = true
	}
	return nil
}

func snapshotAgent(h *engine.AgentHost) *snapshots.Agent {
	return &snapshots.Agent{Id: h.Address(), Host: h.Hostname}
}
