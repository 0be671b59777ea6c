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

	"github.com/troupe-project/troupe/benchmarks/report"
)

const copiedFiles = 10_000

// postgresUnderLoad is an app with 1 GB of tables, which pgbench changes as fast as it can.
const postgresUnderLoad = `cd files && chown nobody . && exec setpriv --reuid=nobody sh -ec '
PATH=%s:$PATH; export PGDATA=$(pwd -P)/db PGHOST=@troupe-benchmark-$$ PGDATABASE=postgres
initdb --no-sync; pg_ctl start --options="-c listen_addresses= -k $PGHOST"
pgbench --initialize --init-steps=dtGp --scale=68; touch ready; exec pgbench --no-vacuum --client=2 --time=3600'`

// measureSnapshot measures how long an app is paused for a copy of its volume.
func measureSnapshot(ctx context.Context, e *environment) []report.Measurement {
	servers := must(filepath.Glob("/usr/lib/postgresql/*/bin/pgbench"))
	if os.Geteuid() != 0 || len(servers) == 0 {
		check(errors.New("this benchmark needs root, and Debian's packages postgresql and xfsprogs"))
	}
	files := e.measurePauses(ctx, "xfs", "touch files/ready; while date >> files/log; do sleep 0.01; done", func(data string) {
		content := make([]byte, 16<<10)
		for i := range copiedFiles {
			rand.Read(content)
			folder := filepath.Join(data, fmt.Sprint(i/100))
			check(errors.Join(os.MkdirAll(folder, 0o755), os.WriteFile(filepath.Join(folder, fmt.Sprint(i)), content, 0o644)))
		}
	})
	database := e.measurePauses(ctx, "ext4", fmt.Sprintf(postgresUnderLoad, filepath.Dir(servers[0])), func(string) {})
	return []report.Measurement{
		report.Median(fmt.Sprintf("pause for %d files on XFS", copiedFiles), "ms", files).Within(1000),
		report.Median("pause of PostgreSQL with 1 GB under `pgbench` on ext4", "ms", database).Within(5000),
	}
}

var reportedPause = regexp.MustCompile(`paused for ([0-9.]+) seconds`)

// measurePauses backs up the volume of an app several times, after its command has created the file "ready".
func (e *environment) measurePauses(ctx context.Context, fileSystem, command string, fill func(data string)) report.Sample {
	dir := e.folder("snapshot")
	volumes, disk := filepath.Join(dir, "agent/volumes"), filepath.Join(dir, "disk.img")
	check(errors.Join(os.Chmod(e.dir, 0o755), os.Chmod(dir, 0o755), os.MkdirAll(volumes, 0o755)))
	defer os.Remove(disk)
	run(exec.CommandContext(ctx, "sh", "-c", `truncate --size=8G "$1" && mkfs.$0 -q "$1" && mount -o loop "$1" "$2"`, fileSystem, disk, volumes))
	defer syscall.Unmount(volumes, syscall.MNT_DETACH)
	master, _, stop := e.startCluster(ctx, "--work_dir="+filepath.Dir(volumes))
	defer stop()
	defer e.startMarathon(ctx, master, "--work_dir="+e.folder("marathon")).stop()
	troupe := func(args ...string) *exec.Cmd {
		return exec.CommandContext(ctx, e.troupe, append(args, "--master="+master.address)...)
	}
	check(eventually(ctx, time.Second, "Marathon is ready", func() error { return troupe("volume", "list").Run() }))
	run(troupe("app", "run", "db", "--mem=4096", "--volume=data:files", "--command="+command))
	var ready []string
	for began := time.Now(); len(ready) == 0; check(pause(ctx, time.Second)) {
		if ready = must(filepath.Glob(volumes + "/roles/*/*/data/ready")); time.Since(began) > 10*time.Minute {
			check(errors.New("the app hasn't filled its volume within ten minutes"))
		}
	}
	fill(filepath.Dir(ready[0]))
	var pauses []time.Duration
	for range 3 {
		output, err := troupe("volume", "backup", "data", os.DevNull, "--max_pause=1mins").CombinedOutput()
		found := reportedPause.FindSubmatch(output)
		if err != nil || found == nil {
			check(fmt.Errorf("the backup reports no pause: %v\n%s", err, output))
		}
		pauses = append(pauses, must(time.ParseDuration(string(found[1])+"s")))
	}
	return report.Milliseconds(pauses)
}
