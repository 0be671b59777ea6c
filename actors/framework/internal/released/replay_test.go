// Package released tests that every build replays the recordings that users have made of their frameworks with earlier
// releases. It contains only tests.
//
// Each release has a recording in testdata, made by the code of that release with record.sh. The schedulers in
// scheduler*_test.go stand for users' frameworks. Never change a recording or a scheduler: a difference means that the
// SDK has broken its promise. "Change the decisions of an actor" in CONTRIBUTING.md shows how to keep it.
package released

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/troupe-project/troupe/actors/replay"
)

func TestReleasedRecordings(t *testing.T) {
	t.Parallel()
	for _, release := range []string{"da6e818", "b10245a", "e4025927", "9d8de443", "72e00a37", "4ba1b77e", "c2ff86b3"} {
		t.Run(release, func(t *testing.T) { checkReplay(t, filepath.Join("testdata", release+".trace")) })
	}
}

// The next release needs a recording, too.
func TestRecordingOfThisBuild(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "current.trace")
	out, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := record(out); err != nil {
		t.Fatal(err)
	}
	checkReplay(t, path)
}

// checkReplay doesn't use package replaytest, because -rewrite must not change these recordings.
func checkReplay(t *testing.T, path string) {
	t.Helper()
	file, err := replay.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	result, err := replay.Run(file, replay.Options{Kinds: frameworkKinds()})
	switch {
	case err != nil:
		t.Fatal(err)
	case result.Difference != nil:
		t.Fatalf("%s\nRecordings of users' frameworks must always replay: see \"Change the decisions of an actor\" in CONTRIBUTING.md.", result.Difference)
	case result.Messages < 2000:
		t.Fatalf("too few messages were replayed:\n%s", result)
	}
}
