package apply

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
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
		if got := serviceOfJob(change{definition: all[1]}, []change{{definition: all[0]}}) != nil; got != want {
			t.Errorf("%s: got %t, want %t", context, got, want)
		}
	}
}

// A worker waits for the release of an app whose pushed image it gets, by a moved tag or by another name.
func TestWorkerWaitsForReleaseOfPushedImage(t *testing.T) {
	otherName := []cli.Difference{{Path: "container.docker.image"}}
	for _, test := range []struct {
		image  string
		worker change
		want   bool
	}{
		{"troupe.internal/shop/app:main", change{newImages: []string{"troupe.internal/shop/app:main@sha256:2"}}, true},
		{"troupe.internal/shop/app@sha256:2", change{Fields: otherName}, true},
		{"troupe.internal/shop/app:main", change{Fields: []cli.Difference{{Path: "mem"}}}, false},
		{"python:3", change{Fields: otherName}, false},
	} {
		container := object{"docker": object{"image": test.image}}
		web := change{Action: modify, definition: definition{kind: app, fields: object{"container": container, "release": object{}}}}
		test.worker.Action, test.worker.definition = modify, definition{kind: app, fields: object{"container": container}}
		if got := serviceOfWorkers([]change{test.worker}, []change{web, test.worker}) != nil; got != test.want {
			t.Errorf("%s with %v: got %t, want %t", test.image, test.worker.Fields, got, test.want)
		}
	}
}
