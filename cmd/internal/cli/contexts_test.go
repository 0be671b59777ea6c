package cli

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func contextsIn(t *testing.T, content string) (*Contexts, string, error) {
	t.Helper()
	home := t.TempDir()
	t.Setenv("XDG_CONFIG_HOME", home)
	path := filepath.Join(home, "troupe", "config.yaml")
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	contexts, err := ReadContexts()
	return contexts, path, err
}

// Comments and unknown settings in the file are preserved.
func TestContextsPreserveFile(t *testing.T) {
	contexts, path, err := contextsIn(t, "# mine\ncontexts:\n  old: # to go soon\n    master: h:1\ncolour: blue\n")
	if err != nil {
		t.Fatal(err)
	}
	if err := contexts.Set("new: one", map[string]string{"master": "h:2"}); err != nil {
		t.Fatal(err)
	}
	if contexts, err = ReadContexts(); err != nil {
		t.Fatal(err)
	}
	if err := contexts.Use("new: one"); err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(path)
	want := "# mine\ncontexts:\n  old: # to go soon\n    master: h:1\n  'new: one':\n    master: h:2\ncolour: blue\ncurrent: 'new: one'\n"
	if err != nil || string(content) != want {
		t.Errorf("got %v\n%s\nwant\n%s", err, content, want)
	}
	if contexts, err = ReadContexts(); err != nil || contexts.Current != "new: one" || contexts.Contexts["new: one"]["master"] != "h:2" {
		t.Errorf("read again: %+v, %v", contexts, err)
	}
	if err := contexts.Remove("new: one"); err != nil || contexts.Use("new: one") == nil {
		t.Errorf("removed: %v", err)
	}
}

// An invalid file is reported with its name and line.
func TestInvalidContexts(t *testing.T) {
	for content, want := range map[string]string{
		"contexts:\n  a: {master: h\n":           "line 1",
		"contexts:\n  a: [master]\n":             "line 2",
		"contexts:\n  a: s3cr3t\n":               "line 2: cannot unmarshal !!str … into",
		"contexts: {a: {master: 'h:1', ssl: x}}": "context a: unknown setting ssl",
	} {
		_, path, err := contextsIn(t, content)
		if err == nil || !strings.Contains(err.Error(), path) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v; want %s and %s", content, err, path, want)
		}
	}
}

func TestFormatOfContexts(t *testing.T) {
	for _, content := range []string{"", "format: 1"} {
		if _, _, err := contextsIn(t, content); err != nil {
			t.Errorf("%q: %v", content, err)
		}
	}
	if _, _, err := contextsIn(t, "format: 2\ncontexts: [prod]"); err == nil || !strings.Contains(err.Error(), "upgrade troupe") {
		t.Errorf("a later format: %v", err)
	}
}

// `troupe context set` of each version wrote its sample.
func TestStoredContexts(t *testing.T) {
	for release, want := range map[string]map[string]string{
		"0.3.0": {"master": "10.0.0.1:5050", "ssh": "root@10.0.0.1,admin@10.0.0.2"},
		"0.4.0": {"master": "10.0.0.1:5050", "ssh": "root@203.0.113.1", "public": "10.0.0.1=203.0.113.1"},
	} {
		content, err := os.ReadFile("testdata/contexts-" + release + ".yaml")
		if err != nil {
			t.Fatal(err)
		}
		if got, _, err := contextsIn(t, string(content)); err != nil || !maps.Equal(got.Contexts[got.Current], want) {
			t.Errorf("%s: got %+v, %v, want %v", release, got, err, want)
		}
	}
}
