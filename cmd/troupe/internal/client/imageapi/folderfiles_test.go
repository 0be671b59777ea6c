package imageapi

import (
	"archive/tar"
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestUploadOmitsCredentials(t *testing.T) {
	folder := filepath.Join(t.TempDir(), ".project")
	for name, file := range map[string]struct {
		mode    fs.FileMode
		content string
	}{
		"ann.credential": {0o644, "token:ann troupe_" + strings.Repeat("a2", 13) + "\n"}, "own": {0o644, "ann " + strings.Repeat("long", 500)},
		".netrc": {0o600, "machine a"}, ".config/troupe/contexts": {0o600, "a"}, ".git/HEAD": {0o644, "a"},
		".python-version": {0o644, "3"}, "caf\xe9.csv": {0o644, ""}, "run": {0o700, "true"},
	} {
		name = filepath.Join(folder, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(file.content), 0o600), os.Chmod(name, file.mode)); err != nil {
			t.Fatal(err)
		}
	}
	link := filepath.Join(t.TempDir(), "link")
	if err := errors.Join(os.Chmod(folder, 0o700), os.Chmod(folder+"/.config", 0o755), os.Chmod(folder+"/.config/troupe", 0o700), os.Symlink(folder, link)); err != nil {
		t.Fatal(err)
	}
	var archive, log bytes.Buffer
	own, err := os.Stat(folder + "/own")
	if err := errors.Join(err, Folder{link, own, &log}.write(t.Context(), tar.NewWriter(&archive))); err != nil {
		t.Fatal(err)
	}
	var names []string
	for entries := tar.NewReader(&archive); ; {
		header, err := entries.Next()
		if err != nil {
			break
		}
		names = append(names, header.Name)
	}
	if got, want := strings.Join(names, " "), "upload upload/.config upload/.python-version upload/caf\xe9.csv upload/run"; got != want {
		t.Errorf("the archive has %q, want %q", got, want)
	}
	if !strings.Contains(log.String(), ": .config/troupe, .netrc, ann.credential, own;") {
		t.Errorf("the warning is %q", &log)
	}
}
