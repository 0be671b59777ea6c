package trace

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/actors/replay"
	"github.com/troupe-project/troupe/cmd/internal/cli"
)

const firstRun = `troupe trace as text, format 1
header {}
life 1 executor-0b1c9c4e-7a52-4dcb-9d63-0d1c65a3f001@127.0.0.1:5050#18a command-executor
turn 1 1 2026-01-01T00:00:00Z
< master@127.0.0.1:5050#18a troupe.local.StopNode{reason:"hello 0b1c9c4e-7a52-4dcb-9d63-0d1c65a3f001 at 1767225600.5"}
> id 44444444-7a52-4dcb-9d63-0d1c65a3f001
> count x +1
> after 8.3ms timer 1 troupe.local.RegistrationDue{}
> send master@127.0.0.1:5050#18a troupe.local.StoreEntries{put:{key:"master" value:"\n$0b1c9c4e-7a52-4dcb-9d63-0d1c65a3f001\030\272'"}}
`

// secondRun converts the recording to another time with other IDs.
var secondRun = strings.NewReplacer(
	"0b1c9c4e", "aaaaaaaa", "44444444", "bbbbbbbb", "#18a", "#2ff", "127.0.0.1:5050", "127.0.0.1:6060",
	"2026-01-01T00:00:00Z", "2026-02-03T04:05:06.7Z", "1767225600.5", "1770091506.75",
	"8.3ms", "1.7ms", `\030\272'`, `\030\254/`).Replace(firstRun)

func TestDiff(t *testing.T) {
	dir := t.TempDir()
	for name, content := range map[string]string{
		"a": firstRun, "b": secondRun, "other": strings.Replace(secondRun, "hello", "bye", 1), "longer": secondRun + "turn 2 1 2026-03-01T00:00:00Z\n< nothing\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, tc := range []struct {
		name, a, b string
		ignoring   bool
		want       string // expected part of the output
		status     int
	}{
		{"itself", "a", "a", false, "1 actors, 1 messages, identical\n", 0},
		{"another run", "a", "b", true, "1 actors, 1 messages, identical\n", 0},
		{"another run, every id", "a", "b", false, "only in " + filepath.Join(dir, "a") + ": executor-0b1c9c4e", 1},
		{"another message", "b", "other", true, `differs reason: "hello `, 1},
		{"a turn more", "a", "longer", true, "nothing more\n" + filepath.Join(dir, "longer") + "\n    2 ", 1},
		{"a turn less", "longer", "a", true, filepath.Join(dir, "a") + "\n    nothing more\n", 1},
	} {
		var out strings.Builder
		err := diff(&out, filepath.Join(dir, tc.a), filepath.Join(dir, tc.b), normalization{&tc.ignoring, &tc.ignoring})
		var status cli.ExitStatus
		errors.As(err, &status)
		if !strings.Contains(out.String(), tc.want) || int(status) != tc.status {
			t.Errorf("%s: status %d (%v), want %d, and %q in\n%s", tc.name, status, err, tc.status, tc.want, out.String())
		}
	}
}

func TestTurns(t *testing.T) {
	for text, want := range map[string]replay.Range{
		"": {}, "7": {First: 7, Last: 7}, "7-9": {First: 7, Last: 9}, "7-": {First: 7}, "-9": {Last: 9},
	} {
		if got, err := parseTurns(text); err != nil || got != want {
			t.Errorf("%q: %v, %v, want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"x", "9-7", "1-2-3", "-x", "18446744073709551616"} {
		if got, err := parseTurns(text); err == nil {
			t.Errorf("%q: %v, want an error", text, got)
		}
	}
}
