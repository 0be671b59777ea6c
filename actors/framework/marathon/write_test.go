package marathon_test

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/framework/marathon/stored"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/version"
)

func (w *world) state() *stored.State { return stored.NewState(w.everything().Entries) }

func (w *world) storedApp(t *testing.T, id string) *pb.AppRecord {
	t.Helper()
	record := &pb.AppRecord{}
	if err := w.state().Read("marathon/app"+id, record); err != nil || record.Id == nil {
		t.Fatalf("no record for %s: %v", id, err)
	}
	return record
}

// replaceApp stores a record as an earlier version does.
func (w *world) replaceApp(record *pb.AppRecord) {
	key := "marathon/app" + record.GetId()
	maps.DeleteFunc(w.kept, func(entry string, _ []byte) bool { return stored.RecordKey(entry) == key })
	w.kept[key], _ = proto.Marshal(record)
}

// checkStoredVersions fails if the scheduler has modified a version without storing it.
func (w *world) checkStoredVersions(t *testing.T) {
	t.Helper()
	if w.scheduler == nil || len(w.held) > 0 {
		return
	}
	for _, record := range w.scheduler.Histories() {
		got := w.storedApp(t, record.GetId())
		if !slices.EqualFunc(got.Versions, record.Versions, isSame) || !maps.Equal(got.Authors, record.Authors) {
			t.Errorf("the store has %.2000v, and the scheduler %.2000v", got, record)
		}
	}
}

func isSame[M proto.Message](a, b M) bool { return proto.Equal(a, b) }

// shop is a Compose project whose services share a configuration file.
type shop struct {
	world
	services int
	file     string
}

const formerRelease = "0.4.0+6"

// newShop starts Marathon next to a server with this version.
func newShop(t *testing.T, services, fileSize int, server string) *shop {
	w := &shop{services: services, file: strings.Repeat("#", fileSize)}
	w.t, w.settings = t, marathon.Config{PublishReferences: true, PinImages: true, MaxWrite: 24 << 20}
	w.caller = &local.Caller{Principal: "pipeline", Rights: rights.Levels(map[string]rights.Level{"/": rights.Admin})}
	w.isUpgrading = true
	w.start(false)
	w.reportServer(server)
	return w
}

func (w *shop) reportServer(reported string) {
	servers := []*local.ServerVersion{{Name: "master", Address: "10.0.0.2:5050", Version: reported}}
	w.receive(client, &local.ClusterVersions{Servers: servers, UsualVersion: reported})
}

// apply deploys a revision, and returns its refusal.
func (w *shop) apply(n int) *pb.Refused {
	w.see(w.rt.Advance(time.Minute))
	w.sent = nil
	w.out.Reset()
	w.receive(client, &pb.FindRevisions{Group: "/shop", NewKey: true})
	request := &pb.StartOperation{
		Settings: &pb.ChangeApps{Images: []string{fmt.Sprintf("web:%d@sha256:%064d", n, n)}},
		Revision: &pb.RevisionRequest{Group: "/shop", Key: lastSent[*pb.RevisionsFound](&w.world).Key},
	}
	for service := range w.services {
		id := fmt.Sprint("/shop/s", service)
		request.Revision.Apps = append(request.Revision.Apps, id)
		request.Changes = append(request.Changes, &pb.AppChange{Whole: true, App: &pb.App{
			Id: &id, Instances: new(int32(0)), Cmd: new(fmt.Sprint("serve --password=hunter", n)),
			Container: &pb.Container{
				Type: new("DOCKER"), Docker: &pb.Docker{Image: new(fmt.Sprint("web:", n))},
				Volumes: []*pb.Volume{{ContainerPath: new("/etc/site.conf"), Content: &w.file}},
			},
		}})
	}
	w.receive(client, request)
	return lastSent[*pb.Refused](&w.world)
}

func (w *shop) deploy(first, last int) {
	w.t.Helper()
	for n := first; n <= last; n++ {
		if refused := w.apply(n); refused != nil {
			w.t.Fatalf("deployment %d: %v", n, refused)
		}
	}
}

// copies counts the occurrences of a text in the store.
func (w *world) copies(text string) (n int) {
	for _, value := range w.kept {
		n += bytes.Count(value, []byte(text))
	}
	return n
}

func TestDeploymentWritesOnlyItsChanges(t *testing.T) {
	hosttest.Long(t)
	checkWrites(t, 60) // more than the versions that an app keeps
}

func TestWritesAfterManyDeployments(t *testing.T) {
	hosttest.Slow(t, "simulation")
	checkWrites(t, 500)
}

func checkWrites(t *testing.T, deployments int) {
	w := newShop(t, 30, 29_000, version.Reported())
	bytesOf := func(n int) int {
		before := w.written
		w.deploy(n, n)
		return w.written - before
	}
	w.deploy(1, 1)
	second := bytesOf(2)
	w.deploy(3, deployments/2)
	w.clock = 24 * time.Hour
	w.start(true)
	w.reportServer(version.Reported())
	w.deploy(deployments/2+1, deployments-1)
	last := bytesOf(deployments)
	t.Logf("the second deployment writes %d bytes, and the last %d", second, last)
	if second >= 2*len(w.file) || last > second*12/10 {
		t.Error("a deployment writes more than it changes")
	}
	if got := w.copies(w.file); got != 1 {
		t.Errorf("the store has %d copies of the file", got)
	}
	if record := w.storedApp(t, "/shop/s7"); len(record.Versions) != 50 || len(record.Authors) != 50 || len(record.Images) != 50 {
		t.Errorf("got %d versions, %d authors and %d images, want 50", len(record.Versions), len(record.Authors), len(record.Images))
	}
	w.checkStoredVersions(t)
}

// The migration waits for the last server. It continues after a failover at each of its steps, which are small.
func TestMigrationSurvivesFailovers(t *testing.T) {
	w := newShop(t, 2, 0, formerRelease)
	for n := range 6 {
		w.file = strings.Repeat(fmt.Sprint(n), 200<<10)
		w.deploy(n, n)
	}
	w.start(true)
	w.reportServer(formerRelease)
	isSplit := func(key string) bool { return strings.HasPrefix(key, "marathon/2/") }
	if slices.ContainsFunc(slices.Collect(maps.Keys(w.kept)), isSplit) {
		t.Fatal("the earlier server can't read the state")
	}
	original, want := maps.Clone(w.kept), []*pb.AppRecord{w.storedApp(t, "/shop/s0"), w.storedApp(t, "/shop/s1")}
	var migrated []string
	for steps, isDone := 0, false; !isDone; steps++ {
		w.kept = maps.Clone(original)
		w.start(true)
		w.slow = true
		w.reportServer(version.Reported())
		for range steps {
			change := w.held[0]
			if w.held = w.held[1:]; proto.Size(change) > 1<<20 {
				t.Errorf("a step writes %d KB", proto.Size(change)>>10)
			}
			w.receive(store, w.keep(change))
		}
		isDone = len(w.held) == 0
		if isDone && steps < 3 {
			t.Errorf("the migration has only %d steps", steps)
		}
		w.slow, w.held = false, nil
		w.start(true)
		w.reportServer(version.Reported())
		if got := w.scheduler.Histories(); !slices.EqualFunc(got, want, isSame) {
			t.Fatalf("the apps have changed in a failover after %d steps", steps)
		}
		w.checkStoredVersions(t)
		keys := slices.Sorted(maps.Keys(w.kept))
		if migrated == nil {
			migrated = keys
		}
		if !slices.Equal(keys, migrated) || w.copies(w.file) != 1 {
			t.Fatalf("after a failover after %d steps, got the keys %q, want %q", steps, keys, migrated)
		}
	}
}

// During an upgrade, each change still writes all versions. One that the store can't take has no effect, and works after the upgrade.
func TestOversizedChangeIsRefused(t *testing.T) {
	w := newShop(t, 4, 200<<10, formerRelease)
	w.settings.MaxWrite = 4 << 20
	w.start(true)
	w.reportServer(formerRelease)
	w.deploy(1, 4)
	before := w.storedApp(t, "/shop/s0")
	if refused := w.apply(5); !strings.Contains(refused.GetMessage(), "over the limit of 4 MB; change fewer apps at once, or upgrade master at 10.0.0.2") {
		t.Fatalf("got %v, want a refusal", refused)
	}
	if !proto.Equal(before, w.storedApp(t, "/shop/s0")) {
		t.Error("the refused change has modified an app")
	}
	w.reportServer(version.Reported())
	w.deploy(5, 10)

	large := &pb.App{Id: new("/large"), Cmd: new("serve"), Labels: map[string]string{"note": strings.Repeat("x", 5<<20)}}
	w.receive(client, &pb.ChangeApps{Changes: []*pb.AppChange{{App: large}}})
	if refused := lastSent[*pb.Refused](&w.world); !strings.HasSuffix(refused.GetMessage(), "6 MB of definitions, over the limit of 4 MB; change fewer apps at once") {
		t.Errorf("got %v, want a refusal", refused)
	}
}

func TestDeletedHistoryLeavesNoCopy(t *testing.T) {
	for _, server := range []string{formerRelease, version.Reported()} {
		w := newShop(t, 2, 100, server)
		w.deploy(1, 3)
		w.receive(client, &pb.DeleteHistory{Group: "/shop"})
		if got := lastSent[*pb.HistoryFound](&w.world).Names; len(got) != 2 || len(w.storedApp(t, "/shop/s0").Versions) != 3 {
			t.Errorf("%s: existing apps have lost their history; it remains for %q", server, got)
		}
		w.receive(client, &pb.ChangeGroup{Kind: pb.AppChange_DELETE, Group: &pb.GroupChange{Id: "/shop"}})
		if w.copies("hunter") == 0 {
			t.Errorf("%s: a plain deletion has removed the history", server)
		}
		w.receive(client, &pb.DeleteHistory{Group: "/shop"})
		if got := lastSent[*pb.HistoryFound](&w.world).Names; len(got) > 0 || w.copies("hunter")+w.copies(w.file) > 0 {
			t.Errorf("%s: the history of %q remains in %q", server, got, slices.Sorted(maps.Keys(w.kept)))
		}
		w.clock = time.Hour
		w.start(true)
		w.reportServer(server)
		w.deploy(4, 4)
		if got := len(w.storedApp(t, "/shop/s0").Versions); got != 1 {
			t.Errorf("%s: the new app has %d versions", server, got)
		}
	}
}
