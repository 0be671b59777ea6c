package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/cluster/zookeeper/zktest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// backUp backs up the registry of a running cluster.
func backUp(t *testing.T, master string) (file string) {
	t.Helper()
	file = filepath.Join(t.TempDir(), "registry.backup")
	if got := troupe(t, nil, "backup", "--master="+master, file); got.status != 0 || !strings.Contains(got.stdout, "1 agents and 1 frameworks") {
		t.Fatalf("backup: %v", got)
	}
	return file
}

// A cluster whose master has lost its disk continues with a backup: the agent keeps its ID, and the framework and its
// task continue.
func TestRestoreToFile(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	info := devInfo("survivor")
	info.FailoverTimeout = new(3600.0)
	s := subscribe(t, master, inJSON, info)
	s.launch(s.offer(), shellTask(t, "t", "exec sleep 1000"))
	s.expect("t", mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING)
	before := agentIDs(t, master)
	var registry struct {
		Slaves struct {
			Slaves []struct {
				Info struct{ ID struct{ Value string } }
			}
		}
	}
	if err := master.get("/registrar(1)/registry", &registry); err != nil || len(registry.Slaves.Slaves) != 1 || registry.Slaves.Slaves[0].Info.ID.Value != before[0] {
		t.Errorf("the registry shows %+v, %v", registry, err)
	}
	file := backUp(t, master.address)
	if got := troupe(t, nil, "backup", "--master="+master.address, file); got.status != 1 || !strings.Contains(got.stderr, "already exists") {
		t.Errorf("backup over another one: %v", got)
	}
	workDir := filepath.Join(filepath.Dir(workDirOf(t, master)), "new")
	restore := func(want int, says string, args ...string) {
		t.Helper()
		got := troupe(t, nil, append([]string{"restore", file}, args...)...)
		if got.status != want || !strings.Contains(got.stdout+got.stderr, says) {
			t.Fatalf("restore %v: %v, want status %d and %q", args, got, want, says)
		}
	}
	restore(1, "stop the master first", "--work_dir="+workDirOf(t, master), "--force")
	master.kill(syscall.SIGKILL)
	restore(0, "1 agents and 1 frameworks", "--work_dir="+workDir)
	restore(1, "nothing was changed. Use --force", "--work_dir="+workDir)
	restore(0, "1 agents and 1 frameworks", "--work_dir="+workDir, "--force")

	master.args = slices.Clone(master.args)
	for i, arg := range master.args {
		if strings.HasPrefix(arg, "--work_dir=") {
			master.args[i] = "--work_dir=" + workDir
		}
	}
	master.restart()
	master.awaitAgents(1)
	if after := agentIDs(t, master); !slices.Equal(before, after) {
		t.Errorf("agents after the restore: %v, before: %v", after, before)
	}
	info.Id = s.id
	s = subscribe(t, master, inJSON, info)
	s.kill("t")
	s.expect("t", mesos.TaskState_TASK_KILLED)
}

// A master with a damaged registry exits with a clear error and doesn't change it. A backup can replace it.
func TestRestoreReplacesDamagedFile(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	subscribe(t, master, inJSON, devInfo("f")).hangUp()
	before := agentIDs(t, master)
	file := backUp(t, master.address)
	path := filepath.Join(workDirOf(t, master), "registry.db")
	master.kill(syscall.SIGTERM)
	good, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string]string{
		"cut off":        string(good[:20000]),
		"overwritten":    string(good[:8192]) + strings.Repeat("\xa5", len(good)-8192),
		"something else": strings.Repeat("this is a letter to my aunt. ", 1000),
	} {
		t.Run(name, func(t *testing.T) {
			if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
			for _, args := range [][]string{master.args, {"restore", file, "--work_dir=" + workDirOf(t, master)}} {
				got := troupe(t, nil, args...)
				says, _, _ := strings.Cut(got.stderr[strings.LastIndex(strings.TrimSpace(got.stderr), "\n")+1:], "\n")
				if got.status != 1 || !strings.Contains(says, path+" is damaged (") || !strings.Contains(says, "troupe restore --force") {
					t.Errorf("%s: %v, want instructions in the last line", args[0], got)
				}
			}
			if after, err := os.ReadFile(path); err != nil || string(after) != content {
				t.Errorf("the damaged file was changed: %v", err)
			}
			if got := troupe(t, nil, "restore", file, "--work_dir="+workDirOf(t, master), "--force"); got.status != 0 {
				t.Fatalf("restore: %v", got)
			}
			master.restart()
			master.awaitAgents(1)
			if after := agentIDs(t, master); !slices.Equal(before, after) {
				t.Errorf("agents after the restore: %v, before: %v", after, before)
			}
			master.kill(syscall.SIGTERM)
		})
	}
}

// `restore --masters` reports success only if a new cluster has begun from the backup. Otherwise it changes nothing.
func TestRestoreAtRunningMasters(t *testing.T) {
	t.Parallel()
	e := electThemselves(t, 3, 0)
	file := filepath.Join(t.TempDir(), "registry.backup")
	expect := func(succeeds bool, says string, args ...string) {
		t.Helper()
		if got := troupe(t, nil, args...); (got.status == 0) != succeeds || !strings.Contains(got.stdout+got.stderr, says) {
			t.Fatalf("%v: %v, want %q", args, got, says)
		}
	}
	weights := func(want string, args ...string) {
		t.Helper()
		eventually(t, "the masters have the expected weights", func() error {
			got := troupe(t, nil, slices.Concat([]string{"weights", "--master=" + e.zk}, args)...)
			if got.status != 0 || len(args) == 0 && strings.Join(regexp.MustCompile("kept|later").FindAllString(got.stdout, -1), " ") != want {
				return fmt.Errorf("%v", got)
			}
			return nil
		})
	}
	weights("", "set", "kept=5")
	eventually(t, "a backup is made", func() error {
		if got := troupe(t, nil, "backup", "--master="+e.zk, file); got.status != 0 {
			return fmt.Errorf("%v", got)
		}
		return nil
	})

	// All logs are cut off. Each one is kept.
	for _, master := range e.masters {
		master.kill(syscall.SIGKILL)
	}
	for _, master := range e.masters {
		if err := os.Truncate(filepath.Join(workDirOf(t, master), "quorum", "log"), 100); err != nil {
			t.Fatal(err)
		}
		master.restart()
	}
	expect(false, "is damaged", "restore", file, "--masters="+e.zk)
	expect(true, "leads the new cluster", "restore", file, "--masters="+e.zk, "--force")
	weights("", "set", "later=5")

	expect(false, "nothing was changed", "restore", file, "--masters="+e.zk)
	expect(false, "must list all masters", "restore", file, "--masters="+e.masters[0].address, "--force")
	weights("kept later")
	expect(true, "leads the new cluster", "restore", file, "--masters="+e.zk, "--force")
	weights("kept")
	for _, master := range e.masters {
		if kept, err := os.Stat(filepath.Join(workDirOf(t, master), "quorum", "log.replaced")); err != nil || kept.Size() != 100 {
			t.Errorf("the first log was not kept: %v, %v", kept, err)
		}
	}
}

// workDirOf returns the master's --work_dir.
func workDirOf(t *testing.T, d *daemon) string {
	t.Helper()
	for _, arg := range slices.Backward(d.args) { // The last one counts.
		if dir, ok := strings.CutPrefix(arg, "--work_dir="); ok {
			return dir
		}
	}
	t.Fatalf("%v has no --work_dir", d.args)
	return ""
}

// The same with several masters: the registry is restored to another ZooKeeper path, and over the existing one, while
// no master is running.
func TestRestoreToZooKeeper(t *testing.T) {
	hosttest.Slow(t, "mesos")
	t.Parallel()
	servers := zktest.Start(t, 1)
	e := elect(t, servers, 2, 1)
	info := devInfo("survivor")
	info.FailoverTimeout = new(3600.0)
	subscribe(t, e.leader(), inJSON, info)
	before := agentIDs(t, e.leader())
	file := backUp(t, e.zk)
	if got := troupe(t, nil, "restore", file, "--zk="+e.zk, "--force"); got.status != 1 || !strings.Contains(got.stderr, "2 masters are running at") {
		t.Errorf("restore under running masters: %v", got)
	}
	for _, master := range e.masters {
		master.kill(syscall.SIGTERM)
	}
	if got := troupe(t, nil, "restore", file, "--zk="+e.zk); got.status != 1 || !strings.Contains(got.stderr, "nothing was changed") {
		t.Errorf("restore over another registry: %v", got)
	}
	for _, args := range [][]string{{"--zk=" + servers.URL("/other")}, {"--zk=" + e.zk, "--force"}} {
		if got := troupe(t, nil, append([]string{"restore", file}, args...)...); got.status != 0 {
			t.Fatalf("restore: %v", got)
		}
	}
	// The registry that --force has replaced can be restored in turn.
	saved, _ := filepath.Glob(file + ".replaced-*")
	if len(saved) != 1 {
		t.Fatalf("saved registries: %v", saved)
	}
	if got := troupe(t, nil, "restore", saved[0], "--zk="+e.zk, "--force"); got.status != 0 || !strings.Contains(got.stdout, "is saved as "+saved[0]) {
		t.Fatalf("restore the replaced registry: %v", got)
	}
	for _, master := range e.masters {
		master.restart()
	}
	e.awaitAgents(1)
	if after := agentIDs(t, e.leader()); !slices.Equal(before, after) {
		t.Errorf("agents after the restore: %v, before: %v", after, before)
	}
	if known := frameworks(t, e.leader()); len(known.Frameworks) != 1 || !known.Frameworks[0].Recovered {
		t.Errorf("frameworks after the restore: %+v", known.Frameworks)
	}
}

// Invalid or incomplete backups change nothing.
func TestInvalidBackups(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	s := subscribe(t, master, inJSON, devInfo("f"))
	file := backUp(t, master.address)
	s.hangUp()
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	newer := []byte(strings.Replace(string(whole), "troupe registry\x10\x01", "troupe registry\x10\x7f", 1))
	for name, c := range map[string]struct {
		content []byte
		says    string
	}{
		"empty":   {nil, "not a backup of the masters' state"},
		"foreign": {[]byte("#!/bin/sh\n"), "not a backup of the masters' state"},
		"cut off": {whole[:len(whole)-10], "damaged"},
		"changed": {append([]byte(string(whole[:100])+"?"), whole[101:]...), "damaged"},
		"newer":   {newer, "created by a newer version"},
	} {
		path := filepath.Join(t.TempDir(), "backup")
		if err := os.WriteFile(path, c.content, 0o600); err != nil {
			t.Fatal(err)
		}
		workDir := filepath.Join(t.TempDir(), "work")
		got := troupe(t, nil, "restore", path, "--work_dir="+workDir)
		if got.status != 1 || !strings.Contains(got.stderr, c.says) || strings.Count(got.stderr, "\n") != 1 {
			t.Errorf("%s: %v, want one line with %q", name, got, c.says)
		}
		if _, err := os.Stat(workDir); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: %s was created: %v", name, workDir, err)
		}
	}
	for _, args := range [][]string{{"restore", file}, {"restore", "--work_dir=x"}, {"restore", file, "--work_dir=x", "--zk=zk://h/p"}, {"backup"}} {
		if got := troupe(t, nil, args...); got.status != 1 || !strings.Contains(got.stderr, "--help") {
			t.Errorf("%v: %v", args, got)
		}
	}
	if got := troupe(t, nil, "backup", "--master=127.0.0.1:"+freePort(t), file+"2"); got.status != 1 {
		t.Errorf("backup without masters: %v", got)
	}
	if left, err := filepath.Glob(file + "*"); fmt.Sprint(left, err) != fmt.Sprint([]string{file}, nil) {
		t.Errorf("remaining files: %v, %v", left, err)
	}
}
