package host

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestGlobBelowSpecialNames(t *testing.T) {
	directory := filepath.Join(t.TempDir(), `[a-b]*\`)
	var want []string
	for _, name := range []string{"1", "2"} {
		path := filepath.Join(directory, name, "file")
		if err := WriteJSON(path, name); err != nil {
			t.Fatal(err)
		}
		want = append(want, path)
	}
	if err := os.Symlink("missing", filepath.Join(directory, "2", "filed")); err != nil {
		t.Fatal(err)
	}
	want = append(want, filepath.Join(directory, "2", "filed"))
	if got := Glob(directory, "*/file*"); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := Glob(filepath.Join(directory, "3"), "*"); len(got) > 0 {
		t.Errorf("a missing directory contains %q", got)
	}
}

func TestReplaceUntilReboot(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "missing")
	for _, want := range []string{"first and longer", "second", "third"} {
		if err := ReplaceUntilReboot(filepath.Join(folder, "file"), []byte(want)); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(filepath.Join(folder, "file")); string(got) != want || len(Glob(folder, "*")) != 1 {
			t.Errorf("got %q, %v, and the files %v; want only %q", got, err, Glob(folder, "*"), want)
		}
	}
}

func TestResolve(t *testing.T) {
	folder := t.TempDir()
	if err := errors.Join(os.MkdirAll(folder+"/a/b", 0o700), os.Symlink("a/b", folder+"/link")); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"/a/b", "/a//b/../b/", "/link", "/link/..", "/missing"} {
		want, wantErr := filepath.EvalSymlinks(folder + name)
		if got, err := Resolve(folder + name); got != want || (err == nil) != (wantErr == nil) {
			t.Errorf("%s: got %q, %v; want %q, %v", name, got, err, want, wantErr)
		}
	}
}

// A power cut leaves unsynced files empty or filled with zeros. They must not keep an agent from starting.
func TestReadJSONAfterPowerCut(t *testing.T) {
	path := filepath.Join(t.TempDir(), "record")
	for content, isMissing := range map[string]bool{"": true, "\x00\x00": true, "{": false} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := ReadJSON(path, new(any)); err == nil || errors.Is(err, os.ErrNotExist) != isMissing {
			t.Errorf("%q: got %v", content, err)
		}
	}
}
