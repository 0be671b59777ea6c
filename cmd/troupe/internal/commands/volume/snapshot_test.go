package volume

import (
	"archive/tar"
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/restoreplan"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/volumes"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// The present definitions decide which volumes a restore of /data includes.
func TestVolumesOfARestore(t *testing.T) {
	both := []string{"/data", "/log"}
	status := &snapshots.Status{Snapshots: []*snapshots.Snapshot{
		{Volume: "/data", Time: 10, Together: both}, {Volume: "/log", Time: 10, Together: both}, {Volume: "/archive", Time: 10},
		{Volume: "/added", Time: 20}, {Volume: "/foreign", Time: 10, Owner: "other"}, {Volume: "/formerly-live", Time: 10, Live: true},
	}}
	for name, c := range map[string]struct {
		apps []string // the volumes of each one
		// The results without a flag and with --together: the volumes, or a part of the refusal.
		plain, together string
	}{
		"one volume":          {[]string{"data"}, "/data", "/data"},
		"two volumes":         {[]string{"data log"}, "also use /log. Add --together", "/data /log"},
		"through another app": {[]string{"data log", "log archive"}, "also use /archive, /log. Add", "/data /archive /log"},
		"never saved":         {[]string{"data log off"}, "also use /off, without", "also use /off, without"},
		"added later":         {[]string{"data added"}, "also use /added, without", "also use /added, without"},
		"of another cluster":  {[]string{"data foreign"}, "also use /foreign, without", "also use /foreign, without"},
		"formerly live":       {[]string{"data formerly-live"}, "also use /formerly-live, without", "also use /formerly-live, without"},
		"live":                {[]string{"data live", "live archive"}, "/data", "/data"},
		"given to another":    {[]string{"data", "log"}, "/data", "/data"},
		"deleted app":         {nil, "also use /log. Add --together", "/data /log"},
	} {
		users := restoreplan.Definitions{}
		for i, found := range c.apps {
			container := &pb.Container{}
			for volume := range strings.FieldsSeq(found) {
				container.Volumes = append(container.Volumes, &pb.Volume{Persistent: &pb.PersistentVolume{Name: &volume, Backup: &pb.VolumeBackup{Live: new(volume == "live")}}})
			}
			users["/app"+strconv.Itoa(i)] = &pb.App{Container: container}
		}
		for options, want := range map[snapshotOptions]string{{}: c.plain, {together: true}: c.together, {alone: true}: "/data"} {
			restores, err := options.restores(status, users, volumes.Restore{Name: "/data", Snapshot: status.Snapshots[0]})
			var names []string
			for _, r := range restores {
				names = append(names, r.Name)
			}
			if err == nil && strings.Join(names, " ") != want || err != nil && (want[0] == '/' || !strings.Contains(err.Error(), want)) {
				t.Errorf("%s, %+v: got %v, %v; want %s", name, options, names, err, want)
			}
		}
	}
}

// After a restore was undone, the latest snapshot can have the files of the abandoned generation.
func TestSnapshotOfAnotherGeneration(t *testing.T) {
	volumes := []marathonapi.Volume{{ID: "/data", Name: "/data", PersistenceID: "first"}, {ID: "/data@2", Name: "/data", PersistenceID: "second"}}
	for id, warns := range map[string]bool{"first": false, "second": true} {
		var out strings.Builder
		if warnOfGeneration(&out, volumes, &snapshots.Snapshot{Volume: "/data", PersistenceId: id}); (out.Len() > 0) != warns {
			t.Errorf("a snapshot of the %s generation: got %q", id, &out)
		}
	}
}

// After a volume was deleted and created again, its latest snapshot has none of the former data.
func TestSnapshotOfRecreatedVolume(t *testing.T) {
	for name, c := range map[string]struct {
		generations string // of the snapshots, oldest first
		restored    bool
		created     int64 // of generation b; the snapshots are taken at the times 10, 11, …
		want        string
	}{
		"recreated":      {"aabb", false, 11, "--snapshot=1`"},
		"restored":       {"aabb", true, 11, ""},
		"one generation": {"bb", false, 5, ""},
		"undone restore": {"bab", false, 5, ""},
		"undone restore without earlier snapshots": {"ab", false, 5, ""},
	} {
		status := &snapshots.Status{Settings: &snapshots.Settings{}}
		for i, id := range c.generations {
			status.Snapshots = append(status.Snapshots, &snapshots.Snapshot{Id: strconv.Itoa(i), Volume: "/data", PersistenceId: string(id), Time: int64(10 + i)})
		}
		var out strings.Builder
		current := marathonapi.Volume{ID: "/data", PersistenceID: "b", Restored: c.restored, CreatedAt: time.Unix(c.created, 0).UTC().Format(time.RFC3339)}
		warned := warnOfNewStart(&out, []marathonapi.Volume{current}, status, status.Snapshots[len(c.generations)-1])
		if warned != (c.want != "") || !strings.Contains(out.String(), c.want) {
			t.Errorf("%s: got %t, %q", name, warned, &out)
		}
	}
}

// After the files of a volume were removed, a restore names the last snapshot with them, and a backup keeps the archive with them.
func TestEmptiedVolume(t *testing.T) {
	for latest, want := range map[int64]bool{0: true, 500: false} {
		status := &snapshots.Status{}
		for i, size := range []int64{900, 1000, latest} {
			status.Snapshots = append(status.Snapshots, &snapshots.Snapshot{Id: strconv.Itoa(i), Volume: "/data", Bytes: size})
		}
		var out strings.Builder
		if got := warnOfEmptied(&out, status, status.Snapshots[2]); got != want || strings.Contains(out.String(), "--snapshot=1`") != want {
			t.Errorf("snapshot of %d bytes: got %t, %q", latest, got, &out)
		}

		name := filepath.Join(t.TempDir(), "db.tar")
		out.Reset()
		for _, size := range []int64{1000, latest} {
			if _, err := save(&out, name, strings.NewReader(strings.Repeat("x", int(size)))); err != nil {
				t.Fatal(err)
			}
		}
		_, kept, _ := strings.Cut(strings.TrimSpace(out.String()), "is kept as ")
		if content, _ := os.ReadFile(kept); (len(content) == 1000) != want {
			t.Errorf("archive of %d bytes: %d bytes are kept, with the output %q", latest, len(content), &out)
		}
	}
}

// The sizes of these archives are too similar for save to notice the difference.
func TestEmptyBackupReplacesNoFiles(t *testing.T) {
	archiveOf := func(kind byte) []byte {
		var archive bytes.Buffer
		writer := tar.NewWriter(&archive)
		if err := writer.WriteHeader(&tar.Header{Name: "rows", Typeflag: kind}); err != nil || writer.Close() != nil {
			t.Fatal(err)
		}
		return archive.Bytes()
	}
	empty, full := archiveOf(tar.TypeDir), archiveOf(tar.TypeReg)
	for name, c := range map[string]struct {
		former, next    []byte
		refused, warned bool
	}{
		"emptied":     {full, empty, true, false},
		"new file":    {nil, empty, false, true},
		"still empty": {empty, empty, false, true},
		"files":       {full, full, false, false},
	} {
		file := filepath.Join(t.TempDir(), "db.tar")
		if c.former != nil {
			if err := os.WriteFile(file, c.former, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		var out strings.Builder
		whole, err := checkEmpty(&out, bytes.NewReader(c.next), file, "/data")
		if (err != nil) != c.refused || (out.Len() > 0) != c.warned {
			t.Errorf("%s: got %v, %q", name, err, &out)
		} else if err == nil {
			if content, _ := io.ReadAll(whole); !bytes.Equal(content, c.next) {
				t.Errorf("%s: the archive has changed", name)
			}
		}
	}
}

func TestSnapshotOfLaggingMemberNeedsConfirmation(t *testing.T) {
	status := &snapshots.Status{Settings: &snapshots.Settings{}, Snapshots: []*snapshots.Snapshot{
		{Id: "aaaaaaaa", Volume: "/db-0", Time: 1}, {Id: "bbbbbbbb", Volume: "/db-0", Time: 2, Behind: true}, {Id: "cccccccc", Volume: "/db-1", Time: 3, Behind: true},
	}}
	for _, c := range []struct {
		name, want string
		options    snapshotOptions
	}{
		{"/db-0", "aaaaaaaa", snapshotOptions{choice: "latest"}},
		{"/db-0", "", snapshotOptions{choice: "bbbbbbbb"}},
		{"/db-1", "", snapshotOptions{choice: "latest"}},
		{"/db-1", "cccccccc", snapshotOptions{choice: "latest", yes: true}},
	} {
		if one, err := c.options.choose(status, c.name); one.GetId() != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%+v: got %v, %v", c, one, err)
		}
	}
}

func TestLatestIsOfCurrentGeneration(t *testing.T) {
	status := &snapshots.Status{Settings: &snapshots.Settings{}}
	for i, generation := range []string{"good", "good", "rejected", "lagging"} {
		status.Snapshots = append(status.Snapshots, &snapshots.Snapshot{Id: strconv.Itoa(i), Volume: "/data", PersistenceId: generation, Behind: i == 3})
	}
	for _, c := range []struct {
		current, choice, want string
		lost                  bool
	}{
		{"good", "latest", "1", false}, {"good", "2", "2", false}, {"good", "2020-01-01 10:00", "2", false},
		{"good", "latest", "2", true}, {"unsaved", "latest", "2", false}, {"lagging", "latest", "2", false},
	} {
		volumes := []marathonapi.Volume{{ID: "/data@2", Name: "/data", PersistenceID: "rejected"}, {ID: "/data", Name: "/data", PersistenceID: c.current, Lost: c.lost}}
		o := snapshotOptions{choice: c.choice}
		if one, err := o.choose(o.candidates(status, volumes), "/data"); one.GetId() != c.want {
			t.Errorf("%+v: got %v, %v", c, one, err)
		}
	}
}
