package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
	"github.com/troupe-project/troupe/cluster/loopback"
)

// megabytesPerScale is the size of pgbench's tables with the scale 1.
const megabytesPerScale = 15

// movedDatabase is PostgreSQL on an abstract socket, which stays the same when its files move.
type movedDatabase struct{ programs, socket string }

// measureMove moves PostgreSQL between two agents, and between two folders with rsync. Both use TCP on the loopback interface.
func measureMove(ctx context.Context, e *environment) (all []report.Measurement) {
	servers := must(filepath.Glob("/usr/lib/postgresql/*/bin/pgbench"))
	if _, err := exec.LookPath("rsync"); err != nil || os.Geteuid() != 0 || len(servers) == 0 {
		check(errors.New("this benchmark needs root, and Debian's packages postgresql and rsync"))
	}
	db, dir := movedDatabase{filepath.Dir(servers[0]), fmt.Sprint("@troupe-benchmark-", os.Getpid())}, e.folder("move")
	defer os.RemoveAll(dir)
	check(errors.Join(os.Chmod(e.dir, 0o755), os.Chmod(dir, 0o777)))
	run(db.shell(ctx, dir, fmt.Sprintf("initdb --no-sync db; %s; pgbench --initialize --init-steps=dtGvp --scale=%d; %s",
		db.start(), max(1, e.volumeSize/megabytesPerScale), stopDatabase)))
	withTroupe, stop := e.startMovingCluster(ctx, db, dir)
	defer stop()
	withRsync, stop := db.startRsync(ctx, dir)
	defer stop()
	for _, load := range []string{"idle", "under `pgbench`"} {
		var times, pauses [2][]time.Duration
		for round := range 3 {
			for _, i := range []int{round % 2, 1 - round%2} {
				[]mover{withTroupe, withRsync}[i](func(move func()) {
					took, down := db.watch(ctx, load != "idle", move)
					times[i], pauses[i] = append(times[i], took), append(pauses[i], down)
				})
			}
		}
		for i, samples := range [][2][]time.Duration{times, pauses} {
			name := []string{"move", "downtime"}[i] + ", " + load
			m := report.Median(name, "ms", report.Milliseconds(samples[0])).Over("rsync", report.Milliseconds(samples[1]).Median())
			m.GoalRatio = 1.5
			all = append(all, m)
		}
	}
	return all
}

// A mover starts the database, and passes its move to measure. It then stops the database, and deletes the former copy.
type mover func(measure func(move func()))

const stopDatabase = "pg_ctl --pgdata=db --mode=fast --timeout=600 stop"

func (db movedDatabase) options() string { return "-c listen_addresses= -k " + db.socket }

func (db movedDatabase) start() string {
	return "pg_ctl --pgdata=db --log=/dev/null --timeout=600 --options='" + db.options() + "' start"
}

// shell runs a script as the owner of the database.
func (db movedDatabase) shell(ctx context.Context, dir, script string) *exec.Cmd {
	command := exec.CommandContext(ctx, "setpriv", "--reuid=nobody", "sh", "-ec", script)
	command.Dir, command.Env = dir, []string{"PATH=" + db.programs + ":/usr/bin:/bin", "PGHOST=" + db.socket, "PGDATABASE=postgres"}
	return command
}

// startMovingCluster starts two agents, and an app with a copy of the database in a directory.
func (e *environment) startMovingCluster(ctx context.Context, db movedDatabase, dir string) (_ mover, stop func()) {
	flags := func(host string) []string {
		return []string{"--work_dir=" + filepath.Join(dir, host), "--resources=cpus:4;mem:8192;disk:1000;ports:[31000-31100]", openVolumes}
	}
	master, _, stopFirst := e.startCluster(ctx, flags("host1")...)
	second := e.start(ctx, append([]string{"agent", "--master=" + master.address}, flags("host2")...)...)
	marathon := e.startMarathon(ctx, master, "--work_dir="+e.folder("marathon"))
	troupe := func(args ...string) *exec.Cmd {
		return exec.CommandContext(ctx, e.troupe, append(args, "--master="+master.address)...)
	}
	check(master.awaitGauge(ctx, "master/slaves_active", 2))
	check(eventually(ctx, 100*time.Millisecond, "Marathon is ready", func() error { return troupe("volume", "list").Run() }))
	definition := filepath.Join(dir, "app.json")
	check(os.WriteFile(definition, []byte(`{"taskKillGracePeriodSeconds": 600}`), 0o644))
	// SIGINT is PostgreSQL's fast shutdown, as with pg_ctl.
	run(troupe("app", "run", "db", "--file="+definition, "--mem=4096", "--volume=data:files", fmt.Sprintf(`--command=cd -P files; [ -d db ] || cp -a %s/db .
		trap 'kill -INT $!; wait; exit' TERM; setsid setpriv --reuid=nobody %s/postgres -D db %s & wait`, dir, db.programs, db.options())))
	check(eventually(ctx, 100*time.Millisecond, "PostgreSQL", db.ping))
	run(troupe("app", "stop", "db"))
	return func(measure func(func())) {
			run(troupe("app", "start", "db"))
			measure(func() { run(troupe("volume", "move", "data")) })
			run(troupe("app", "stop", "db"))
			run(troupe("volume", "prune", "--yes"))
		}, func() {
			marathon.stop()
			second.leave()
			stopFirst()
		}
}

// startRsync starts the daemon of rsync for a directory with the database.
func (db movedDatabase) startRsync(ctx context.Context, dir string) (_ mover, stop func()) {
	port, settings, next := must(loopback.FreePorts(1)), filepath.Join(dir, "rsyncd.conf"), filepath.Join(dir, "next")
	check(os.WriteFile(settings, fmt.Appendf(nil, "[next]\npath = %s\nread only = no\nuid = 0\ngid = 0\nuse chroot = no\nmunge symlinks = no\n", next), 0o644))
	daemon := exec.CommandContext(ctx, "rsync", "--daemon", "--no-detach", "--address=127.0.0.1", fmt.Sprint("--port=", port), "--config="+settings, "--log-file=/dev/null")
	check(daemon.Start())
	address := fmt.Sprint("rsync://127.0.0.1:", port, "/")
	check(eventually(ctx, 10*time.Millisecond, "rsync", func() error { return exec.CommandContext(ctx, "rsync", address).Run() }))
	pass := func() { // With the status 24, files have vanished during the pass.
		run(exec.CommandContext(ctx, "sh", "-c", `rsync --archive --hard-links --acls --xattrs --numeric-ids --delete --inplace "$0/db" "$1next/" || [ $? = 24 ] && sync -f "$0"`, dir, address))
	}
	return func(measure func(func())) {
			check(os.Mkdir(next, 0o755))
			run(db.shell(ctx, dir, db.start()))
			measure(func() {
				pass()
				run(db.shell(ctx, dir, stopDatabase))
				pass()
				run(db.shell(ctx, next, db.start()))
			})
			run(db.shell(ctx, next, stopDatabase))
			check(errors.Join(os.RemoveAll(dir+"/db"), os.Rename(next+"/db", dir+"/db"), os.Remove(next)))
		}, func() {
			for _, folder := range []string{dir, next} { // After a failure, one of them runs.
				db.shell(context.WithoutCancel(ctx), folder, stopDatabase).Run()
			}
			daemon.Process.Kill()
			daemon.Wait()
		}
}

// watch returns the longest time in which the database refuses connections during a move, and the time until its end.
func (db movedDatabase) watch(ctx context.Context, withLoad bool, move func()) (took, down time.Duration) {
	check(eventually(ctx, 100*time.Millisecond, "PostgreSQL", db.ping))
	run(db.shell(ctx, "/", "psql --command=checkpoint; sync"))
	if withLoad { // It ends when the database stops.
		load := db.shell(ctx, "/", "exec pgbench --no-vacuum --client=2 --time=3600")
		check(load.Start())
		defer load.Wait()
		defer load.Process.Kill()
	}
	check(pause(ctx, 2*time.Second))
	watching, stop := context.WithCancel(ctx)
	var probe sync.WaitGroup
	defer probe.Wait()
	defer stop()
	began, moved := time.Now(), make(chan struct{})
	probe.Go(func() {
		for last, isLast := began, false; !isLast && pause(watching, 20*time.Millisecond) == nil; {
			if db.ping() != nil {
				continue
			}
			if time.Since(last) > down {
				took, down = time.Since(began), time.Since(last)
			}
			select {
			case <-moved:
				isLast = true
			default:
				last = time.Now()
			}
		}
	})
	move()
	check(eventually(ctx, 20*time.Millisecond, "PostgreSQL", db.ping))
	close(moved)
	probe.Wait()
	return took, down
}

// ping returns an error unless the server accepts a connection, like pg_isready without the start of a process.
func (db movedDatabase) ping() error {
	connection, err := net.Dial("unix", db.socket+"/.s.PGSQL.5432")
	if err != nil {
		return err
	}
	defer connection.Close()
	startup, response := "\x00\x03\x00\x00user\x00nobody\x00database\x00postgres\x00\x00", make([]byte, 1)
	connection.Write(append(binary.BigEndian.AppendUint32(nil, uint32(4+len(startup))), startup...)) // The read fails, too.
	if _, err := connection.Read(response); err != nil || response[0] != 'R' {
		return errors.Join(err, errors.New("the server is starting or stopping"))
	}
	return nil
}
