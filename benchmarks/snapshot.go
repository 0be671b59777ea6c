package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"syscall"
	"time"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
)

const copiedFiles = 10_000

// postgresUnderLoad is an app with 1 GB of tables, which pgbench changes as fast as it can.
const postgresUnderLoad = `cd files && chown nobody . && exec setpriv --reuid=nobody sh -ec '
PATH=%s:$PATH; export PGDATA=$(pwd -P)/db PGHOST=@troupe-benchmark-$$ PGDATABASE=postgres
initdb --no-sync; pg_ctl start --options="-c listen_addresses= -k $PGHOST"
pgbench --initialize --init-steps=dtGp --scale=68; touch ready; exec pgbench --no-vacuum --client=2 --time=3600'`

// openVolumes is the flag of agents whose tasks start as root, and run PostgreSQL as another user.
const openVolumes = "--private_task_files=false"

const appendsToLog = "touch files/ready; while date >> files/log; do sleep 0.01; done"

// measureSnapshot measures how long an app is paused for a copy of its volume, and how long a snapshot takes.
func measureSnapshot(ctx context.Context, e *environment) (all []report.Measurement) {
	servers := must(filepath.Glob("/usr/lib/postgresql/*/bin/pgbench"))
	if _, err := exec.LookPath("restic"); err != nil || os.Geteuid() != 0 || len(servers) == 0 {
		check(errors.New("this benchmark needs root, and Debian's packages postgresql, restic and xfsprogs"))
	}
	e.withVolume(ctx, "xfs", appendsToLog, false, func(v usedVolume) {
		v.fill(16 << 10)
		all = append(all, report.Median(fmt.Sprintf("pause for %d files on XFS", copiedFiles), "ms", v.pauses()).Within(1000))
		all = append(all, v.compareWithRestic(ctx, "on XFS", e.folder("repositories")))
	})
	e.withVolume(ctx, "ext4", appendsToLog, true, func(v usedVolume) {
		all = append(all, v.compareWithRestic(ctx, "with `live`", e.folder("repositories")))
	})
	e.withVolume(ctx, "ext4", fmt.Sprintf(postgresUnderLoad, filepath.Dir(servers[0])), false, func(v usedVolume) {
		all = append(all, report.Median("pause of PostgreSQL on ext4", "ms", v.pauses()).Within(5000))
	})
	return all
}

// usedVolume is the volume "data" of a running app.
type usedVolume struct {
	folder string
	troupe func(args ...string) *exec.Cmd
}

// withVolume starts a cluster with an app, and calls measure after its command has created the file "ready".
func (e *environment) withVolume(ctx context.Context, fileSystem, command string, live bool, measure func(usedVolume)) {
	dir := e.folder("snapshot")
	volumes, disk := filepath.Join(dir, "agent/volumes"), filepath.Join(dir, "disk.img")
	check(errors.Join(os.Chmod(e.dir, 0o755), os.Chmod(dir, 0o755), os.MkdirAll(volumes, 0o755)))
	defer os.Remove(disk)
	run(exec.CommandContext(ctx, "sh", "-c", `truncate --size=8G "$1" && mkfs.$0 -q "$1" && mount -o loop "$1" "$2"`, fileSystem, disk, volumes))
	defer syscall.Unmount(volumes, syscall.MNT_DETACH)
	master, _, stop := e.startCluster(ctx, "--work_dir="+filepath.Dir(volumes), openVolumes)
	defer stop()
	defer e.startMarathon(ctx, master, "--work_dir="+e.folder("marathon")).stop()
	troupe := func(args ...string) *exec.Cmd {
		return exec.CommandContext(ctx, e.troupe, append(args, "--master="+master.address)...)
	}
	check(eventually(ctx, time.Second, "Marathon is ready", func() error { return troupe("volume", "list").Run() }))
	definition := filepath.Join(dir, "app.json")
	check(os.WriteFile(definition, fmt.Appendf(nil, `{"container": {"volumes": [{"containerPath": "files", "persistent": {"name": "data", "backup": {"live": %t}}}]}}`, live), 0o644))
	run(troupe("app", "run", "db", "--file="+definition, "--mem=4096", "--command="+command))
	var ready []string
	for began := time.Now(); len(ready) == 0; check(pause(ctx, time.Second)) {
		if ready = must(filepath.Glob(volumes + "/roles/*/*/data/ready")); time.Since(began) > 10*time.Minute {
			check(errors.New("the app hasn't filled its volume within ten minutes"))
		}
	}
	measure(usedVolume{filepath.Dir(ready[0]), troupe})
}

// fill writes or replaces files with random bytes.
func (v usedVolume) fill(size int) {
	content := make([]byte, size)
	for i := range copiedFiles {
		rand.Read(content)
		folder := filepath.Join(v.folder, fmt.Sprint(i/100))
		check(errors.Join(os.MkdirAll(folder, 0o755), os.WriteFile(filepath.Join(folder, fmt.Sprint(i)), content, 0o644)))
	}
}

var reportedPause = regexp.MustCompile(`paused for ([0-9.]+) seconds`)

func (v usedVolume) pauses() report.Sample {
	var pauses []time.Duration
	for range 3 {
		output, err := v.troupe("volume", "backup", "data", os.DevNull, "--max_pause=1mins").CombinedOutput()
		found := reportedPause.FindSubmatch(output)
		if err != nil || found == nil {
			check(fmt.Errorf("the backup reports no pause: %v\n%s", err, output))
		}
		pauses = append(pauses, must(time.ParseDuration(string(found[1])+"s")))
	}
	return report.Milliseconds(pauses)
}

// compareWithRestic saves new files several times, with `troupe snapshot create` and with restic alone. They take turns to go first.
func (v usedVolume) compareWithRestic(ctx context.Context, variant, repositories string) report.Measurement {
	defer os.RemoveAll(repositories)
	restic := func(args ...string) *exec.Cmd {
		command := exec.CommandContext(ctx, "restic", append(args, "--quiet", "--repo="+repositories+"/alone", "--cache-dir="+repositories+"/cache")...)
		command.Env = append(os.Environ(), "RESTIC_PASSWORD=benchmark")
		return command
	}
	run(restic("init"))
	run(v.troupe("snapshot", "setup", "--to="+repositories+"/troupe", "--kit="+repositories+"/kit"))
	var times [2][]time.Duration
	for round := range 3 {
		v.fill(100 << 10)
		syscall.Sync()
		commands := []*exec.Cmd{v.troupe("snapshot", "create", "data"), restic("backup", v.folder)}
		for _, i := range []int{round % 2, 1 - round%2} {
			times[i] = append(times[i], timed(func() { run(commands[i]) }))
		}
	}
	m := report.Median("snapshot "+variant, "ms", report.Milliseconds(times[0])).Over("restic", report.Milliseconds(times[1]).Median())
	m.GoalRatio = 1.2
	return m
}
