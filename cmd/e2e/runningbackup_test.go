package e2e

import (
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

var backups = flag.Int("backups", 20, "number of archives and of snapshots that tests restore")

// onFileSystems runs a test with the volume "data" on host1, once with copies and once with clones.
func onFileSystems(t *testing.T, agentFlags []string, test func(*testing.T, *volumeCluster)) {
	for _, kind := range []string{"ext4", "xfs"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			image := filepath.Join(t.TempDir(), "disk.img")
			c := startVolumeCluster(t, agentFlags...)
			directory := filepath.Join(c.workDirs["host1"], "volumes")
			script := `truncate --size=2G "$1" && mkfs.$0 -q "$1" && mkdir -p "$2" && mount -o loop "$1" "$2"`
			if output, err := exec.Command("sh", "-c", script, kind, image, directory).CombinedOutput(); err != nil {
				hosttest.Need(t, "to mount "+kind+": "+string(output))
			}
			t.Cleanup(func() { syscall.Unmount(directory, syscall.MNT_DETACH) })
			c.succeeds("", "volume", "create", "data", "--host=host1")
			test(t, c)
		})
	}
}

// Each transaction keeps the sum of all balances, and has a random row that spreads it over the file.
const transfers = `sqlite3 files/db 'PRAGMA journal_mode=WAL; CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance, filler); CREATE TABLE log (id);
INSERT INTO accounts SELECT value, 0, randomblob(2000) FROM generate_series(0, 9999)' && touch files/ready &&
yes 'BEGIN; UPDATE accounts SET balance = balance + 1 WHERE id = (SELECT abs(random()) % 10000); INSERT INTO log VALUES (1); COMMIT;' |
nice sqlite3 -cmd 'PRAGMA synchronous=OFF' -cmd 'PRAGMA wal_autocheckpoint=50' files/db`

func (c *volumeCluster) runSQLite() {
	c.succeeds("", "app", "run", "db", "--file="+writeTemporary(c.t, []byte(`{"mem": 64, "portDefinitions": [], `+startedOnce+`}`)),
		"--volume=data:files", "--command="+transfers)
	c.await("", "exec", "db", "--", "test", "-e", "files/ready")
}

// checkSQLite returns the number of transactions in a consistent database, and removes its directory.
func checkSQLite(t *testing.T, directory string) int {
	defer os.RemoveAll(directory)
	output, err := exec.Command("sqlite3", directory+"/db", "PRAGMA integrity_check",
		"SELECT sum(balance) - (SELECT count(*) FROM log) FROM accounts", "SELECT count(*) FROM log").CombinedOutput()
	text, consistent := strings.CutPrefix(string(output), "ok\n0\n")
	if err != nil || !consistent {
		t.Fatalf("the restored database is inconsistent: %v: %s", err, output)
	}
	count, _ := strconv.Atoi(strings.TrimSpace(text))
	return count
}

// setUpSnapshots returns the path of the kit.
func (c *volumeCluster) setUpSnapshots() string {
	needProgram(c.t, "restic")
	folder := c.t.TempDir()
	c.succeeds("", "snapshot", "setup", "--to="+folder+"/repository", "--kit="+folder+"/recovery.kit")
	return folder + "/recovery.kit"
}

// unpackSnapshot returns a directory with the files of a snapshot.
func unpackSnapshot(t *testing.T, kit, id string) string {
	directory := t.TempDir()
	if output, err := resticWith(t, kit, "restore", id, "--target="+directory).CombinedOutput(); err != nil {
		t.Fatalf("restore %s: %v: %s", id, err, output)
	}
	return directory + "/data"
}

func TestBackupsOfRunningSQLite(t *testing.T) {
	hosttest.Slow(t, "snapshots")
	t.Parallel()
	hosttest.NeedRoot(t, "to mount disks")
	onFileSystems(t, nil, func(t *testing.T, c *volumeCluster) {
		c.runSQLite()
		var counts []int
		for range *backups {
			directory := t.TempDir()
			c.succeeds("were paused", "volume", "backup", "data", directory+"/db.tar", "--max_pause=1mins")
			if output, err := exec.Command("tar", "-xf", directory+"/db.tar", "-C", directory).CombinedOutput(); err != nil {
				t.Fatal(err, string(output))
			}
			counts = append(counts, checkSQLite(t, directory))
		}
		kit := c.setUpSnapshots()
		for range *backups {
			c.succeeds(`of /data .* pause: \d`, "snapshot", "create", "data")
			counts = append(counts, checkSQLite(t, unpackSnapshot(t, kit, c.lastSnapshotOf("data"))))
		}
		if !slices.IsSorted(counts) || counts[0] == counts[len(counts)-1] {
			t.Errorf("the app hasn't continued; the backups have %v transactions", counts)
		}
		c.succeeds("", "app", "delete", "db")
	})
}

func (c *volumeCluster) lastSnapshotOf(volume string) string {
	ids := c.snapshotsOf(volume)
	if len(ids) == 0 {
		c.t.Fatal(volume, "has no snapshot")
	}
	return ids[len(ids)-1]
}

func TestBackupsOfRunningPostgreSQL(t *testing.T) {
	hosttest.Slow(t, "snapshots")
	t.Parallel()
	hosttest.NeedRoot(t, "to mount disks and images")
	image := imagetest.Serve(t, nil).Push("postgres:1", postgresImage(t))
	onFileSystems(t, []string{"--isolation=filesystem/linux,docker/runtime,namespaces/pid", "--image_providers=docker"}, func(t *testing.T, c *volumeCluster) {
		client := func(app, command string) []string {
			return []string{"exec", app, "--", "sh", "-c", `PATH=$(echo /usr/lib/postgresql/*/bin):$PATH; export PGUSER=postgres PGPASSWORD=secret; ` + command}
		}
		run := func(app, volume string) {
			c.succeeds("", "app", "run", app, "--file="+writeTemporary(t, []byte(`{"portDefinitions": [], `+startedOnce+`}`)),
				"--image="+image, "--env=POSTGRES_PASSWORD=secret", "--mem=256", "--volume="+volume+":"+postgresData)
		}
		run("db", "data")
		c.await("done", client("db", "pgbench --initialize --scale=2")...)
		load := make(chan error, 1)
		go func() { // It ends with the app. Each command has a time limit.
			var err error
			for err == nil && t.Context().Err() == nil {
				err = c.try(true, "", client("db", "psql -c CHECKPOINT && pgbench --no-vacuum --client=2 --rate=300 --time=10")...)
			}
			load <- err
		}()
		c.await("^t", client("db", "psql -tAc 'SELECT count(*) > 0 FROM pgbench_history'")...)
		const balanced = `SELECT count(DISTINCT sum) FROM (SELECT sum(abalance) FROM pgbench_accounts UNION ALL SELECT sum(bbalance) FROM pgbench_branches
			UNION ALL SELECT sum(tbalance) FROM pgbench_tellers UNION ALL SELECT coalesce(sum(delta), 0) FROM pgbench_history) sums`
		archive := filepath.Join(t.TempDir(), "db.tar")
		c.setUpSnapshots()
		for i := range 2 * *backups {
			if i%2 == 0 {
				c.succeeds("were paused", "volume", "backup", "data", archive)
				c.succeeds("", "volume", "restore", "restored", archive, "--host=host2")
			} else {
				c.succeeds(`of /data .* pause: \d`, "snapshot", "create", "data")
				c.succeeds("", "volume", "restore", "restored", "--snapshot="+c.lastSnapshotOf("data"), "--host=host2", "--yes")
			}
			run("check", "restored")
			c.await("^1\n", client("check", `psql -tAc "`+balanced+`"`)...)
			c.succeeds("", client("check", "pg_amcheck --install-missing --heapallindexed --table='pgbench_*'")...)
			c.succeeds("", "app", "delete", "check")
			c.await("deleted", "volume", "delete", "restored", "--yes")
		}
		select {
		case err := <-load:
			t.Fatalf("pgbench has ended early: %v", err)
		default:
		}
		c.succeeds("", "app", "delete", "db")
		<-load
	})
}

// restic skips the unchanged files of a copy, but not one that only looks unchanged.
func TestSnapshotsSkipUnchangedFiles(t *testing.T) {
	hosttest.Slow(t, "snapshots")
	t.Parallel()
	hosttest.NeedRoot(t, "to mount disks")
	onFileSystems(t, nil, func(t *testing.T, c *volumeCluster) {
		c.succeeds("", "app", "run", "db", "--file="+writeTemporary(t, []byte(`{"mem": 32, "portDefinitions": [], `+startedOnce+`}`)),
			"--volume=data:files", "--command=exec sleep 1000")
		change := func(script string) { // The times of a file are trusted after a second.
			c.succeeds("", "exec", "db", "--", "sh", "-ec", "cd files; "+script+"; sleep 2")
		}
		change("printf old > a; printf old > b; touch --date=@1 a b")
		kit := c.setUpSnapshots()
		for _, step := range []struct {
			script, content string
			skipped         int
		}{
			{"printf one > a", "oneold", 1},
			{"printf new > b; touch --date=@1 b", "onenew", 0},
			{"true", "onenew", 2},
		} {
			change(step.script)
			c.succeeds("of /data ", "snapshot", "create", "data")
			var listed []struct {
				ID      string
				Bytes   int
				Skipped int `json:"skipped_files"`
			}
			got := troupe(t, []string{"MESOS_MASTER=" + c.master.address}, "snapshot", "list", "data", "-o", "json")
			if err := json.Unmarshal([]byte(got.stdout), &listed); err != nil {
				t.Fatal(err, got)
			}
			last := listed[len(listed)-1]
			directory := unpackSnapshot(t, kit, last.ID)
			content, err := exec.Command("cat", directory+"/a", directory+"/b").Output()
			if string(content) != step.content || last.Skipped != step.skipped || last.Bytes != len(step.content) {
				t.Errorf("after %q, the snapshot %+v has %q, %v; want %+v", step.script, last, content, err, step)
			}
		}
		c.succeeds("", "app", "delete", "db")
	})
}
