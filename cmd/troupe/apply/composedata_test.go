package apply

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
)

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(data []byte) (int, error) { return f(data) }

// The copy of a folder that a running database changes would be damaged.
func TestFolderChangesDuringFill(t *testing.T) {
	for name, change := range map[string]func(file string) error{
		"unchanged": func(string) error { return nil },
		"rewritten": func(file string) error { return os.WriteFile(file, []byte("new"), 0o600) },
		"extended":  func(file string) error { return os.WriteFile(file, []byte("longer"), 0o600) },
		"added":     func(file string) error { return os.WriteFile(file+"2", nil, 0o600) },
		"removed":   os.RemoveAll,
	} {
		for _, isFile := range []bool{false, true} {
			root := t.TempDir()
			file, earlier := filepath.Join(root, "rows"), time.Now().Add(-time.Hour)
			if err := errors.Join(os.WriteFile(file, []byte("old"), 0o600), os.Chtimes(file, earlier, earlier)); err != nil {
				t.Fatal(err)
			}
			if isFile {
				root = file
			}
			err := writeArchive(writerFunc(func(data []byte) (int, error) { return len(data), change(file) }), root)
			if isSame := name == "unchanged" || name == "added" && isFile; isSame && err != nil || !isSame && !errors.Is(err, errStillWritten) {
				t.Errorf("%s, file %t: error %v", name, isFile, err)
			}
		}
	}
	if err := writeArchive(io.Discard, filepath.Join(t.TempDir(), "missing")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("missing folder: error %v", err)
	}
}

// Data that is put into a folder after the first apply doesn't reach its volume.
func TestFolderThatNeverFilledItsVolume(t *testing.T) {
	root := t.TempDir()
	if err := os.WriteFile(filepath.Join(root, "rows"), []byte{0, 0xff}, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, restored := range []bool{false, true} {
		c := compose{documents: []source{{}}, folders: map[string]string{"/shop/pg": root}, folderUses: map[string]folderUse{"/shop/pg": {root: root, written: true}}}
		err := c.checkFolder(apps.Volume{ID: "/shop/pg", CreatedAt: time.Now().Add(time.Hour).Format(time.RFC3339), Restored: restored})
		if warns := strings.Contains(strings.Join(c.warnings, ""), "was created without the files"); err != nil || warns == restored {
			t.Errorf("restored %t: warnings %q, error %v", restored, c.warnings, err)
		}
	}
}

// Edited text files are named also in a folder that can't become configuration files, such as that of the project.
func TestEditsInWrittenFolder(t *testing.T) {
	for files, want := range map[string]string{
		"compose.yaml .env .git/index app.db": "",
		"compose.yaml main.py":                "lacks the edits of ./main.py, because",
		"app.db a b c d":                      "lacks the edits of ./a, ./b, ./c and other files, because",
	} {
		root, edited := t.TempDir(), time.Now().Add(-time.Minute)
		for name := range strings.FieldsSeq(files) {
			path, content := filepath.Join(root, name), []byte("text")
			if name == "app.db" {
				content = []byte{0xff}
			}
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, content, 0o600), os.Chtimes(path, edited, edited)); err != nil {
				t.Fatal(err)
			}
		}
		c := compose{
			folder: root, documents: []source{{path: filepath.Join(root, "compose.yaml")}},
			folders: map[string]string{"/shop/project": root}, folderUses: map[string]folderUse{"/shop/project": {root: root, written: true}},
		}
		err := c.checkFolder(apps.Volume{ID: "/shop/project", CreatedAt: edited.Add(-time.Hour).Format(time.RFC3339), Restored: true})
		if got := strings.Join(c.warnings, ""); err != nil || !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: warnings %q, error %v; want %q", files, got, err, want)
		}
	}
}

// A new volume is filled on the host of the volumes that its services use, also through other services.
func TestHostOfFilledVolume(t *testing.T) {
	service := func(id string, names ...string) definition {
		var volumes []any
		for _, name := range names {
			volumes = append(volumes, object{"containerPath": "/" + name, "persistent": object{"name": name}})
		}
		return definition{id: id, fields: object{"container": object{"volumes": volumes}}}
	}
	p := planner{project: &compose{apps: []definition{service("/shop/web", "html", "certs"), service("/shop/db", "certs", "rows"), service("/shop/mail", "spool")}}}
	existing := []apps.Volume{{ID: "/shop/rows", Name: "/shop/rows", Host: "h1"}, {ID: "/shop/spool", Name: "/shop/spool", Host: "h2"}}
	if host, err := p.hostOfUsers(t.Context(), "/shop/html", existing); host != "h1" || err != nil {
		t.Errorf("host %q, error %v; want h1", host, err)
	}
}
