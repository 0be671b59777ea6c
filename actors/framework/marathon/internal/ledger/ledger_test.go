package ledger

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/internal/volumes"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/wire"
)

const name = "/data"

// world contains a ledger, its store, and one copy on each connected host. A host's name is also its agent's ID.
type world struct {
	*testing.T
	*Ledger
	now                    time.Time
	ids                    int
	stored                 map[string]*Entry
	disks                  map[string]*wire.VolumeCopy
	returning              []string
	gone                   []string
	unreachable, connected []string
}

func (w *world) Now() time.Time                         { return w.now }
func (w *world) NewID() string                          { w.ids++; return fmt.Sprint("u", w.ids) }
func (w *world) Keep(g *Entry)                          { w.stored[g.Uuid] = g }
func (w *world) Forget(g *Entry)                        { delete(w.stored, g.Uuid) }
func (w *world) Announce(string, *Entry)                {}
func (w *world) Evict(string)                           {}
func (w *world) Wake(string)                            {}
func (w *world) Complete(*Entry, *wire.VolumeCopy)      {}
func (w *world) Orphan(*wire.VolumeCopy) (string, bool) { return "", false }

// newWorld returns a world with a volume on h1 that has been used.
func newWorld(t *testing.T) *world {
	w := &world{T: t, Ledger: &Ledger{}, now: time.Unix(1767225600, 0), stored: map[string]*Entry{}, disks: map[string]*wire.VolumeCopy{}}
	w.create(Current, "h1")
	w.write("h1")
	w.expect("h1")
	return w
}

func (w *world) create(state pb.VolumeRecord_State, host string) *Entry {
	g := &Entry{Name: name, State: state}
	w.New(w, g)
	w.Place(g, host, host)
	w.disks[host] = &wire.VolumeCopy{Found: &wire.FoundVolume{Id: g.Id}, Resource: &mesos.Resource{
		Name: new("disk"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: new(32.0)},
		Disk: &mesos.Resource_DiskInfo{Persistence: &mesos.Resource_DiskInfo_Persistence{Id: new(g.Id)}},
		Reservations: []*mesos.Resource_ReservationInfo{{
			Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: new("troupe"),
			Labels: namedvolume.Label{Framework: "marathon", Name: name, Generation: g.Generation}.Proto(),
		}},
	}}
	w.sync()
	return g
}

func (w *world) copies() (copies []*wire.VolumeCopy) {
	for _, host := range slices.Sorted(maps.Keys(w.disks)) {
		c := proto.CloneOf(w.disks[host])
		c.AgentId, c.Host = host, host
		copies = append(copies, c)
	}
	return copies
}

// sync exchanges reports and changes until nothing changes any more.
func (w *world) sync() {
	for range 5 {
		w.Observe(w, &wire.VolumesSynced{ClusterId: "c", Copies: w.copies(), Returning: w.returning, GoneAgents: w.gone, Unreachable: w.unreachable, ConnectedAgents: w.connected})
		for _, change := range w.Request().Changes {
			w.disks[change.AgentId].Found.Record = change.Record
		}
	}
	if changes := w.Request().Changes; len(changes) > 0 {
		w.Fatalf("the records don't settle: %v", changes)
	}
}

// write lets a task use the copy on a host.
func (w *world) write(host string) {
	found := w.disks[host].Found
	found.Record, found.HasFiles = volumes.Count(found.Record, w.NewID(), w.now), true
	found.Record.Used = true
}

func (w *world) snapshot(host string) *wire.VolumeCopy { return proto.CloneOf(w.disks[host]) }

func (w *world) disconnect(host string) *wire.VolumeCopy {
	defer w.sync()
	defer delete(w.disks, host)
	return w.disks[host]
}

// backUp returns a function that starts a new ledger from the present store.
func (w *world) backUp() (restore func()) {
	var entries []*Entry
	for _, key := range slices.Sorted(maps.Keys(w.stored)) {
		entries = append(entries, proto.CloneOf(w.stored[key]))
	}
	return func() {
		w.Ledger, w.stored = &Ledger{}, map[string]*Entry{}
		for _, g := range entries {
			g = proto.CloneOf(g)
			w.Add(g)
			w.Keep(g)
		}
	}
}

func (w *world) on(host string) *Entry {
	return w.Of(name)[slices.IndexFunc(w.Of(name), func(g *Entry) bool { return g.Host == host })]
}

// expect checks that tasks start on a host, or wait for a reason that contains the text. The master, with what the ledger has
// published, must send jobs to the same host or to none.
func (w *world) expect(want string) {
	w.Helper()
	w.sync()
	g := w.Current(name)
	got, host := w.Obstacle(g), ""
	if w.Usable(g) {
		got, host = g.Host, g.Host
	}
	if _, isHost := w.disks[want]; isHost && got != want || !strings.Contains(got, want) {
		w.Fatalf("got %q, want %q", got, want)
	}
	if located := (volumes.Knowledge{Name: name, ClusterID: "c", Published: true, Wanted: w.Request().Wanted[0], Copies: w.copies()}).Locate(); located.AgentId != host {
		w.Fatalf("the master locates %v, want %q", located, host)
	}
}

func (w *world) expectState(host, want string) {
	w.Helper()
	if got := w.State(w.on(host)); got != want {
		w.Fatalf("the copy on %s is %s, want %s", host, got, want)
	}
}

func TestReplacedCopyWithoutFilesIsNotAvailable(t *testing.T) {
	w := newWorld(t)
	w.Choose(w, w.create(Restoring, "h2"))
	w.expect("h2")
	if !w.Available(w.on("h1")) {
		t.Error("the replaced copy is not available")
	}
	w.disks["h1"].Found = &wire.FoundVolume{Id: w.on("h1").Id}
	if w.sync(); w.Available(w.on("h1")) {
		t.Error("the replaced copy is available without its files")
	}
}

func TestDamagedRecord(t *testing.T) {
	w := newWorld(t)
	found := w.disks["h1"].Found
	found.Record, found.Error = nil, "record: it is damaged"
	w.expect("remove it, and continue with `troupe volume use /data --host=h1`")
	found.Record, found.Error = &wire.DiskRecord{Id: found.Id, Name: name, Generation: 1, ClusterId: "c", Used: true}, "" // from the agent
	w.expect("troupe volume use")
	w.Choose(w, w.on("h1"))
	w.expect("h1")
}

// Nobody can tell such a volume from one that only jobs have used, and whose disk is not mounted.
func TestUnusedVolumeOfEarlierVersion(t *testing.T) {
	w := newWorld(t)
	g := w.on("h1")
	g.Seen, g.Used, w.disks["h1"].Found = nil, false, &wire.FoundVolume{Id: g.Id}
	w.expect("If no app or job has ever written to it, use `troupe volume restore /data --empty --host=h1`")
}

func TestUnmountedDisk(t *testing.T) {
	w := newWorld(t)
	disk := w.snapshot("h1")
	w.disks["h1"].Found = &wire.FoundVolume{Id: disk.Found.Id}
	w.expect("its disk may not be mounted")
	w.Ledger = &Ledger{}
	w.expect("its disk may not be mounted")
	w.disks["h1"] = disk
	w.expect("h1")
}

func TestSameDiskOnAnotherAgent(t *testing.T) {
	w := newWorld(t)
	w.disks["h2"] = w.disconnect("h1")
	if w.expect("h2"); len(w.Of(name)) != 1 {
		t.Errorf("got %v", w.Of(name))
	}
}

func unreplicated(string) bool { return false }

func TestCloneWhileOriginalRestarts(t *testing.T) {
	w := newWorld(t)
	clone := w.snapshot("h1")
	w.write("h1")
	w.sync()
	original := w.disconnect("h1")
	w.disks["h2"] = clone
	w.expect("is on h1, which is not available")
	w.disks["h1"] = original
	if w.expect("h1"); len(w.Troubles(unreplicated)) != 1 {
		t.Errorf("got %v", w.Troubles(unreplicated))
	}
	w.Ledger = &Ledger{}
	w.expect("h1")
}

func TestRolledBackDisk(t *testing.T) {
	w := newWorld(t)
	older := w.snapshot("h1")
	w.write("h1")
	w.sync()
	restore := w.backUp()
	w.disks["h1"] = older
	w.expect("the disk may be an older copy")
	w.Choose(w, w.on("h1"))
	w.expect("h1")
	restore() // The disk knows the decision.
	w.expect("h1")
}

// After the restore of an old backup, only a retired clone shows that the disk was rolled back.
func TestRolledBackDiskWithLaterClone(t *testing.T) {
	w := newWorld(t)
	older, restore := w.snapshot("h1"), w.backUp()
	w.write("h1")
	clone := w.snapshot("h1")
	w.write("h1")
	w.disks["h2"] = clone
	w.expect("h1")
	w.expectState("h2", "replaced")
	w.disks["h1"] = older
	restore()
	w.expect("lacks data that its copy on h2 has")
	w.Choose(w, w.on("h1"))
	w.expect("h1")
}

func TestCopiesThatWereBothWritten(t *testing.T) {
	w := newWorld(t)
	w.disks["h2"] = w.snapshot("h1")
	w.write("h1")
	w.write("h2")
	w.write("h2")
	w.expect("written separately")
	other := w.disconnect("h2")
	w.expect("written separately")
	w.disks["h2"] = other
	w.sync()
	w.Choose(w, w.on("h1"))
	w.expect("h1")
	w.expectState("h2", "replaced")
	w.Ledger = &Ledger{}
	w.expect("h1")
}

func TestForeignVolume(t *testing.T) {
	other := newWorld(t)
	other.Choose(other, other.create(Restoring, "h2"))
	other.sync()
	other.write("h2")
	w := newWorld(t)
	w.disks["h2"] = other.disks["h2"]
	w.disks["h2"].Found.Record.ClusterId = "other"
	w.expect("h1")
	w.expectState("h2", "foreign")
	own := w.disconnect("h1")
	w.expect("which belongs to another cluster")
	w.disks["h1"] = own
	w.expect("h1")
	w.Choose(w, w.on("h2"))
	w.expect("h2")
}

func TestForeignVolumeWithholdsAnEmptyOne(t *testing.T) {
	w := newWorld(t)
	w.Ledger, w.disks["h1"].Found.Record.ClusterId = &Ledger{}, "other"
	w.sync()
	g := &Entry{Name: name, State: Current}
	w.New(w, g)
	w.sync()
	if got := w.Withheld(g); !strings.Contains(got, "`troupe volume use /data --host=h1 --generation=1`") || w.Kept(name) != w.on("h1") {
		t.Fatalf("got %q, and %v is kept", got, w.Kept(name))
	}
	if got := w.Withheld(&Entry{Name: name, State: Current, Host: "h2"}); got != "" {
		t.Errorf("with a chosen host: got %q", got)
	}
	w.Choose(w, w.on("h1"))
	w.expect("h1")
}

// Only writes that an absent agent hasn't reported cancel a deletion, and not the last count after the end of a task.
func TestDeletionAndUnknownWrites(t *testing.T) {
	w := newWorld(t)
	w.Delete(w, w.on("h1"))
	w.write("h1")
	w.sync()
	w.expectState("h1", "deleting")
	w.write("h1")
	w.disks["h1"] = w.disconnect("h1")
	w.expect("h1")
}

func TestDeletedVolumeReturnsAfterItsSuccessor(t *testing.T) {
	for _, successor := range []pb.VolumeRecord_State{Current, Restoring} {
		for _, gone := range [][]string{nil, {"h1"}} {
			w := newWorld(t)
			for range lateCounts + 1 {
				w.write("h1")
			}
			disk := w.disconnect("h1")
			w.gone = gone
			w.sync()
			w.Delete(w, w.on("h1"))
			if g := w.create(successor, "h2"); successor == Restoring {
				w.Choose(w, g)
			}
			w.expect("h2")
			w.write("h2")
			w.disks["h1"], w.gone = disk, nil
			for range 2 { // The second ledger has only the stored entries.
				w.expect("h2")
				if w.expectState("h1", "copy"); !strings.Contains(w.Note(w.on("h1")), "has writes that were unknown") {
					t.Errorf("%v, gone %v: the note is %q", successor, gone, w.Note(w.on("h1")))
				}
				w.backUp()()
			}
			if r := disk.Found.Record; r.State != wire.DiskRecord_REPLACED {
				t.Errorf("%v, gone %v: tasks can continue on %v", successor, gone, r)
			}
		}
	}
}

func TestOlderCopiesWaitForRestoreAfterDiscard(t *testing.T) {
	w := newWorld(t)
	replaced := w.disconnect("h1") // Its disk still calls it current.
	w.Choose(w, w.create(Restoring, "h2"))
	w.sync()
	clone := w.snapshot("h2")
	w.write("h2")
	restore := w.create(Restoring, "h3")
	w.Delete(w, w.Current(name))
	w.disks["h1"], w.disks["h4"] = replaced, clone
	if w.sync(); w.Current(name) != nil {
		t.Fatalf("the copy on %s is current during the restore", w.Current(name).Host)
	}
	w.Choose(w, restore)
	w.expect("h3")
}

func TestNewVolumeStaysBelowItsRestore(t *testing.T) {
	w := newWorld(t)
	empty := &Entry{Name: name, State: Restoring}
	w.New(w, empty)
	w.Choose(w, empty)
	restore := w.create(Restoring, "h2")
	if w.Place(empty, "h3", "h3"); empty.Generation != 2 || restore.Generation != 3 {
		t.Errorf("the empty volume has generation %d, and its restore %d", empty.Generation, restore.Generation)
	}
}

func TestDeletionOfReplacedCopyWithUnknownWrites(t *testing.T) {
	w := newWorld(t)
	lost := w.disconnect("h1")
	w.Choose(w, w.create(Restoring, "h2"))
	w.Delete(w, w.on("h1"))
	if w.IsDestroyable(w.on("h1")) {
		t.Error("the copy could be destroyed before its report")
	}
	w.disks["h1"] = lost
	w.write("h1")
	w.expect("h2")
	w.expectState("h1", "copy")
}

// An agent that was killed or hung registers with its last record, and corrects it later. The deletion waits for that.
func TestDeletionWaitsForPendingRecord(t *testing.T) {
	for title, test := range map[string]struct {
		counts  uint64
		seconds int64
		want    string
	}{
		"power failure": {0, 0, "deleting"},
		"last count":    {1, 2, "deleting"},
		"killed agent":  {0, 60, "copy"},
		"hung agent":    {1, 60, "copy"},
	} {
		t.Run(title, func(t *testing.T) {
			w := newWorld(t)
			lost := w.disconnect("h1")
			w.Choose(w, w.create(Restoring, "h2"))
			w.Delete(w, w.on("h1"))
			w.disks["h1"], lost.Found.RecordPending = lost, true
			if w.sync(); w.IsDestroyable(w.on("h1")) {
				t.Error("the copy could be destroyed while its record is pending")
			}
			lost.Found.Record.Counter += test.counts
			lost.Found.Record.LastUse += test.seconds
			lost.Found.RecordPending = false
			w.expect("h2")
			w.expectState("h1", test.want)
			if got := w.IsDestroyable(w.on("h1")); got != (test.want == "deleting") {
				t.Errorf("destroyable: %t", got)
			}
		})
	}
}

// A later time alone doesn't make a clone a rival of its original.
func TestCloneWithLaterFiles(t *testing.T) {
	w := newWorld(t)
	w.disks["h2"] = w.snapshot("h1")
	w.disks["h2"].Found.Record.LastUse += 60
	w.write("h1")
	w.expect("h1")
	w.expectState("h2", "replaced")
}

// A replaced copy is reported, and no longer offered to `troupe volume prune`, if it was used beyond the last counts of its task.
func TestReplacedCopyWithLaterWrites(t *testing.T) {
	for title, test := range map[string]struct {
		counts    int
		interval  time.Duration
		newPeriod bool
		want      string
	}{
		"power failure":   {0, 0, false, "replaced"},
		"last counts":     {lateCounts, 2 * time.Second, false, "replaced"},
		"partition":       {lateCounts + 1, 0, false, "copy"},
		"frozen agent":    {1, time.Minute, false, "copy"},
		"restarted agent": {1, 0, true, "copy"},
	} {
		t.Run(title, func(t *testing.T) {
			w := newWorld(t)
			lost := w.disconnect("h1")
			w.Choose(w, w.create(Restoring, "h2"))
			w.expect("h2")
			period := volumes.LastPeriod(lost.Found.Record)
			if test.newPeriod {
				period = "new"
			}
			for range test.counts {
				w.now = w.now.Add(test.interval)
				lost.Found.Record = volumes.Count(lost.Found.Record, period, w.now)
			}
			w.disks["h1"] = lost
			for range 2 { // The disks suffice.
				w.expect("h2")
				w.expectState("h1", test.want)
				if found := w.Troubles(unreplicated); (len(found) == 1) != (test.want == "copy") {
					t.Errorf("the problems are %v", found)
				}
				if found := w.Troubles(func(string) bool { return true }); test.want == "copy" && (len(found) != 1 || found[0].Kind != "volume_former") {
					t.Errorf("the problems of a member's volume are %v", found)
				}
				w.Ledger = &Ledger{}
			}
			w.sync()
			w.Choose(w, w.create(Restoring, "h3"))
			w.expect("h3")
			w.expectState("h1", test.want)
		})
	}
}

// A restore that was never seen on its agent is abandoned, but its generation may have been used since a backup.
func TestAbandonedRestoreWithData(t *testing.T) {
	w := newWorld(t)
	g := w.create(Restoring, "h2")
	w.write("h2")
	late := w.disconnect("h2")
	g.Created, g.Seen = false, nil
	w.Abandon(w, g)
	w.disks["h2"] = late
	w.expect("h1")
	w.expectState("h2", "replaced")
}

func TestBackupFromBeforeRestore(t *testing.T) {
	w := newWorld(t)
	before := w.backUp()
	g := w.create(Restoring, "h2")
	during := w.backUp()
	before()
	w.expect("h1") // It isn't committed.
	during()
	w.sync()
	w.Choose(w, w.Find(w.ID(g)))
	w.expect("h2")
	for _, restore := range []func(){before, during} {
		late := w.disconnect("h2")
		restore()
		w.expect("was replaced by a later copy, which is not available")
		w.disks["h2"] = late
		w.expect("h2")
	}
}

// A later generation on an unmounted disk is not reported as unused.
func TestBackupFromBeforeRestoreWithMissingDisk(t *testing.T) {
	w := newWorld(t)
	restore := w.backUp()
	w.Choose(w, w.create(Restoring, "h2"))
	w.expect("h2")
	w.write("h2")
	mounted := w.snapshot("h2")
	w.disks["h2"].Found = &wire.FoundVolume{Id: mounted.Found.Id}
	restore()
	w.expect("h2 (generation 2, its disk may not be mounted)")
	if g := w.on("h2"); !w.IsHidden(g) || strings.Contains(w.Note(g), "delete") {
		t.Errorf("hidden: %t, note: %q", w.IsHidden(g), w.Note(g))
	}
	w.disks["h2"] = mounted
	w.expect("h2")
}

func TestBackupFromBeforeRestoreOfLostHost(t *testing.T) {
	w := newWorld(t)
	restore := w.backUp()
	lost := w.disconnect("h1")
	w.Choose(w, w.create(Restoring, "h2"))
	w.sync()
	w.write("h2")
	late := w.disconnect("h2")
	for _, isWritten := range []bool{false, true} {
		restore()
		w.disks, w.returning = map[string]*wire.VolumeCopy{"h1": proto.CloneOf(lost)}, []string{"h2"}
		w.expect("a later generation: h2")
		want := "h2"
		if isWritten {
			w.now, want = w.now.Add(volumes.ReturnTimeout), "written separately"
			w.expect("h1")
			w.write("h1")
		}
		w.disks["h2"], w.returning = late, nil
		w.expect(want)
	}
}

// The masters of the packages mark an agent as unreachable long before ReturnTimeout.
func TestUnreachableHostIsAwaited(t *testing.T) {
	w := newWorld(t)
	w.backUp()()
	w.returning = []string{"h2"}
	w.expect("a later generation: h2")
	w.now, w.returning, w.unreachable = w.now.Add(14*time.Second), nil, []string{"h2"}
	w.expect("a later generation: h2")
	w.now = w.now.Add(volumes.ReturnTimeout)
	w.expect("h1")
}

func TestUnreachableHostDoesNotDelayNewVolume(t *testing.T) {
	w := &world{T: t, Ledger: &Ledger{}, stored: map[string]*Entry{}, disks: map[string]*wire.VolumeCopy{}, unreachable: []string{"h2"}}
	w.sync()
	w.create(Current, "h1")
	w.expect("h1")
}

func TestConnectedHostLacksVolume(t *testing.T) {
	w := newWorld(t)
	w.disconnect("h1")
	w.expect("h1, which is not available")
	w.connected, w.unreachable = []string{"h1"}, []string{"h3"}
	w.expect("h1, which is connected but doesn't have it. If it was moved after a backup of the masters, start these hosts: h3")
	w.Choose(w, w.create(Restoring, "h2"))
	w.expect("h2")
	if got := w.Absence(w.on("h1")); !strings.Contains(got, "/data@1 was on h1, which is connected but doesn't have it") {
		t.Errorf("the replaced generation has the note %q", got)
	}
}

func TestDeletionOnGoneHost(t *testing.T) {
	w := newWorld(t)
	w.disconnect("h1")
	w.Delete(w, w.on("h1"))
	w.expectState("h1", "deleting")
	w.gone = []string{"h1"}
	w.sync()
	w.expectState("h1", "deleted")
}

// The record makes the agent stop a task that would otherwise keep writing, and prevent the deletion.
func TestDeletedCopyReturnsWithTask(t *testing.T) {
	w := newWorld(t)
	former := w.disconnect("h1")
	w.Choose(w, w.create(Restoring, "h2"))
	w.Delete(w, w.on("h1"))
	w.disks["h1"], former.Tasks = former, []string{"db"}
	w.expect("h2")
	w.expectState("h1", "deleting")
	if got := former.Found.Record.State; got != wire.DiskRecord_REPLACED {
		t.Errorf("the record on h1 is %v", got)
	}
}

func TestDeletionSparesClone(t *testing.T) {
	w := newWorld(t)
	clone := w.disconnect("h1")
	w.Delete(w, w.on("h1"))
	clone.AgentId, clone.Host = "h1", "h2"
	w.Observe(w, &wire.VolumesSynced{ClusterId: "c", Copies: []*wire.VolumeCopy{clone}})
	if original, copied := w.on("h1").State, w.on("h2").State; original != Deleting || copied == Deleting {
		t.Errorf("the original is %v, and the clone %v", original, copied)
	}
}

// Version 0.1.0 has stored no decisions, and its disks get records without a state.
func TestUpgrade(t *testing.T) {
	w := newWorld(t)
	former, g := w.on("h1"), w.create(Restoring, "h2")
	w.write("h2")
	former.State, former.Decision, former.Seen = Replaced, 0, nil
	g.State, g.Used, g.Seen = Current, true, nil
	upgrade := w.backUp()
	for _, start := range []func(){upgrade, func() { w.Ledger = &Ledger{} }} {
		for _, c := range w.disks {
			c.Found.Record = &wire.DiskRecord{Id: c.Found.Id, Name: name, Generation: c.Found.Record.Generation, Used: true}
		}
		start()
		w.expect("h2")
		w.expectState("h1", "replaced")
	}
}

// The state and the disk of h1 are from before a decision that only a replaced copy on h2 still shows.
func TestReplacedCopyShowsLaterDecision(t *testing.T) {
	for title, test := range map[string]struct {
		written bool
		// forgotten is the number of decisions for h1 that Marathon has forgotten when it chooses h2.
		forgotten int
	}{
		"written":             {written: true},
		"unused":              {},
		"forgotten decisions": {written: true, forgotten: 2},
	} {
		t.Run(title, func(t *testing.T) {
			w := newWorld(t)
			restore := w.backUp()
			for range test.forgotten {
				w.Choose(w, w.on("h1"))
				w.sync()
			}
			old := w.snapshot("h1")
			if test.forgotten > 0 {
				w.disconnect("h1")
				w.now = w.now.Add(time.Hour)
				restore()
			}
			w.Choose(w, w.create(Restoring, "h2"))
			if w.expect("h2"); test.written {
				w.write("h2")
				w.sync()
			}
			w.Choose(w, w.create(Restoring, "h3"))
			w.expect("h3")
			delete(w.disks, "h3")
			w.disks["h1"] = old
			restore()
			if w.expect("the disk of h2 shows that another copy was chosen later"); !w.IsDisputed(w.Current(name)) {
				t.Error("the volume is not reported as critical")
			}
			w.Choose(w, w.on("h1"))
			w.expect("h1")
		})
	}
}

// A decision gives up only the writes before it, even if later ones on a rolled-back disk have lower counters.
func TestPredecessorWrittenAfterRollback(t *testing.T) {
	w := newWorld(t)
	restore, old := w.backUp(), w.snapshot("h1")
	w.write("h1")
	w.write("h1")
	w.sync()
	w.Choose(w, w.create(Restoring, "h2"))
	w.sync()
	w.write("h2")
	chosen := w.disconnect("h2")
	w.disks["h1"], w.now = old, w.now.Add(time.Hour)
	restore()
	w.expect("h1")
	w.write("h1")
	w.disks["h2"] = chosen
	w.expect("written separately")
}

func TestSilenceOfVolumeInUse(t *testing.T) {
	w := newWorld(t)
	isSilentAfter := func(pause time.Duration) bool {
		w.now = w.now.Add(pause)
		w.sync()
		return w.Silence(w.on("h1"), w.now) != ""
	}
	if isSilentAfter(time.Hour) {
		t.Error("an unused volume is silent")
	}
	w.disks["h1"].Tasks = []string{"db"}
	if isSilentAfter(time.Hour) || isSilentAfter(20*time.Second) || !isSilentAfter(20*time.Second) {
		t.Error("expected silence only 30 seconds after the first report of the task")
	}
	if w.write("h1"); isSilentAfter(time.Second) {
		t.Error("the volume is silent although its counter has grown")
	}
}

// A cluster was restored on other hosts. Nobody has given up the data of a host that returns afterwards.
func TestLostCopyIsComparedWhenItReturns(t *testing.T) {
	w := newWorld(t)
	disk := w.disconnect("h1")
	w.on("h1").Lost = true
	w.expect("hasn't been restored yet")
	w.Choose(w, w.create(Restoring, "h2"))
	w.expect("h2")
	w.write("h2")
	if w.sync(); len(w.stored) != 1 {
		t.Errorf("the lost copy is still stored: %v", w.stored)
	}
	w.disks["h1"] = disk
	w.expect("copies that were written separately")
	w.Choose(w, w.on("h1"))
	w.expect("h1")
}

func TestLostCopyReturnsBeforeItsRestore(t *testing.T) {
	w := newWorld(t)
	disk := w.disconnect("h1")
	w.on("h1").Lost, w.disks["h1"] = true, disk
	if w.expect("h1"); w.on("h1").Lost {
		t.Error("the copy is still lost")
	}
}

func TestUnusedCopyIsNotCalledWritten(t *testing.T) {
	w := newWorld(t)
	w.Choose(w, w.create(Restoring, "h2"))
	w.expect("h2")
	w.disconnect("h1")
	w.disks["h2"].Found.HasFiles, w.disks["h2"].Found.Record.Used = true, true // by a restore
	disk := w.disconnect("h2")
	w.on("h2").Lost = true
	w.Choose(w, w.create(Restoring, "h3"))
	w.expect("h3")
	w.disks["h3"].Found.HasFiles, w.disks["h3"].Found.Record.Used = true, true
	w.sync()
	w.disks["h2"] = disk
	w.expect("created or restored separately")
}

// The disk of the first generation was away when that was replaced. A restore from a kit has removed its entry.
func TestGivenUpGenerationStaysReplaced(t *testing.T) {
	w := newWorld(t)
	first := w.disconnect("h1")
	w.Choose(w, w.create(Restoring, "h2"))
	w.expect("h2")
	w.write("h2")
	w.sync()
	w.disconnect("h2")
	w.forget(w, w.on("h1"))
	w.on("h2").Lost = true
	w.Choose(w, w.create(Restoring, "h3"))
	w.expect("h3")
	w.write("h3")
	w.disks["h1"] = first
	w.expect("h3")
	w.expectState("h1", "replaced")
}

func TestUncommittedGenerationIsNotCalledReplaced(t *testing.T) {
	w := newWorld(t)
	g := w.create(Restoring, "h2")
	w.disks["h2"].Found.HasFiles = true
	w.sync()
	w.Abandon(w, g)
	w.expect("h1")
	w.expectState("h2", "abandoned")
	w.Choose(w, g)
	w.expect("h2")
	w.Choose(w, w.on("h1"))
	w.expectState("h2", "replaced")
}

func TestDeletionOnInactiveAgent(t *testing.T) {
	w := newWorld(t)
	g := w.Current(name)
	w.Delete(w, g)
	for want, isPending := range []bool{true, false} {
		w.disks["h1"].Found.RecordPending = isPending
		if w.sync(); len(w.Request().Deletions) != want {
			t.Errorf("pending record %t: got the deletions %v", isPending, w.Request().Deletions)
		}
	}
	for _, host := range []string{"clone", "h1"} {
		w.Observe(w, &wire.VolumesSynced{ClusterId: "c", InactiveHosts: []*wire.VolumeHost{{AgentId: "h1", Host: host}}})
		if (g.State == Deleted) != (host == "h1") {
			t.Errorf("%s lacks the copy: got the state %v", host, g.State)
		}
	}
}
