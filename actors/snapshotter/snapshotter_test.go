package snapshotter

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// world plays the registrar, and a runner whose jobs take until the next step.
type world struct {
	t          *testing.T
	runtime    *actortest.Runtime
	record     []*local.Entry
	repository []*snapshots.Snapshot
	running    []*snapshots.Job
	counts     map[snapshots.Job_Kind]int
	saved      int
	report     *snapshots.Report
	outcome    *snapshots.Outcome
	// restore is the last one that the runner has received.
	restore *snapshots.VolumeRestore
	// failure is the error of all backups of volumes.
	failure string
	// fills means that these backups leave unused data.
	fills bool
	// damaged is the repository whose data can't be read.
	damaged string
	// hangs means that no job ends.
	hangs bool
	// generation is the persistence ID of /shop/data.
	generation string
	// bytes is the size of its files.
	bytes int64
	// members are further volumes.
	members []*snapshots.Volume
	// paths are the host paths, and created is the time of the creation of /shop/data and /shop/wal.
	paths   []*snapshots.Volume
	created int64
	// broken is an agent without volumes whose snapshots of the state fail.
	broken []*snapshots.Agent
}

var peer = actors.PID{Name: "peer", Address: "10.0.0.1:5050"}

func (w *world) failOver() {
	former := w.runtime
	w.runtime = actortest.New(actors.PID{Name: Kind, Address: peer.Address}, New(&snapshots.SnapshotterConfig{RegistrarPid: peer.Text(), RunnerPid: peer.Text()}))
	if w.running = nil; former != nil {
		w.runtime.SetClock(former.Now().Sub(w.runtime.Now()))
	}
	w.handle(w.runtime.Start())
}

func (w *world) send(msg actors.Message) { w.handle(w.runtime.Receive(peer, msg)) }

func (w *world) handle(effects actortest.Effects) {
	for _, effect := range effects.Only(actortest.Sent) {
		switch msg := effect.Msg.(type) {
		case *local.GetSnapshotRecord:
			w.send(&local.EntriesFetched{Entries: w.record})
		case *local.ApplyRegistryOperation:
			w.record = []*local.Entry{{Value: msg.GetSetSnapshotRecord().Value}}
			w.send(&local.RegistryOperationApplied{})
		case *snapshots.Survey:
			agent := &snapshots.Agent{Id: "a", Host: "host1"}
			w.send(&snapshots.Surveyed{Agents: append(w.broken, agent), Paths: w.paths, Volumes: append([]*snapshots.Volume{
				{Name: "/shop/data", PersistenceId: w.generation, Agent: agent, Apps: []string{"/shop/db"}, Created: w.created},
				{Name: "/shop/wal", Agent: agent, Apps: []string{"/shop/db"}, Created: w.created},
				{Name: "/shop/cache", Agent: agent, Policy: &snapshots.Policy{Off: true}},
			}, w.members...)})
		case *snapshots.Report:
			w.report = msg
		case *snapshots.VolumeRestore:
			w.restore = msg
		case *snapshots.Outcome:
			w.outcome = msg
		case *snapshots.Job:
			w.running, w.counts[msg.Kind] = append(w.running, msg), w.counts[msg.Kind]+1
			if len(w.running) > 1 && slices.ContainsFunc(w.running, func(j *snapshots.Job) bool { return j.Kind == snapshots.Job_PRUNE || j.Kind == snapshots.Job_CHECK }) {
				w.t.Fatalf("these jobs run together: %v", w.running)
			}
		}
	}
}

func (w *world) wait(duration time.Duration) {
	for ; duration > 0; duration -= surveyInterval {
		w.handle(w.runtime.Advance(surveyInterval))
		if len(w.running) == 0 || w.hangs {
			continue
		}
		job := w.running[0]
		result := &snapshots.JobFinished{Id: job.Id}
		switch {
		case job.Kind == snapshots.Job_LIST:
			result.Snapshots = slices.Clone(w.repository)
		case w.damaged == w.report.Settings.Repository && (job.Verify || job.Kind == snapshots.Job_CHECK && job.Parts == 1):
			result.Error, result.Damaged = "the repository is damaged", true
		case job.Kind == snapshots.Job_PRUNE:
			w.repository = slices.DeleteFunc(w.repository, func(one *snapshots.Snapshot) bool { return slices.Contains(job.Snapshots, one) })
		case job.Kind == snapshots.Job_SAVE_STATE && slices.Contains(w.broken, job.Agent):
			result.Error = "the agent has stopped responding"
		case job.Kind == snapshots.Job_SAVE_VOLUMES && w.failure != "":
			result.Error, result.UnusedData = w.failure, w.fills
		default:
			for _, one := range job.Snapshots {
				w.saved++ // The IDs of the actor repeat in each of its lives.
				one.Id = strconv.Itoa(w.saved)
				if one.Key = one.Id; one.Volume == "/shop/data" {
					one.Bytes = w.bytes
				}
			}
			result.Snapshots, w.repository = job.Snapshots, append(w.repository, job.Snapshots...)
		}
		w.running = w.running[1:]
		w.send(result)
	}
}

func (w *world) expectTroubles(want ...string) {
	w.t.Helper()
	var got []string
	for _, one := range w.report.Troubles {
		got = append(got, one.Kind)
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("problems: %v, want %v", got, want)
	}
}

func TestScheduleSurvivesFailovers(t *testing.T) {
	hosttest.Long(t)
	const day = 24 * time.Hour
	w := &world{t: t, counts: map[snapshots.Job_Kind]int{}}
	w.failOver()
	w.send(&snapshots.Configure{Settings: &snapshots.Settings{Repository: "/backups", Defaults: snapshots.Defaults()}})
	for range 16 {
		w.wait(day / 2)
		w.failOver()
	}
	w.wait(time.Hour)
	w.expectTroubles()
	// A failover interrupts the first prune, which the next term repeats.
	if c := w.counts; c[snapshots.Job_SAVE_VOLUMES] != 8 || c[snapshots.Job_CHECK] != 1 || c[snapshots.Job_PRUNE] != 1+8 || len(w.report.Latest) != 3 {
		t.Fatalf("jobs in eight days: %v; latest: %v", c, w.report.Latest)
	}

	w.generation = "restored"
	if w.wait(5 * time.Minute); w.counts[snapshots.Job_SAVE_VOLUMES] != 9 {
		t.Fatalf("jobs after a restore: %v", w.counts)
	}

	w.failure = "the target is full"
	w.wait(day)
	w.expectTroubles("snapshot_failed", "snapshot_failed")
	w.failure = ""
	w.wait(2 * time.Hour)
	w.expectTroubles()

	w.hangs = true
	w.wait(time.Hour + 2*stallTime)
	w.expectTroubles("repository_unreadable", "state_snapshot_failed")
	w.hangs = false
	w.wait(time.Hour)
	w.expectTroubles()

	all := w.repository
	w.repository = nil
	w.wait(2 * time.Hour)
	w.failOver()
	before := w.counts[snapshots.Job_PRUNE]
	w.wait(day)
	if w.expectTroubles("snapshots_disappeared"); w.counts[snapshots.Job_PRUNE] != before {
		t.Error("the data of the missing snapshots was pruned")
	}
	w.repository = append(all, w.repository...)
	w.wait(2 * time.Hour)
	w.expectTroubles()

	w.repository = append(w.repository, &snapshots.Snapshot{Id: "other", Owner: "other", Time: w.runtime.Now().Unix()})
	prunes := w.counts[snapshots.Job_PRUNE]
	w.wait(2 * day)
	if w.expectTroubles("repository_taken_over"); w.counts[snapshots.Job_PRUNE] != prunes {
		t.Error("the repository of another cluster was pruned")
	}
}

func TestStateIsSavedAlthoughAHostHasFailed(t *testing.T) {
	w := &world{t: t, counts: map[snapshots.Job_Kind]int{}, broken: []*snapshots.Agent{{Id: "b"}, {Id: "c"}}}
	w.failOver()
	w.send(&snapshots.Configure{Settings: &snapshots.Settings{Repository: "/backups", Defaults: snapshots.Defaults()}})
	w.wait(surveyInterval)
	agent := &snapshots.Agent{Id: "a", Host: "host1"}
	w.send(&snapshots.CreateSnapshots{Volume: "/shop/data", Survey: &snapshots.Surveyed{
		Agents: append(w.broken, agent), Volumes: []*snapshots.Volume{{Name: "/shop/data", Agent: agent}},
	}})
	w.wait(10 * surveyInterval)
	at := slices.IndexFunc(w.repository, func(one *snapshots.Snapshot) bool { return one.Volume == "/shop/data" })
	if at < 1 || w.repository[at].State != w.repository[0].Id || w.repository[0].Host != "host1" {
		t.Errorf("the repository has %v", w.repository)
	}
}

func TestSnapshotOfAnotherClusterIsNotTheLatest(t *testing.T) {
	c := catalog{snapshots: []*snapshots.Snapshot{{Id: "inherited", Owner: "former", Time: 10}, {Id: "foreign", Owner: "former", Time: 30}}}
	if got := c.latest(&snapshots.Settings{Owner: "own", Since: 20}, time.Unix(40, 0))[""]; got.GetId() != "inherited" {
		t.Errorf("the latest snapshot is %v", got)
	}
}

func TestFailureDoesNotDelayTheSchedule(t *testing.T) {
	w := &world{t: t, counts: map[snapshots.Job_Kind]int{}, failure: "the agent has stopped responding"}
	w.failOver()
	w.send(&snapshots.Configure{Settings: &snapshots.Settings{Repository: "/backups", Defaults: &snapshots.Policy{Schedule: "* * * * *", Keep: snapshots.Defaults().Keep}}})
	w.wait(10 * time.Minute)
	w.failure = ""
	w.wait(3 * time.Minute)
	if !slices.ContainsFunc(w.repository, func(one *snapshots.Snapshot) bool { return one.Volume == "/shop/data" }) {
		t.Errorf("the volume has no snapshot after the jobs %v", w.counts)
	}
}

func TestAdoptedRepositoryIsNotTrusted(t *testing.T) {
	w := &world{t: t, counts: map[snapshots.Job_Kind]int{}}
	setUp := func(repository string) {
		w.send(&snapshots.Configure{Settings: &snapshots.Settings{Repository: repository, Defaults: snapshots.Defaults()}})
	}
	expectReadBack := func(want bool) {
		t.Helper()
		w.send(&snapshots.CreateSnapshots{Survey: &snapshots.Surveyed{Agents: []*snapshots.Agent{{Id: "a"}}}})
		if len(w.running) != 1 || w.running[0].Verify != want {
			t.Fatalf("jobs: %v; want one with verify=%t", w.running, want)
		}
		w.wait(5 * time.Minute)
	}
	w.failOver()
	setUp("/first")
	w.wait(5 * time.Minute)
	expectReadBack(false)

	w.damaged = "/first"
	setUp("/second")
	w.wait(5 * time.Minute)
	setUp("/first")
	w.failOver()
	saved := w.saved
	if w.wait(5 * time.Minute); w.saved != saved {
		t.Fatal("a snapshot was saved in the damaged repository")
	}
	w.expectTroubles("state_snapshot_failed", "repository_damaged")

	w.failOver()
	setUp("/second")
	w.wait(5 * time.Minute)
	w.expectTroubles()
	expectReadBack(true)
	w.send(&snapshots.CheckRepository{})
	if w.wait(surveyInterval); len(w.running) != 1 || w.running[0].Parts != 1 {
		t.Fatalf("jobs: %v; want a check of all data", w.running)
	}
	w.wait(surveyInterval)
	expectReadBack(false)
}

// A running backup may have reused the data at which a restore has just failed.
func TestDamageCancelsRunningBackups(t *testing.T) {
	w, survey := newConfiguredWorld(t, &snapshots.Settings{})
	w.send(&snapshots.CreateSnapshots{Volume: "/shop/data", Survey: survey})
	w.wait(5 * time.Minute)
	saved := w.outcome.Snapshots[0]
	w.send(&snapshots.CreateSnapshots{Volume: "/shop/data", Survey: survey})
	w.wait(surveyInterval) // the state
	w.send(&snapshots.RestoreSnapshot{Id: saved.Id, Agent: survey.Agents[0]})
	backup, restore := w.running[0], w.running[1]
	w.send(&snapshots.JobFinished{Id: restore.Id, Error: "the repository is damaged", Damaged: true})
	w.send(&snapshots.JobFinished{Id: backup.Id, Snapshots: backup.Snapshots})
	if len(w.outcome.Snapshots) != 0 || len(w.outcome.Failures) != 1 {
		t.Errorf("the outcome of the backup is %v", w.outcome)
	}
}

// Members are paused one at a time, also on one host, and each with all its volumes.
func TestMembersAreSavedSeparately(t *testing.T) {
	w, survey := newConfiguredWorld(t, &snapshots.Settings{})
	add := func(name, member, agent string) {
		w.members = append(w.members, &snapshots.Volume{Name: name, Member: member, Behind: agent == "b", Agent: &snapshots.Agent{Id: agent}, Apps: []string{"/etcd"}})
	}
	add("/a/data-0", "etcd-0", "a")
	add("/a/data-1", "etcd-1", "a")
	add("/b/log-0", "etcd-0", "a")
	add("/b/log-2", "etcd-2", "b")
	survey.Volumes = w.members
	w.send(&snapshots.CreateSnapshots{Survey: survey})
	for range 10 {
		if len(w.running) > 1 {
			t.Fatalf("these jobs run together: %v", w.running)
		}
		w.wait(surveyInterval)
	}
	var got []string
	for _, one := range w.outcome.Snapshots[1:] {
		got = append(got, fmt.Sprint(one.Volume, one.Together, one.Behind))
	}
	if want := "/a/data-0[/a/data-0 /b/log-0] false, /b/log-0[/a/data-0 /b/log-0] false, /a/data-1[] false, /b/log-2[] true"; strings.Join(got, ", ") != want {
		t.Errorf("got %q, want %s", got, want)
	}
}

// A restore replaces the generation while its snapshot waits for another job.
func TestWaitingSnapshotSavesCurrentGeneration(t *testing.T) {
	w, survey := newConfiguredWorld(t, &snapshots.Settings{})
	w.send(&snapshots.CreateSnapshots{Volume: "/shop/data", Survey: survey})
	state := w.running[0]
	w.running, w.generation = nil, "restored"
	w.send(&snapshots.JobFinished{Id: state.Id})
	if len(w.running) != 1 || w.running[0].Snapshots[0].PersistenceId != "restored" {
		t.Errorf("jobs: %v; want a snapshot of the restored generation", w.running)
	}
}
