package trace

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A killed node leaves incomplete recordings. All readable parts are shown, with the location of the damage.
func TestDamagedRecordingAmongOthers(t *testing.T) {
	dir := t.TempDir()
	run := strings.Replace(firstRun, "command-executor", "shop", 1) // which is unknown here
	const damage = "turn 2 1 2026-01-01T00:00:00Z\n< hal"
	for name, content := range map[string]string{
		"1-torn": run + damage, "2-whole": strings.Replace(run, "hello", "the second", 1), "3-torn": run + damage,
	} {
		if err := os.MkdirAll(filepath.Join(dir, name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name, "a.trace"), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	var paths []string
	for _, name := range []string{"1-torn", "2-whole", "3-torn"} {
		paths = append(paths, filepath.Join(dir, name, "a.trace"))
	}
	stats := newStats()
	for name, read := range map[string]func(out io.Writer) error{
		"show": func(out io.Writer) error {
			return showFlags{selection: noSelection(), effects: new(true), json: new(false)}.show(out, paths)
		},
		"replay": func(out io.Writer) error { return replayFlags{new(""), new("")}.replay(out, io.Discard, paths) },
		"stats": func(out io.Writer) error {
			return errors.Join(eachRecording(paths, stats.read), stats.print(out, false))
		},
	} {
		var out strings.Builder
		err := read(&out)
		if err == nil || strings.Count(err.Error(), "\n") != 1 || !strings.Contains(err.Error(), paths[0]+":11: ") || !strings.Contains(err.Error(), paths[2]+":11: ") {
			t.Errorf("%s: error %v, want a line for each torn recording", name, err)
		}
		if name == "show" && !strings.Contains(out.String(), "the second") {
			t.Errorf("show hides the second recording:\n%s", out.String())
		}
	}
	if n := stats.types["troupe.local.StopNode"].Turns; n != 3 {
		t.Errorf("stats count %d turns, want 3", n)
	}
	var out strings.Builder
	if err := diff(&out, paths[0], paths[2], normalization{new(false), new(false)}); err == nil || !strings.Contains(out.String(), "1 messages, identical up to the end of readable data") {
		t.Errorf("diff: %v\n%s", err, out.String())
	}
}
