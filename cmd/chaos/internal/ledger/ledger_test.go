package ledger_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cmd/chaos/internal/ledger"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// write creates a ledger and lives from text with one event per line: "T launch HOST:PORT", "T kill", "T STATE", or a
// record of the task itself such as "T began". Updates come from the executor unless "master" follows the state. Each
// event is one second after the previous one.
func write(t *testing.T, text string) *ledger.Book {
	t.Helper()
	dir := t.TempDir()
	path, lives := filepath.Join(dir, "ledger"), filepath.Join(dir, "lives")
	w, _, err := ledger.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	var lived strings.Builder
	now := time.Unix(1_000_000, 0)
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if len(fields) < 2 {
			continue
		}
		now = now.Add(time.Second)
		r := ledger.Record{At: now, Task: fields[0]}
		switch fields[1] {
		case "launch":
			launch := ledger.Launch{}
			fmt.Sscanf(strings.Replace(fields[2], ":", " ", 1), "%s %d", &launch.Host, &launch.Port)
			r.Launch = &launch
		case "kill":
			r.Kill = true
		case ledger.Began, ledger.Ended, ledger.Killed:
			fmt.Fprintf(&lived, "%s %s %.2f\n", fields[0], fields[1], now.Sub(time.Unix(0, 0)).Seconds())
			continue
		default:
			r.State = mesos.TaskState(mesos.TaskState_value["TASK_"+fields[1]])
			r.Sequenced = len(fields) == 2
		}
		if err := w.Write(r); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(lives, []byte(lived.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	book := ledger.NewBook(lives, path)
	if err := book.Read(); err != nil {
		t.Fatal(err)
	}
	return book
}

func findings(b *ledger.Book) []string {
	return slices.Concat(b.Histories(), b.Outcomes(), b.Unreported(time.Unix(2_000_000, 0)), b.Overlaps())
}

func TestValidHistories(t *testing.T) {
	for name, text := range map[string]string{
		"a life":             "T launch a:1 \n T STARTING \n T began \n T RUNNING \n T ended \n T FINISHED",
		"out of reach":       "T launch a:1 \n T began \n T RUNNING \n T UNREACHABLE master \n T RUNNING master \n T ended \n T FINISHED",
		"master is ahead":    "T launch a:1 \n T began \n T RUNNING master \n T STARTING \n T RUNNING",
		"told twice":         "T launch a:1 \n T began \n T ended \n T FINISHED \n T FINISHED",
		"never got there":    "T launch a:1 \n T DROPPED",
		"launch was killed":  "T launch a:1 \n T STARTING \n T FAILED",
		"killed":             "T launch a:1 \n T began \n T kill \n T killed \n T KILLED",
		"killed, no word":    "T launch a:1 \n T began \n T kill \n T KILLED \n U launch a:1 \n U began",
		"one after another":  "T launch a:1 \n T began \n T ended \n T FINISHED \n U launch a:1 \n U began",
		"on different hosts": "T launch a:1 \n T began \n U launch b:1 \n U began",
	} {
		if got := findings(write(t, text)); len(got) != 0 {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func TestInvalidHistories(t *testing.T) {
	for text, want := range map[string]string{
		"T launch a:1 \n T began \n T began":                         "task T was started twice",
		"T launch a:1 \n T began \n T ended \n T FINISHED \n T LOST": "TASK_LOST after the acknowledged state TASK_FINISHED",
		"T launch a:1 \n T RUNNING \n T STARTING":                    "changed from the acknowledged state TASK_RUNNING back",
		"T began":                               "no framework launched it",
		"T RUNNING":                             "which it did not launch",
		"T launch a:1 \n T began \n T LOST":     "ran, but its framework received TASK_LOST",
		"T launch a:1 \n T began \n T FINISHED": "did not finish",
		"T launch a:1 \n T began \n T killed \n T KILLED":                          "was killed without a request",
		"T launch a:1 \n T began \n T FAILED":                                      "failed without a reason",
		"T launch a:1 \n T began \n T ended":                                       "its framework considers it TASK_STAGING",
		"T launch a:1 \n T began \n U launch a:1 \n U began":                       "port 1 of a was assigned to both task T and task U",
		"T launch a:1 \n T began \n U launch a:1 \n U began\n T ended\nT FINISHED": "port 1 of a was assigned to both task T and task U",
	} {
		got := findings(write(t, text))
		if len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("%q: found %q, want %q", text, got, want)
		}
	}
}

// Tasks may only fail on the excused host and in the excused period.
func TestExcuse(t *testing.T) {
	book := write(t, "T launch a:1 \n T began \n T FAILED \n U launch b:1 \n U began \n U FAILED")
	failed := book.Task("T").Terminal
	for _, e := range []struct {
		host     string
		from, to time.Time
		want     int
	}{
		{"a", failed.Add(time.Second), failed.Add(time.Minute), 2},
		{"c", failed.Add(-time.Second), failed.Add(time.Minute), 2},
		{"a", failed.Add(-time.Second), failed.Add(time.Minute), 1},
	} {
		book.Excuse(e.host, e.from, e.to)
		if got := book.Outcomes(); len(got) != e.want {
			t.Errorf("with an excuse for %s: %q", e.host, got)
		}
	}
}

// A restarted framework continues its ledger, and a book reads the new records.
func TestLedgerGrows(t *testing.T) {
	path := filepath.Join(t.TempDir(), "ledger")
	book := ledger.NewBook(path+".lives", path)
	for i := range 3 {
		w, before, err := ledger.Open(path)
		if err != nil || len(before) != i {
			t.Fatalf("life %d begins with %v, %v", i, before, err)
		}
		if err := w.Write(ledger.Record{Task: fmt.Sprint(i), Launch: &ledger.Launch{}}); err != nil {
			t.Fatal(err)
		}
		if err := book.Read(); err != nil || len(book.Tasks()) != i+1 {
			t.Fatalf("the book has %d tasks, %v", len(book.Tasks()), err)
		}
	}
}

// ParseLife reads what the command of a task writes.
func TestCommand(t *testing.T) {
	file := filepath.Join(t.TempDir(), "lives")
	if output, err := exec.Command("sh", "-c", ledger.Command("T", file, 10*time.Millisecond)).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	var events []string
	tail := ledger.Tail{Path: file}
	err := tail.Next(func(line []byte) error {
		l, err := ledger.ParseLife(line)
		if since := ledger.Now().Sub(l.At); since < 0 || since > time.Minute {
			t.Errorf("%s was %v ago", line, since)
		}
		events = append(events, l.Task+" "+l.Event)
		return err
	})
	if err != nil || !slices.Equal(events, []string{"T began", "T ended"}) {
		t.Errorf("%q, %v", events, err)
	}
}
