package requestlog

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
)

var began = time.Now().Add(-24 * time.Hour).Truncate(time.Second)

// add keeps a request of about 1 KB that has arrived some seconds after began.
func add(l *Log, app string, second int) {
	at := began.Add(time.Duration(second) * time.Second).Format(time.RFC3339)
	l.Add(app, fmt.Appendf(nil, "{\"time\":%q,\"app\":%q,\"path\":\"/%s\"}\n", at, app, strings.Repeat("a", 1000)))
}

func read(t *testing.T, dir, app string, since, until int) (seconds []int, isReplaced bool) {
	t.Helper()
	found, replaced, err := Read(dir, Query{
		Selects: func(id string) bool { return id == app }, Matches: func([]byte) bool { return true }, Last: 10_000,
		Since: began.Add(time.Duration(since) * time.Second), Until: began.Add(time.Duration(until) * time.Second),
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, request := range found {
		seconds = append(seconds, int(request.Time.Sub(began).Seconds()))
	}
	return seconds, len(replaced) > 0
}

func TestFloodReplacesOnlyItsOwnApp(t *testing.T) {
	dir := t.TempDir()
	l := New(dir, zerolog.Nop())
	add(l, "/shop/web", 7)
	add(l, "/shop/web", 3) // It has taken longer.
	for second := range 3000 {
		if add(l, "/shop/api", second); second%300 == 299 {
			if err := l.flush(); err != nil {
				t.Fatal(err)
			}
		}
	}
	if got, replaced := read(t, dir, "/shop/web", 0, 3000); fmt.Sprint(got) != "[3 7]" || replaced {
		t.Errorf("the quiet app has %v, replaced: %t", got, replaced)
	}
	got, replaced := read(t, dir, "/shop/api", 0, 3000)
	if len(got) < fileSize/1100 || len(got) > 2*fileSize/1000 || got[0] != 3000-len(got) || !replaced {
		t.Errorf("the flooded app has %d requests from %d, replaced: %t", len(got), got[0], replaced)
	}
	if got, replaced := read(t, dir, "/shop/api", 2990, 2992); fmt.Sprint(got) != "[2990 2991]" || replaced {
		t.Errorf("a recent period has %v, replaced: %t", got, replaced)
	}
}

func TestFailedWriteIsReported(t *testing.T) {
	dir := t.TempDir()
	l := New(dir, zerolog.Nop())
	stopped, stop := context.WithCancel(t.Context())
	stop()
	add(l, "/api", 1)
	l.Run(stopped)
	if at := LastLoss(dir, time.Unix(0, 0)); !at.IsZero() {
		t.Errorf("a loss at %v without a failure", at)
	}
	if err := os.Mkdir(filepath.Join(l.dir, "web"), 0o700); err != nil {
		t.Fatal(err)
	}
	add(l, "/web", 2)
	l.Run(stopped)
	New(dir, zerolog.Nop()).Run(stopped)
	if at := LastLoss(dir, began); at.IsZero() || !LastLoss(dir, at.Add(time.Second)).IsZero() {
		t.Errorf("the last loss is at %v; want one that survives a restart, and none in a later period", at)
	}
}

// After a restart, an incomplete line costs no other one, and the files of an app without recent lines are removed.
func TestRestart(t *testing.T) {
	dir, ended := t.TempDir(), time.Now().Add(-retention-time.Hour)
	l := New(dir, zerolog.Nop())
	for _, file := range []string{"web", "deleted"} {
		if err := l.append(filepath.Join(l.dir, file), []byte(`{"time":"20`)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Chtimes(filepath.Join(l.dir, "deleted"), ended, ended); err != nil {
		t.Fatal(err)
	}
	add(l, "/web", 1)
	stopped, stop := context.WithCancel(t.Context())
	stop()
	l.Run(stopped)
	if got, _ := read(t, dir, "/web", 0, 2); fmt.Sprint(got) != "[1]" {
		t.Errorf("got %v", got)
	}
	if files, _ := os.ReadDir(l.dir); len(files) != 1 {
		t.Errorf("the files are %v", files)
	}
}
