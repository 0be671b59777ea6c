package replaytest

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/replay"
	"github.com/troupe-project/troupe/actors/sdk"
)

// CheckProgram is like Check for all actors of a program. The recording can be that of its scheduler, of an executor, of
// a master's node or of a simulation. Troupe's own actors are skipped. For a recording with several programs, use
// CheckKinds.
//
// The path can also be a folder with the recordings of all processes: their files *.trace and *.txt, at any depth. The test
// fails if one of them contains no actor of the program.
func CheckProgram(t testing.TB, path string, program sdk.Program) {
	t.Helper()
	recordings, err := recordingsIn(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, recording := range recordings {
		checkProcess(t, recording, program)
	}
}

// recordingsIn returns the recordings at a path. The files of a folder are one recording if a recorder has split it into them.
func recordingsIn(root string) (recordings []string, err error) {
	err = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch extension := filepath.Ext(path); {
		case err != nil || entry.IsDir():
			return err
		case path == root || extension == ".trace" || extension == ".txt":
			recordings = append(recordings, path)
		}
		return nil
	})
	if err == nil && len(recordings) == 0 {
		err = fmt.Errorf("%s contains no recordings (*.trace or *.txt)", root)
	}
	for _, path := range slices.Clone(recordings) {
		if folder := filepath.Dir(path); path != root && isContinuation(path) && !slices.Contains(recordings, folder) {
			isPart := func(other string) bool { return filepath.Dir(other) == folder && filepath.Ext(other) == ".trace" }
			recordings = append(slices.DeleteFunc(recordings, isPart), folder)
		}
	}
	return recordings, err
}

// isContinuation reports whether a file is a later part of a recording.
func isContinuation(path string) bool {
	file, err := replay.Open(path)
	if err != nil {
		return false // The replay reports the error.
	}
	defer file.Close()
	return file.Text == nil && file.Header().GetFile() > 0
}

func checkProcess(t testing.TB, path string, program sdk.Program) {
	t.Helper()
	recorded, err := kindsIn(path)
	if err != nil {
		t.Fatal(err)
	}
	kinds := program.Kinds()
	if program.Executor != nil {
		kinds["custom-executor"] = program.ExecutorSpec()
	}
	if program.Scheduler != nil {
		for _, kind := range schedulerKinds(program.Scheduler(), recorded) {
			kinds[kind] = program.SchedulerSpec()
		}
	}
	CheckKinds(t, path, kinds)
}

// schedulerKinds returns the kinds that cmd/driver and simulations can have given to a scheduler. In a master's node, the
// kind contains the name of the actor.
func schedulerKinds(scheduler framework.Scheduler, recorded []actors.Kind) []actors.Kind {
	if configured, ok := scheduler.(framework.Configured); ok {
		return []actors.Kind{configured.Kind()}
	}
	return slices.DeleteFunc(recorded, func(kind actors.Kind) bool { return !strings.HasPrefix(string(kind), "framework ") })
}
