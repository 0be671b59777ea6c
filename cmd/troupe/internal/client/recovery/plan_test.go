package recovery

import (
	"fmt"
	"math"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/restoreplan"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cmd/internal/restic"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/snapshotapi"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// testdata/format-1 has the kit and the repository of the first cluster in TestRestoreFromKit. All later versions must restore it.
func TestFormat1(t *testing.T) {
	hosttest.Long(t)
	if _, err := exec.LookPath("restic"); err != nil {
		hosttest.Need(t, "restic (.ci/setup)")
	}
	kit, err := snapshotapi.ReadKit("testdata/format-1/recovery.kit")
	if err != nil {
		t.Fatal(err)
	}
	kit.Target.Repository = filepath.Join("testdata", "format-1", "repository")
	agent, _ := proto.Marshal(&local.RegisteredAgent{Info: &mesos.AgentInfo{Hostname: new("new1"), Id: &mesos.AgentID{Value: new("S1")}}})
	present := statestore.Backup{Entries: []*local.Entry{{Key: keyAgent + "S1", Value: agent}}}
	plan, err := NewPlan(t.Context(), kit, present, Options{WaitFor: []string{"old2"}})
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := plan.Print(&out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`apps: 4, jobs: 1, secrets: 1, volumes: 5\)\nhosts: new1\n`,
		`/shop/cache +old1 +- +- +none: it has no snapshot`,
		`/shop/data +old1 +\w{8} +\w+ +restore 1KB`,
		`/shop/mail +old2 +\w{8} +\w+ +wait for its host`,
		`/shop/unused +old1 +- +- +create empty`,
		`changed since the snapshots of /shop/data, /shop/wal: secret shop/db`,
	} {
		if !regexp.MustCompile(want).MatchString(out.String()) {
			t.Errorf("the plan lacks %q:\n%s", want, &out)
		}
	}

	if strings.Contains(out.String(), "app /shop/db") {
		t.Errorf("the plan takes the restart for the new password for a change of the app:\n%s", &out)
	}

	if record := recordIn(plan.State.Entries); record.Settings.Repository != kit.Target.Repository || record.Recovery == nil {
		t.Errorf("after the restore from a moved repository, the masters have the record %v", record)
	}

	at := time.Unix(recordIn(plan.State.Entries).Recovery.Until, 0)
	if again, err := NewPlan(t.Context(), kit, plan.State, Options{At: at, Force: true}); err != nil || !strings.Contains(again.warnings[0], "already restored") {
		t.Errorf("a second restore to the same time: %v, %v", again, err)
	}

	other := statestore.Backup{Frameworks: plan.State.Frameworks}
	for _, entry := range plan.State.Entries {
		id := kit.DataKey.ID()
		other.Entries = append(other.Entries, &local.Entry{Key: entry.Key, Value: []byte(strings.ReplaceAll(string(entry.Value), id, strings.Repeat("0", len(id))))})
	}
	if _, err := NewPlan(t.Context(), kit, other, Options{}); err == nil || !strings.Contains(err.Error(), "another cluster") || strings.Contains(err.Error(), "--force") {
		t.Errorf("the kit of another cluster: %v", err)
	}
	if forced, err := NewPlan(t.Context(), kit, other, Options{Force: true, DryRun: true}); err != nil || !strings.Contains(fmt.Sprint(forced.warnings), "kit belongs to another") {
		t.Errorf("the kit of another cluster with --force: %v, %v", forced, err)
	}

	if _, err := NewPlan(t.Context(), kit, statestore.Backup{Entries: present.Entries, Frameworks: plan.State.Frameworks}, Options{}); err == nil ||
		!strings.Contains(err.Error(), "this cluster is not empty") {
		t.Errorf("a cluster with apps: %v", err)
	}
	plan, err = NewPlan(t.Context(), kit, statestore.Backup{Entries: present.Entries, Frameworks: plan.State.Frameworks}, Options{DryRun: true})
	if err != nil || !strings.Contains(plan.warnings[0], "this cluster is not empty") {
		t.Errorf("a dry run for a cluster with apps: %v, %v", plan, err)
	}
}

// lostPlan returns a plan in which all volumes with snapshots are lost. apps contains the names of each app's volumes.
func lostPlan(list []*snapshots.Snapshot, apps map[string]string) *Plan {
	p := &Plan{source: &snapshots.Snapshot{}, contents: &contents{apps: restoreplan.Definitions{}}}
	for id, names := range apps {
		app := &marathon.App{Container: &marathon.Container{}, Secrets: map[string]*marathon.SecretSource{"password": {Source: &id}}}
		for name := range strings.FieldsSeq(names) {
			app.Container.Volumes = append(app.Container.Volumes, &marathon.Volume{Persistent: &marathon.PersistentVolume{Name: &name}})
		}
		p.contents.apps[id] = app
	}
	for _, one := range list {
		if one.Volume != "" && last(list, one.Volume, math.MaxInt64) == one {
			p.contents.volumes = append(p.contents.volumes, &marathon.VolumeRecord{Name: one.Volume, Lost: true, Used: true})
		}
	}
	return p
}

// The restored definitions decide which volumes need one moment, whichever apps the snapshots name.
func TestVolumesOfAnApp(t *testing.T) {
	both, db := []string{"/data", "/wal"}, []string{"/db"}
	common := []*snapshots.Snapshot{{Id: "common", Volume: "/data", Time: 10, Together: both, Apps: db}, {Volume: "/wal", Time: 10, Together: both, Apps: db}}
	half := append(common[:2:2], &snapshots.Snapshot{Id: "half", Volume: "/data", Time: 20, Together: both, Apps: db})
	alone := append(common[:2:2], &snapshots.Snapshot{Id: "alone", Volume: "/data", Time: 20, Apps: db})
	for name, c := range map[string]struct {
		list                     []*snapshots.Snapshot
		volumes, source, warning string
	}{
		"one moment":                {common, "data wal", "common", "^$"},
		"saved in part":             {half, "data wal", "common", "^the later snapshot half of /data is not used[^\n]*$"},
		"saved in part, wal left":   {half, "data", "half", "^$"},
		"snapshots of wal are off":  {alone, "data wal", "alone", "^an app uses both /data and /wal.*--snapshot=common --together`$"},
		"no common moment":          {alone[1:], "data wal", "alone", "^an app uses both /data and /wal.*no snapshots of a common one$"},
		"the app has left a volume": {alone[1:], "data", "alone", "^$"},
	} {
		p := lostPlan(c.list, map[string]string{"/db": c.volumes})
		err := p.chooseVolumes(c.list, nil)
		data := p.volumes[slices.IndexFunc(p.volumes, func(v volume) bool { return v.Name == "/data" })]
		if err != nil || data.source.Id != c.source || !regexp.MustCompile(c.warning).MatchString(strings.Join(p.warnings, "\n")) {
			t.Errorf("%s: /data gets %s, with the warnings %q, %v", name, data.source.Id, p.warnings, err)
		}
	}
}

// One member of a set is restored with all its volumes, and Marathon empties the others.
func TestOneMemberIsRestored(t *testing.T) {
	for name, c := range map[string]struct {
		behind, present, want string
		rollsBack             bool
	}{
		"latest snapshot":           {want: "empty empty restore"},
		"lagging member":            {behind: "2", want: "empty restore empty"},
		"only lagging members":      {behind: "012", want: "empty empty restore"},
		"a member has survived":     {present: "0", want: "keep none: none:"},
		"all members have survived": {present: "012", want: "keep keep keep"},
		"rollback":                  {present: "01", rollsBack: true, want: "empty empty restore"},
	} {
		var list []*snapshots.Snapshot
		for _, volume := range []string{"/data-", "/wal-"} {
			for time, n := range []string{"0", "1", "2"} {
				list = append(list, &snapshots.Snapshot{Volume: volume + n, Time: int64(time + 1), Behind: strings.Contains(c.behind, n)})
			}
		}
		p := lostPlan(list, map[string]string{"/db": "data wal"})
		p.rollsBack, p.contents.apps["/db"].Members = c.rollsBack, new(int32(3))
		for _, v := range p.contents.volumes {
			v.Lost = !strings.Contains(c.present, v.Name[len(v.Name)-1:])
		}
		err := p.chooseVolumes(list, nil)
		var actions []string
		for _, v := range p.volumes {
			actions = append(actions, strings.Fields(strings.Replace(v.action(), "create empty:", "empty", 1))[0])
		}
		switches := switchedTogether(slices.DeleteFunc(p.volumes, func(v volume) bool { return !v.isRestored() }))
		if got := strings.Join(actions, " "); err != nil || got != c.want+" "+c.want || len(switches) > 1 || len(p.warnings) > 0 {
			t.Errorf("%s: %s in %d switches, with the warnings %q, %v", name, got, len(switches), p.warnings, err)
		}
	}
}

// The plan names the changes that affect the restored apps, and advises no time at which one of their volumes has no snapshot yet.
func TestChangesSinceSnapshots(t *testing.T) {
	list := []*snapshots.Snapshot{{Time: 5}, {Volume: "/old", Time: 10, Apps: []string{"/db"}}, {Volume: "/mail", Time: 20}, {Time: 28}, {Volume: "/new", Time: 30}}
	at := "--at=" + regexp.QuoteMeta(formatTime(20))
	for volume, want := range map[string]string{
		"old": `^changed since the snapshots of /old: secret db.*` + at + `\n.* of /old: app /db.*` + at + `\n.* of /mail: secret mail.*` + at + `$`,
		"new": `^changed since the snapshots of /mail: secret mail[^\n]*set.$`,
	} {
		p, changed := lostPlan(list, map[string]string{"/db": volume, "/mail": "mail"}), time.Unix(25, 0)
		p.contents.secrets = map[string]*local.StoredSecret{"db": {ChangedNanos: changed.UnixNano()}, "mail": {ChangedNanos: changed.UnixNano()}}
		p.contents.apps["/db"].VersionInfo = &marathon.VersionInfo{LastConfigChangeAt: new(changed.Format(time.RFC3339))}
		if err := p.chooseVolumes(list, nil); err != nil || !regexp.MustCompile(want).MatchString(strings.Join(p.warnings, "\n")) {
			t.Errorf("/db uses /%s: the warnings are %q, %v", volume, p.warnings, err)
		}
	}
}

func TestPlanNamesAnEmptiedVolume(t *testing.T) {
	p := &Plan{Resumed: true, contents: &contents{volumes: []*marathon.VolumeRecord{{Name: "/data", Lost: true}}}}
	list := []*snapshots.Snapshot{{Id: "full", Volume: "/data", Time: 10, Bytes: 900}, {Volume: "/data", Time: 20}}
	if err := p.chooseVolumes(list, nil); err != nil || len(p.warnings) != 1 || !strings.Contains(p.warnings[0], "--snapshot=full`") {
		t.Errorf("the warnings are %q, %v", p.warnings, err)
	}
}

func TestClustersAreNotMixed(t *testing.T) {
	p, list := &Plan{}, []*snapshots.Snapshot{
		{Volume: "/mail", Owner: "old"}, {Owner: "new"}, {Volume: "/data", Owner: "new"}, {Volume: "/data", Owner: "old"},
	}
	if own := p.ofOneCluster(list[:3]); len(own) != 3 || len(p.warnings) != 0 {
		t.Errorf("after a usual restore, the plan uses %v with the warnings %q", own, p.warnings)
	}
	if own := p.ofOneCluster(list); len(own) != 3 || own[2] != list[2] || len(p.warnings) != 1 {
		t.Errorf("the plan uses %v with the warnings %q", own, p.warnings)
	}
}

func TestOtherClusterHasWrittenFirst(t *testing.T) {
	p, list := &Plan{since: 20}, []*snapshots.Snapshot{{Volume: "/a", Owner: "old", Time: 10}, {Volume: "/a", Owner: "other", Time: 30}, {Owner: "new", Time: 40}}
	if own := p.ofOneCluster(list); last(own, "/a", 40) != list[0] || len(p.warnings) != 1 {
		t.Errorf("the plan uses %v with the warnings %q", own, p.warnings)
	}
}

func TestRestoredClusterHasSavedNoState(t *testing.T) {
	p, list := &Plan{}, []*snapshots.Snapshot{
		{Owner: "old", Time: 10}, {Volume: "/data", Owner: "old", Time: 10}, {Id: "later", Volume: "/data", Owner: "restored", Time: 20},
	}
	if own := p.ofOneCluster(list); len(own) != 2 || len(p.warnings) != 1 || !strings.Contains(p.warnings[0], "`troupe volume restore /data --snapshot=later`") {
		t.Errorf("the plan uses %v with the warnings %q", own, p.warnings)
	}
}

func TestDrillWithoutJobs(t *testing.T) {
	for name, want := range map[string]int{"chronos": 1, "marathon": 0} {
		framework := &local.FrameworkData{Framework: name}
		if err := adaptChronos(framework, true); err != nil || len(framework.Entries) != want {
			t.Errorf("%s has the entries %v, %v", name, framework.Entries, err)
		}
	}
}

// Without --force, a repeated restore would keep the files that it was meant to roll back.
func TestNextStep(t *testing.T) {
	for rolledBack, want := range map[bool]string{false: "without --force", true: "with the same flags"} {
		plan := Plan{volumes: []volume{{}, {rolledBack: rolledBack}}}
		if got := plan.NextStep(); !strings.Contains(got, want) {
			t.Errorf("rolled back: %t: got %q, want %q in it", rolledBack, got, want)
		}
	}
}

func TestPlanNamesHostPaths(t *testing.T) {
	p := &Plan{contents: &contents{apps: map[string]*marathon.App{"/db": {Container: &marathon.Container{Volumes: []*marathon.Volume{
		{HostPath: new("/srv/db"), Mode: new("RW")}, {HostPath: new("/srv/settings"), Mode: new("RO")}, {HostPath: new("data"), Mode: new("RW")},
	}}}}}}
	record, _ := proto.Marshal(&snapshots.Record{Recovery: &snapshots.Recovery{Until: 1}})
	p.State.Entries = []*local.Entry{{Key: snapshots.RegistryKey, Value: record}}
	p.findHostPaths([]*snapshots.Snapshot{{Id: "older", Path: "/srv/db"}, {Id: "last", Path: "/srv/db"}, {Id: "other", Path: "/srv/other"}})
	if len(p.warnings) != 1 || !strings.Contains(p.warnings[0], "/db writes to the host path /srv/db") ||
		!strings.Contains(p.warnings[0], "troupe snapshot restore last ") {
		t.Errorf("the warnings are %q", p.warnings)
	}
	if paths := recordIn(p.State.Entries).Recovery.HostPaths; len(paths) != 1 || paths[0].Path != "/srv/db" {
		t.Errorf("the state has the paths %v", paths)
	}
}

func TestDrillOnARunningClusterWarns(t *testing.T) {
	running := map[string]*marathon.App{"/db": {}}
	for name, c := range map[string]struct {
		current  contents
		drill    bool
		warnings int
	}{
		"running":       {contents{apps: running, record: &snapshots.Record{}}, true, 1},
		"no drill":      {contents{apps: running, record: &snapshots.Record{}}, false, 0},
		"empty":         {contents{record: &snapshots.Record{}}, true, 0},
		"earlier drill": {contents{apps: running, record: &snapshots.Record{Recovery: &snapshots.Recovery{Drill: true}}}, true, 0},
	} {
		var p Plan
		if p.warnOfDrill(&c.current, c.drill); len(p.warnings) != c.warnings {
			t.Errorf("%s: %q", name, p.warnings)
		}
	}
}

func TestInterruptedRollbackIsNotFinished(t *testing.T) {
	chosen, newest := &snapshots.Snapshot{Id: "chosen", Volume: "/data", Time: 10}, &snapshots.Snapshot{Id: "newest", Volume: "/data", Time: 20}
	volumes := func(id string) []volume {
		return []volume{{VolumeRecord: &marathon.VolumeRecord{Name: "/data", Id: id}, source: chosen}}
	}
	record, _ := proto.Marshal(&snapshots.Record{Settings: &snapshots.Settings{Secret: "target"}, Recovery: &snapshots.Recovery{Until: 15}})
	first := Plan{rollsBack: true, volumes: volumes("saved"), State: statestore.Backup{Entries: []*local.Entry{{Key: snapshots.RegistryKey, Value: record}}}}
	first.noteOutdated([]*marathon.VolumeRecord{{Name: "/data", Id: "present"}})
	for id, finished := range map[string]bool{"saved": false, "present": false, "restored": true} {
		p := Plan{Resumed: true, volumes: volumes(id), contents: &contents{record: recordIn(first.State.Entries)}}
		all := &snapshots.Status{Settings: p.contents.record.Settings, Snapshots: []*snapshots.Snapshot{chosen, newest}}
		if err := p.checkRepetition(t.Context(), restic.Repository{}, all, statestore.Backup{}, false); err != nil || p.finished != finished {
			t.Errorf("with the %s generation: finished is %t, error %v", id, p.finished, err)
		}
		if err := p.checkOutdated(); (err == nil) != finished || err != nil && !strings.Contains(err.Error(), "--snapshot=chosen") {
			t.Errorf("with the %s generation: %v", id, err)
		}
	}
}

// The state of time 10 has generation 5. A snapshot of generation 6 is outdated only if the volume has returned to 5 after it.
func TestSnapshotOfReplacedGeneration(t *testing.T) {
	for one, warns := range map[*snapshots.Snapshot]bool{{Generation: 4, Time: 9}: true, {Generation: 4, Time: 11}: true, {Generation: 6, Time: 9}: true, {Generation: 6, Time: 11}: false} {
		one.Volume, one.PersistenceId = "/data", "other"
		list := []*snapshots.Snapshot{one}
		p := lostPlan(list, nil)
		p.source.Time, p.contents.volumes[0].Generation = 10, 5
		if err := p.chooseVolumes(list, nil); err != nil || strings.Contains(fmt.Sprint(p.warnings), "had replaced") != warns {
			t.Errorf("%v: got %q, %v", one, p.warnings, err)
		}
	}
}
