package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/cluster/zookeeper/zktest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// The procedure of docs/mesos/zookeeper.md. Another path stands for a ZooKeeper that has lost its data.
func TestDailyBackupWithZooKeeper(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	servers, workDir := zktest.Start(t, 1), processtest.TempDir(t)
	startMaster := func(path string, flags ...string) *daemon {
		return start(t, "master", append(flags, "--zk="+servers.URL(path), "--quorum=1", "--work_dir="+workDir)...)
	}
	await := func(want string, args ...string) {
		eventually(t, args[0], func() error {
			if got := troupe(t, nil, args...); got.status != 0 || !strings.Contains(got.stdout, want) {
				return fmt.Errorf("%v", got)
			}
			return nil
		})
	}
	master := startMaster("/former")
	await("", "weights", "set", "shop=2", "--master="+master.address)
	master.kill(syscall.SIGTERM)
	master = startMaster("/former", "--daily_backups=7")
	var files []string
	eventually(t, "the leader writes a backup", func() error {
		if files, _ = filepath.Glob(workDir + "/backups/*.backup"); len(files) == 0 {
			return fmt.Errorf("%s has no backup", workDir)
		}
		return nil
	})
	master.kill(syscall.SIGTERM)
	if got := troupe(t, nil, "restore", files[0], "--zk="+servers.URL("/empty")); got.status != 0 {
		t.Fatalf("restore: %v", got)
	}
	await("shop", "weights", "--master="+startMaster("/empty").address)
}

// A single master and each member of a quorum write a file that `troupe restore` accepts.
func TestDailyBackupsOfMasters(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	var workDirs []string
	for range 4 {
		workDirs = append(workDirs, processtest.TempDir(t))
	}
	start(t, "master", "--work_dir="+workDirs[0], "--daily_backups=7")
	electThemselvesIn(t, workDirs[1:], "--daily_backups=7")
	for _, workDir := range workDirs {
		eventually(t, "the backup can be restored", func() error {
			files, _ := filepath.Glob(workDir + "/backups/*.backup")
			if len(files) == 0 {
				return fmt.Errorf("%s has no backup", workDir)
			}
			if got := troupe(t, nil, "restore", files[0], "--work_dir="+t.TempDir()); got.status != 0 || strings.Contains(got.stdout, " 0 entries") {
				return fmt.Errorf("restore: %v", got)
			}
			return nil
		})
	}
}
