package apply

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// A job has the code of an app that is built from its folder, whichever path names that.
func TestJobHasCodeOfSameFolder(t *testing.T) {
	folder := t.TempDir()
	t.Chdir(folder)
	if err := errors.Join(os.Mkdir("src", 0o755), os.WriteFile("src/Dockerfile", nil, 0o644), os.WriteFile("Dockerfile", nil, 0o644), os.Symlink("src", "link")); err != nil {
		t.Fatal(err)
	}
	for context, want := range map[string]bool{"src": true, "link": true, filepath.Join(folder, "src"): true, ".": false} {
		all := []definition{
			{kind: app, id: "/web", fields: object{"container": object{"docker": object{build: "src"}}}},
			{kind: job, id: "report", fields: object{"container": object{build: context}}},
		}
		if _, err := new(builder).take(all); err != nil {
			t.Fatal(err)
		}
		if got := servicesOfJob(change{definition: all[1]}, []change{{definition: all[0]}}) != nil; got != want {
			t.Errorf("%s: got %t, want %t", context, got, want)
		}
	}
}
