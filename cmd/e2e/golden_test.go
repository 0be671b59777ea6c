package e2e

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// The communication between a real Mesos master and a scheduler was recorded. The same calls to our master must result
// in the same events, with the same fields and values. Exceptions are IDs, times, ports and process IDs, and the number
// and timing of offers and heartbeats. The updates of each task must be in order; those of different tasks in a group
// can be interleaved. The events in protobuf must be the same.
func TestEventsMatchMesos(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1, goldenAgent...)
	starting, running := mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING
	task := func(c *rawScheduler, command string) {
		c.launch(c.offer(), shellTask(t, "task-1", command))
		c.expect("task-1", starting, running)
	}
	for name, converse := range map[string]func(c *rawScheduler){
		"command": func(c *rawScheduler) {
			release := t.TempDir() + "/release"
			task(c, "until [ -e "+release+" ]; do sleep 0.01; done")
			c.must(&schedulerv1.Call{Type: schedulerv1.Call_RECONCILE.Enum(), Reconcile: &schedulerv1.Call_Reconcile{
				Tasks: []*schedulerv1.Call_Reconcile_Task{{TaskId: &mesos.TaskID{Value: new("task-1")}}},
			}})
			c.expect("task-1", running)
			write(t, release, "")
			c.expect("task-1", mesos.TaskState_TASK_FINISHED)
		},
		"group": func(c *rawScheduler) {
			c.launchGroup(c.offer(), shellTask(t, "g1", "sleep 0.1"), shellTask(t, "g2", "sleep 0.1"))
			for _, id := range []string{"g1", "g2"} {
				c.expect(id, starting, running, mesos.TaskState_TASK_FINISHED)
			}
			c.await(schedulerv1.Event_FAILURE)
		},
		"kill": func(c *rawScheduler) {
			task(c, "exec sleep 1000")
			c.kill("task-1")
			c.expect("task-1", mesos.TaskState_TASK_KILLED)
		},
		"fail": func(c *rawScheduler) {
			task(c, "exit 3")
			c.expect("task-1", mesos.TaskState_TASK_FAILED)
		},
		"invalid": func(c *rawScheduler) {
			c.launch(c.offer(), shellTask(t, "bad/../id", "true"))
			c.expect("bad/../id", mesos.TaskState_TASK_ERROR)
		},
	} {
		for _, media := range []string{inJSON, inProtobuf} {
			t.Run(name+"/"+media, func(t *testing.T) {
				c := subscribe(t, master, media, devInfo("golden-"+name))
				converse(c)
				c.simple(schedulerv1.Call_TEARDOWN)
				if err := c.end(); err != io.EOF {
					t.Errorf("the stream ended with %v", err)
				}
				compareShapes(t, asJSON(t, media, c.records), goldenEvents(t, name))
			})
		}
	}
}

// goldenAgent contains the flags of the recorded agent.
var goldenAgent = []string{"--resources=cpus:4;mem:4096;disk:10240;ports:[31000-32000]", "--attributes=rack:r1;zone:z1"}

// asJSON converts events to JSON.
func asJSON(t *testing.T, media string, records [][]byte) [][]byte {
	t.Helper()
	var list [][]byte
	for _, record := range records {
		event := &schedulerv1.Event{}
		if err := decode(media, record, event); err != nil {
			t.Fatal(err)
		}
		list = append(list, encode(t, inJSON, event))
	}
	return list
}

func compareShapes(t *testing.T, gotEvents, wantEvents [][]byte) {
	t.Helper()
	got, want := shapes(t, gotEvents), shapes(t, wantEvents)
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || got[i] != want[i] {
			t.Fatalf("line %d: got\n%s\nwant\n%s", i, strings.Join(got[min(i, len(got)):], "\n"), strings.Join(want[min(i, len(want)):], "\n"))
		}
	}
}

func goldenEvents(t *testing.T, name string) [][]byte {
	t.Helper()
	file, err := os.ReadFile("../../messages/codec/testdata/golden/v1-scheduler-" + name + ".events.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	var records [][]byte
	lines := bufio.NewScanner(bytes.NewReader(file))
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		records = append(records, bytes.Clone(lines.Bytes()))
	}
	return records
}

// shapes returns each event in one line without variable values: sorted by task, with one offer and one heartbeat.
func shapes(t *testing.T, records [][]byte) []string {
	t.Helper()
	var lines []string
	for _, record := range records {
		var event map[string]any
		if err := json.Unmarshal(record, &event); err != nil {
			t.Fatal(err)
		}
		line, err := json.Marshal(normal("", event))
		if err != nil {
			t.Fatal(err)
		}
		task := ""
		if update, ok := event["update"].(map[string]any); ok {
			task = fmt.Sprint(update["status"].(map[string]any)["task_id"])
		}
		text := fmt.Sprintf("%s %s%s", event["type"], task, line)
		again := slices.ContainsFunc(lines, func(earlier string) bool { return head(earlier) == head(text) })
		if task == "" && again {
			continue
		}
		lines = append(lines, text)
	}
	slices.SortStableFunc(lines, func(a, b string) int { return strings.Compare(head(a), head(b)) })
	return lines
}

// head returns an event's type and task.
func head(line string) string {
	before, _, _ := strings.Cut(line, "{")
	return before
}

// varying are the fields with variable values.
var varying = []string{"framework_id", "agent_id", "id", "container_id", "timestamp", "uuid", "port", "pid", "version"}

func normal(name string, value any) any {
	if slices.Contains(varying, name) {
		return fmt.Sprintf("%T", value)
	}
	switch value := value.(type) {
	case map[string]any:
		// Mesos' command executor is a process with a pid of its own; ours is an actor.
		delete(value, "executor_pid")
		if state, _ := value["state"].(string); name == "status" && mesos.TaskState(mesos.TaskState_value[state]).IsTerminal() {
			delete(value, "labels") // Mesos has the cause and the exit status only in the message.
		}
		for field, content := range value {
			value[field] = normal(field, content)
		}
	case []any:
		// The order of resources in an offer doesn't matter.
		for i, content := range value {
			value[i] = normal("", content)
		}
		slices.SortFunc(value, func(a, b any) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
	}
	return value
}

func write(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}
