package marathon_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
)

// Every day, an agent fails permanently, an app is updated, and another one is deleted. Marathon restarts every few days.
// After six months, it stores as many records as after two.
func TestStoredStateStaysSmall(t *testing.T) {
	w := &world{kept: map[string][]byte{}, role: "prod"}
	script := func(input, format string, args ...any) {
		words := strings.Fields(fmt.Sprintf(format, args...))
		d := &datadriven.TestData{Cmd: words[0], Input: input}
		for _, word := range words[1:] {
			name, value, _ := strings.Cut(word, "=")
			d.CmdArgs = append(d.CmdArgs, datadriven.CmdArg{Key: name, Vals: strings.Fields(value)})
		}
		w.run(t, d)
	}
	wait := func(d time.Duration) {
		w.clock += d
		w.see(w.rt.Advance(d))
	}
	// offer lets all missing instances run on an agent.
	offer := func(agent string) {
		for range 5 {
			begun := len(w.tasks)
			script("", "offer %s cpus:4;mem:640;disk:1000;ports:[31000-31100]", agent)
			for n := begun; n < len(w.tasks); n++ {
				script("", "update %d RUNNING", n+1)
			}
			for n, task := range w.tasks {
				if id := task.GetTaskId().GetValue(); w.killed[id] {
					script("", "update %d KILLED", n+1)
					delete(w.killed, id)
				}
			}
			wait(time.Minute)
		}
	}
	// lose reports the tasks of an agent as unreachable.
	lose := func(agent string) {
		for n, task := range w.tasks {
			if task.GetAgentId().GetValue() == "S-"+agent {
				script("", "update %d UNREACHABLE", n+1)
			}
		}
	}
	w.start(false)
	script(`{"id": "/slow", "cmd": "serve", "cpus": 0.1, "mem": 1, "unreachableStrategy": {"inactiveAfterSeconds": 60, "expungeAfterSeconds": 600}}`, "app")
	script(`{"id": "/pod", "containers": [{"name": "a", "exec": {"command": {"shell": "serve"}}, "resources": {"cpus": 0.1, "mem": 1}}]}`, "pod")
	records := func() map[string]int {
		counts := map[string]int{}
		for _, key := range w.state().Keys("") {
			kind, _, _ := strings.Cut(strings.TrimPrefix(key, "marathon/"), "/")
			counts[kind]++
		}
		counts["entries"] = len(w.kept)
		return counts
	}
	var before map[string]int
	for day := range 180 {
		today, yesterday := fmt.Sprint("h", day), fmt.Sprint("h", day-1)
		script(fmt.Sprintf(`{"id": "/web", "cmd": "serve %d", "cpus": 0.1, "mem": 1}`, day), "app force")
		offer(today)
		lose(yesterday)
		script(`{"id": "/sql"}`, "app delete force")
		wait(2 * time.Minute)
		script(`{"id": "/sql", "cmd": "serve", "cpus": 0.1, "mem": 1, "container": {"volumes": [{"containerPath": "data", "persistent": {"size": 1}}]}}`, "app force")
		offer(today)
		if day%5 == 4 {
			w.start(true)
		}
		wait(23 * time.Hour)
		if day == 59 {
			before = records()
		}
		w.out.Reset()
	}
	if after := records(); !maps.Equal(after, before) {
		t.Errorf("stored records after two months: %v, after six: %v", before, after)
	}
}

// A restart doesn't handle apps again that were deleted earlier. Clients would otherwise be notified of each deletion
// again.
func TestRestartIgnoresDeletedApps(t *testing.T) {
	w := &world{kept: map[string][]byte{}}
	w.start(false)
	for _, kind := range []string{"create", "delete"} {
		w.run(t, &datadriven.TestData{Cmd: "app", Input: `{"id": "/web", "cmd": "serve"}`, CmdArgs: []datadriven.CmdArg{{Key: kind}, {Key: "force"}}})
	}
	w.slow = true
	w.start(true)
	if len(w.held) > 0 {
		t.Errorf("the restart has changed the stored state: %v", w.held)
	}
	w.run(t, &datadriven.TestData{Cmd: "app", Input: `{"id": "/web", "cmd": "serve"}`, CmdArgs: []datadriven.CmdArg{{Key: "create"}}})
	if len(w.held) == 0 {
		t.Error("the app can't be created again")
	}
}
