package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// A purge that is interrupted while an app stops reports what is left. Its repetition deletes the rest.
func TestInterruptedPurge(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startVolumeCluster(t)
	folder := t.TempDir()
	hosttest.LetOthersIn(t, folder)
	mayExit := filepath.Join(folder, "exit")
	c.succeeds("", "apply", writeTemporary(t, fmt.Appendf(nil, `{"id": "/shop/db", "cpus": 0.1, "mem": 32, "portDefinitions": [], %s,
		"cmd": "trap '' TERM; echo trapped; until test -e %s; do sleep 0.1; done", "taskKillGracePeriodSeconds": 600,
		"container": {"type": "MESOS", "volumes": [{"containerPath": "files", "mode": "RW", "persistent": {"name": "data"}}]}}`, startedOnce, mayExit)))
	c.await("trapped", "app", "logs", "shop/db")

	purge := []string{"app", "delete", "--group", "shop", "--purge", "--yes"}
	command, output := exec.CommandContext(t.Context(), binary, purge...), &log{}
	command.Env, command.Stderr = append(os.Environ(), "MESOS_MASTER="+c.master.address), output
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the purge waits for the app", func() error {
		return errorUnless(strings.Contains(output.String(), "waiting for the "), output)
	})
	command.Process.Signal(os.Interrupt)
	if err := command.Wait(); err == nil || !strings.Contains(output.String(), "The volumes, secrets and images of /shop still exist; run the command again") {
		t.Fatalf("the interrupted purge: %v\n%s", err, output)
	}
	c.succeeds("/shop/data", "volume", "list")

	write(t, mayExit, "")
	c.await("(?m)^/shop: nothing to delete", purge...)
	c.succeeds("^$", "volume", "list", "-o", "name")
}

// No backup after a purge contains a definition of the group, and a new app doesn't inherit the versions. A later purge also removes the
// history that a plain deletion has kept.
func TestPurgeDeletesHistory(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startVolumeCluster(t)
	deploy := func(password string) {
		c.succeeds("", "apply", writeTemporary(t, fmt.Appendf(nil, `{"id": "/shop/web", "cmd": "serve", "instances": 0, "env": {"PASSWORD": %q}}`, password)))
	}
	deploy("hunter1")
	deploy("hunter2")
	c.succeeds("/shop/web: deleted", "app", "delete", "--group", "shop")
	if !c.backupContains("hunter") {
		t.Fatal("the backup lacks the history of the deleted app")
	}
	c.fails("history of /shop, with all earlier definitions", "app", "delete", "--group", "shop", "--purge")
	c.succeeds("history of /shop: deleted", "app", "delete", "--group", "shop", "--purge", "--yes")
	if c.backupContains("hunter") {
		t.Error("the backup contains a password of the purged app")
	}
	deploy("other")
	c.succeeds(`^\S+\n$`, "app", "versions", "shop/web", "-o", "name")
}

// backupContains reports whether the state of a service in a new backup contains a text.
func (c *volumeCluster) backupContains(text string) bool {
	file := filepath.Join(c.t.TempDir(), "backup")
	c.succeeds("", "backup", file)
	backup, err := os.Open(file)
	if err != nil {
		c.t.Fatal(err)
	}
	defer backup.Close()
	state, err := statestore.ReadBackup(backup)
	if err != nil {
		c.t.Fatal(err)
	}
	return strings.Contains(fmt.Sprint(state.Frameworks), text)
}
