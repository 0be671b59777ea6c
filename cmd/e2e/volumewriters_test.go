package e2e

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// Renaming an app never runs two copies on its volume, and changes that leave the data are announced.
func TestChangesKeepOneWriter(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startVolumeCluster(t)
	start(t, "chronos", "--master="+c.master.address, "--work_dir="+processtest.TempDir(t))
	definition := func(id, volume string) string {
		return fmt.Sprintf(`{"id": %q, "cpus": 0.1, "mem": 32, "portDefinitions": [], "taskKillGracePeriodSeconds": 60, %s,
			"cmd": "trap 'echo stop >> files/log; exit' TERM; echo start $MARATHON_APP_ID >> files/log; sleep 1000 & wait",
			"container": {"volumes": [{"containerPath": "files", "persistent": {"name": %q}}]}}`, id, startedOnce, volume)
	}
	app := func(id, volume string) string { return writeTemporary(t, []byte(definition("/shop/"+id, volume))) }
	group := func(volume string, ids ...string) string {
		var apps []string
		for _, id := range ids {
			apps = append(apps, definition(id, volume))
		}
		return writeTemporary(t, []byte(`{"id": "/shop", "apps": [`+strings.Join(apps, ",")+`]}`))
	}
	c.succeeds(`\+ app /shop/db +1 instance; gets the new, empty volume /shop/data\n`, "apply", group("data", "db"))
	c.await("^start /shop/db\n$", "exec", "shop/db", "--", "cat", "files/log")
	c.await("^start /shop/db\n$", "cat", "shop/db", "files/log") // The sandbox shows the files of the volume.
	c.fails("/shop/db already writes to the volume /shop/data", "apply", group("data", "pg"))
	edited := `{"id": "/shop", "apps": [` + strings.Replace(definition("pg", "data"), `"cmd"`, `"env": {"TZ": "UTC"}, "cmd"`, 1) + `]}`
	c.fails("If you have renamed it, use `troupe apply --prune`", "apply", "--yes", writeTemporary(t, []byte(edited)))
	c.fails("/shop/db in another file writes to the volume /shop/data", "apply", app("db", "data"), app("pg", "data"))
	c.fails("/shop/a in another file writes to the volume /shop/new", "apply", app("a", "new"), app("b", "new"))
	c.fails("expected a command", "execute", "--app=shop/db")

	moved := `{"id": "/shop", "apps": [` + strings.Replace(definition("pg", "data"), `"containerPath": "files"`, `"containerPath": "other"`, 1) + `]}`
	c.succeeds("! gets the data of the volume /shop/data at other, but /shop/db had it at files", "plan", "--prune", writeTemporary(t, []byte(moved)))

	plan := filepath.Join(t.TempDir(), "rename.plan")
	c.succeeds("- app /shop/db +is removed first", "plan", "--prune", "--save="+plan, group("data", "pg"))
	// The rename doesn't need the command any more.
	renaming := exec.Command(binary, "apply", "--master="+c.master.address, plan)
	printed, err := renaming.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	renaming.Stderr = renaming.Stdout
	if err := renaming.Start(); err != nil {
		t.Fatal(err)
	}
	var output string
	for lines := bufio.NewScanner(printed); lines.Scan(); {
		if output += lines.Text() + "\n"; strings.Contains(lines.Text(), "stopping before its successor") {
			renaming.Process.Kill()
		}
	}
	if err := renaming.Wait(); err == nil {
		t.Fatalf("killed rename: got %v: %s", err, output)
	}
	c.await("^start /shop/db\nstop\nstart /shop/pg\n$", "exec", "shop/pg", "--", "cat", "files/log")

	// A failed rename brings the former app back, and not the deleted one that had the new ID.
	renamed, err := os.ReadFile(group("data", "db"))
	if err != nil {
		t.Fatal(err)
	}
	// The check fails too. Otherwise it could pass before the command exits, which would finish the deployment.
	failing := writeTemporary(t, []byte(strings.NewReplacer(`"cmd": "`, `"cmd": "exit 1; `, `"value": "true"`, `"value": "false"`).Replace(string(renamed))))
	c.fails("Deleted the app", "apply", "--prune", "--rollback", failing)
	c.await("^start /shop/db\nstop\nstart /shop/pg\nstop\nstart /shop/pg\n$", "exec", "shop/pg", "--", "cat", "files/log")
	c.fails("no earlier version that worked", "app", "rollback", "shop/pg")

	c.succeeds("app /shop/second: running", "apply", "--accept=second-writer:/shop/data", group("data", "pg", "second"))
	c.succeeds(`gets the new, empty volume /shop/dada\n.*"name":"data".* → .*"name":"dada".*\n +! leaves the volume /shop/data, which has data\n`,
		"plan", group("dada", "pg"))
	c.succeeds("app /shop/pg: running", "apply", "--accept=leave-data:/shop/data", group("dada", "pg"))
	c.succeeds(`creates the volume /data, which doesn't exist yet \(did you mean /shop/data\?\)`, "volume", "restore", "data", "--empty")
	c.succeeds(`creates the volume /ship/data, which doesn't exist yet\n`, "volume", "restore", "ship/data", "--empty")

	c.await("", "job", "list")
	c.succeeds("", "apply", writeTemporary(t, []byte("id: /shop\njobs: [{name: dump, schedule: 0 0 1 1 *, command: exit}]")))
	const dump = "id: /shop\njobs: [{name: dump, schedule: 0 0 1 1 *, command: exit, container: {type: MESOS, volumes: [{containerPath: out, persistent: {name: %s}}]}}]"
	c.fails("job dump writes to the volume /shop/data at the same time as /shop/second\n", "apply", writeTemporary(t, fmt.Appendf(nil, dump, "data")))
	c.succeeds("job dump: changed", "apply", "--accept=second-writer:/shop/data", writeTemporary(t, fmt.Appendf(nil, dump, "data")))
	edit := func(old, edited string) string {
		return writeTemporary(t, fmt.Appendf(nil, strings.Replace(dump, old, edited, 1), "data"))
	}
	c.succeeds("! gets the volume data at other instead of out\n", "plan", edit("containerPath: out", "containerPath: other"))
	c.succeeds("! has no command, and writes to the volume /shop/data at the same time as /shop/second", "plan",
		edit("command: exit, container: {", "shell: false, container: {image: postgres, "))
	c.fails("job dump no longer writes to the volume data\n", "apply", writeTemporary(t, fmt.Appendf(nil, dump, "dada")))
	c.succeeds("job dump: changed", "apply", "--accept=leave-data:dump", "--accept=second-writer:/shop/dada", writeTemporary(t, fmt.Appendf(nil, dump, "dada")))
	c.succeeds("", "secret", "set", "shop/password", "--file="+writeTemporary(t, []byte("value")))
	c.succeeds("(?s)job dump: deleted.*volume /shop/data stays.*secret shop/password stays", "app", "delete", "--group", "shop")

	// A saved plan doesn't start an app without the data that it was to get.
	c.succeeds("", "plan", "--save="+plan, group("data", "db"))
	c.await("ready", "volume", "restore", "shop/dada", "--empty")
	c.succeeds("/shop/dada@1 is kept, because /shop/dada is still empty", "volume", "prune", "--yes")
	c.await("", "volume", "delete", "shop/data", "--yes")
	c.await("", "volume", "delete", "shop/dada", "--yes")
	c.succeeds("/shop/dada@1 is kept, because /shop/dada has no current generation", "volume", "prune", "--yes")
	c.fails("the volume /shop/data has lost its data since the plan was made", "apply", plan)
}

// A command must not take half of its input for the whole.
func TestExecFailsWithItsInput(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startVolumeCluster(t)
	c.succeeds("", "app", "run", "db", "--cpus=0.1", "--mem=32", "--command=exec sleep 1000")
	directory, err := os.Open(t.TempDir()) // Reading it fails.
	if err != nil {
		t.Fatal(err)
	}
	defer directory.Close()
	command := exec.Command(binary, "exec", "--master="+c.master.address, "db", "--", "sh", "-c", "cat; touch committed")
	command.Stdin = directory
	if output, err := command.CombinedOutput(); err == nil || !strings.Contains(string(output), "its input is incomplete") {
		t.Errorf("got %v: %s", err, output)
	}
	c.fails("", "exec", "db", "--", "test", "-e", "committed")
}
