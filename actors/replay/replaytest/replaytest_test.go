package replaytest_test

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/replay"
	"github.com/troupe-project/troupe/actors/replay/replaytest"
	"github.com/troupe-project/troupe/actors/sdk"
	"github.com/troupe-project/troupe/actors/trace"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// echo returns each received message the given number of times.
type echo struct{ times int }

func (e echo) Receive(ctx actors.Context, msg actors.Message) {
	for range e.times {
		ctx.Reply(msg)
	}
}

func times(n int) actors.Spec {
	return actors.Spec{New: func(actors.Message) actors.Actor { return echo{n} }}
}

const once = `troupe trace as text, format 1
# Why it is here.
header {
  magic:"troupe trace"
  build:"a build of some length, so that the header does not stand on a single line, as it does where there is little"
 }

life 1 echo@10.0.0.1:5050 echo

turn 1 echo/1 2026-01-01T00:00:00Z
< a@10.0.0.2:5050 google.protobuf.StringValue{value:"x"}
> send a@10.0.0.2:5050 google.protobuf.StringValue{value:"x"}

end echo/1
`

func write(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "x.trace")
	if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

// failure records the calls of Check to a test.
type failure struct {
	testing.TB
	text string
}

func (f *failure) Helper() {}
func (f *failure) Fatalf(format string, args ...any) {
	f.text = fmt.Sprintf(format, args...)
	panic(f)
}
func (f *failure) Fatal(args ...any) { f.Fatalf("%s", fmt.Sprint(args...)) }

// check returns the failure message of a test with this recording; empty if it passes.
func check(t *testing.T, path string, spec actors.Spec) string {
	return failureOf(t, func(t testing.TB) { replaytest.Check(t, path, spec) })
}

func failureOf(t *testing.T, test func(testing.TB)) string {
	f := &failure{TB: t}
	func() {
		defer func() {
			if cause := recover(); cause != nil && cause != any(f) {
				panic(cause)
			}
		}()
		test(f)
	}()
	return f.text
}

// setRewrite sets the flag for one test, regardless of the flags for the entire test run.
func setRewrite(t *testing.T, value string) {
	t.Helper()
	before := flag.Lookup("rewrite").Value.String()
	if err := flag.Set("rewrite", value); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { flag.Set("rewrite", before) })
}

func TestCheck(t *testing.T) {
	setRewrite(t, "false")
	path := write(t, once)
	if got := check(t, path, times(1)); got != "" {
		t.Errorf("recorded actor: %s", got)
	}
	if got := check(t, path, times(2)); !strings.Contains(got, "expected  the end of the turn\nactual    -> a@10.0.0.2:5050") {
		t.Errorf("actor with an additional effect: %s", got)
	}
	if got := check(t, write(t, once[:strings.Index(once, "turn")]), times(1)); !strings.Contains(got, "nothing was replayed") {
		t.Errorf("recording without turns: %s", got)
	}
	if got := check(t, write(t, strings.Replace(once, "< a@", "? a@", 1)), times(1)); !strings.Contains(got, "x.trace:10: missing the received message") {
		t.Errorf("invalid turn: %s", got)
	}
	two := strings.Replace(once, "\nturn", "\nlife 2 other@10.0.0.1:5050 other\n\nturn", 1)
	if got := check(t, write(t, two), times(1)); !strings.Contains(got, "actors of 2 kinds, [\"echo\" \"other\"]: select kinds with CheckKinds") {
		t.Errorf("two kinds of actors: %s", got)
	}
	if got := check(t, filepath.Join(t.TempDir(), "none.trace"), times(1)); !strings.Contains(got, "no such file") {
		t.Errorf("missing file: %s", got)
	}
}

// With -rewrite, a file with differences gets the actor's current effects. Everything
// else stays the same, in text and binary files.
func TestRewrite(t *testing.T) {
	setRewrite(t, "true")
	path := write(t, once)
	replaytest.Check(t, path, times(1))
	if got := content(t, path); got != once {
		t.Errorf("the file changed although the actor did not:\n%s", got)
	}
	replaytest.Check(t, path, times(2))
	send := "> send a@10.0.0.2:5050 google.protobuf.StringValue{value:\"x\"}\n"
	if got := content(t, path); got != strings.Replace(once, send, send+send, 1) {
		t.Errorf("the actor answers twice, and the file contains\n%s", got)
	}

	binary := filepath.Join(t.TempDir(), "binary.trace")
	out, err := os.Create(binary)
	if err != nil {
		t.Fatal(err)
	}
	writer, err := trace.NewWriter(out, trace.Options{})
	if err != nil {
		t.Fatal(err)
	}
	self, from := actors.PID{Name: "echo", Address: "10.0.0.1:5050"}, actors.PID{Name: "a", Address: "10.0.0.2:5050"}
	tape := writer.Record(actors.Life{Self: self, Kind: "echo", Actor: echo{1}})
	tape.Received(from, 0, time.Unix(1, 0), wrapperspb.String("x"))
	tape.Sent(from, wrapperspb.String("x"))
	tape.TurnEnded("")
	if err := writer.Close(); err != nil {
		t.Fatal(err)
	}
	out.Close()
	replaytest.Check(t, binary, times(3))
	file, err := replay.Open(binary)
	if err != nil || file.Text != nil {
		t.Fatalf("%v, text: %v", err, file.Text != nil)
	}
	defer file.Close()
	recording, err := replay.Load(file)
	if err != nil || len(recording.Records) != 2 || len(recording.Records[1].GetTurn().GetEffects()) != 3 {
		t.Errorf("%v, %v", recording, err)
	}
}

// A recording of an earlier release opens. A difference names that release, and -rewrite removes it.
func TestRecordingsOfEarlierReleases(t *testing.T) {
	for commit, kind := range map[string]actors.Kind{"da6e818": "framework framework", "c2ff86b3": "e4025927"} {
		path := write(t, content(t, "testdata/"+commit+".trace"))
		kinds := map[actors.Kind]actors.Spec{kind: framework.Spec(newDecliner)}
		replayFile := func(t testing.TB) { replaytest.CheckKinds(t, path, kinds) }
		setRewrite(t, "false")
		if got := failureOf(t, replayFile); !strings.Contains(got, "made by   Troupe 0.4.0 or earlier") || !strings.Contains(got, "-rewrite") {
			t.Errorf("%s: %s", commit, got)
		}
		setRewrite(t, "true")
		replayFile(t)
		setRewrite(t, "false")
		replayFile(t)
	}
}

type decliner struct{}

func newDecliner() framework.Scheduler                        { return decliner{} }
func (decliner) Update(*framework.Session, *mesos.TaskStatus) {}

func (decliner) Offers(s *framework.Session, offers []*mesos.Offer) {
	for _, offer := range offers {
		s.Decline(offer)
	}
}

func TestFolderWithAllProcesses(t *testing.T) {
	dir := t.TempDir()
	setRewrite(t, "false")
	program := sdk.Program{Actors: map[actors.Kind]actors.Spec{"echo": times(1)}}
	checkFolder := func() string { return failureOf(t, func(t testing.TB) { replaytest.CheckProgram(t, dir, program) }) }
	if failure := checkFolder(); !strings.Contains(failure, "contains no recordings") {
		t.Errorf("empty folder: %q", failure)
	}
	differing := strings.Replace(once, `> send a@10.0.0.2`, `> send b@10.0.0.2`, 1)
	for name, text := range map[string]string{"scheduler.trace": once, "host-1/a.txt": once, "host-2/b.trace": differing, "README.md": ""} {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if failure := checkFolder(); !strings.Contains(failure, "host-2/b.trace") {
		t.Errorf("one process differs: %q", failure)
	}
	setRewrite(t, "true")
	if failure := checkFolder(); failure != "" || content(t, dir+"/scheduler.trace") != once {
		t.Errorf("with -rewrite: %q", failure)
	}
}

// A folder has the recordings of several runs.
func TestRewriteFolder(t *testing.T) {
	setRewrite(t, "true")
	dir, from := t.TempDir(), actors.PID{Name: "a", Address: "10.0.0.2:5050"}
	for _, run := range []string{"first", "second"} {
		recorder, err := trace.NewRecorder(trace.Options{Dir: dir, Recording: run})
		if err != nil {
			t.Fatal(err)
		}
		tape := recorder.Record(actors.Life{Self: actors.PID{Name: "echo", Address: "10.0.0.1:5050"}, Kind: "echo", Actor: echo{}})
		tape.Received(from, 0, time.Unix(1, 0), wrapperspb.String(run))
		tape.TurnEnded("")
		if err := recorder.Close(); err != nil {
			t.Fatal(err)
		}
	}
	replaytest.Check(t, dir, times(3))
	result, err := replaytest.Run(dir, map[actors.Kind]actors.Spec{"echo": times(3)})
	if err != nil || result.Messages != 2 || result.Effects != 6 {
		t.Errorf("%v, %v", result, err)
	}
}

func content(t *testing.T, path string) string {
	t.Helper()
	bytes, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(bytes)
}
