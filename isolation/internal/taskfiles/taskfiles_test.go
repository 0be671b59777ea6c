package taskfiles

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/internal/inroot"
)

// A path in a folder of tasks must not be resolved by other code.
func TestOnlyResolver(t *testing.T) {
	exceptions := map[string]string{
		"secret/resolver.go":   "a folder of the operator",
		"linux/seccomp.go":     "a folder of the operator",
		"host/files.go":        "paths of the agent",
		"host/redirected.go":   "a path on the host, which is opened as the user of the task",
		"checkpoint/remove.go": "the trash in the work directory",
		"image/content.go":     "a new folder of the agent, before any task mounts it",
	}
	resolves := regexp.MustCompile(`\bos\.Open(In)?Root\(|\bOpenat2\(|\b(os|unix|syscall)\.(Open|Ch|Mk)\w*\([\w.]*GetSandbox\(\), `)
	err := fs.WalkDir(os.DirFS("../.."), ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") || filepath.Dir(path) == "internal/taskfiles" {
			return err
		}
		content, err := os.ReadFile(filepath.Join("../..", path))
		if found := resolves.Find(content); (found == nil) != (exceptions[path] == "") {
			t.Errorf("%s contains %q; use package taskfiles or inroot for the files of tasks, or update the exceptions", path, found)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// The tasks of a parent container can replace each name between its sandbox and a nested one.
func TestNestedSandbox(t *testing.T) {
	const nested = "containers/a/containers/b"
	for _, replaced := range []string{"", "containers", "containers/a", "containers/a/containers", nested} {
		outermost, marker := t.TempDir(), t.TempDir()
		sandbox := filepath.Join(outermost, nested)
		err := os.MkdirAll(sandbox, 0o755)
		if link := filepath.Join(outermost, replaced); replaced != "" {
			err = errors.Join(err, os.Rename(link, marker+"/moved"), os.Symlink(marker+"/moved", link))
		}
		if _, missing := os.Stat(sandbox); err != nil || missing != nil {
			t.Fatal(err, missing)
		}
		root, err := OpenSandbox(sandbox)
		if replaced != "" {
			if !errors.Is(err, inroot.ErrLink) {
				t.Errorf("with a link at %s: error %v", replaced, err)
			}
			continue
		}
		if err != nil || filepath.Clean(root.Name()) != sandbox {
			t.Fatalf("without a link: %v, %v", root, err)
		}
		root.Close()
	}
}

func TestOpenRegular(t *testing.T) {
	folder := t.TempDir()
	err := errors.Join(os.WriteFile(folder+"/file", nil, 0o644), os.Symlink("/file", folder+"/link"), syscall.Mkfifo(folder+"/pipe", 0o644))
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		folder, path string
		opens        bool
	}{{folder, "link", true}, {folder, "pipe", false}, {folder, ".", false}, {"/proc/self", "status", false}} {
		file, err := OpenRegular(test.folder, test.path, inroot.Follow)
		if (err == nil) != test.opens || err != nil && !strings.Contains(err.Error(), "not a regular file") {
			t.Errorf("%s: error %v", test.path, err)
		}
		file.Close()
	}
}
