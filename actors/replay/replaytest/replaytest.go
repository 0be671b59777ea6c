// Package replaytest replays recordings in Go tests.
//
//	func TestRecordings(t *testing.T) {
//		replaytest.Check(t, "testdata/rush-hour.trace", framework.Spec(func() framework.Scheduler { return newShop() }))
//	}
//
// The recording can be a file written by `troupe trace export` or `troupe trace shrink`, or a binary recording. After
// an intended change of the actor's behavior, or an upgrade of Troupe, `go test -rewrite` updates the effects in the file.
// Review the differences before you commit them.
package replaytest

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	// This package defines the flag -rewrite, which can only be defined once.
	_ "github.com/cockroachdb/datadriven"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/replay"
	"github.com/troupe-project/troupe/actors/replay/text"
	"github.com/troupe-project/troupe/actors/trace"
	tracepb "github.com/troupe-project/troupe/messages/trace"
	"github.com/troupe-project/troupe/messages/version"
)

// Check replays a recording that contains actors of one kind. The test fails at the first difference. With -rewrite,
// Check then writes the current effects to the file.
func Check(t testing.TB, path string, spec actors.Spec) {
	t.Helper()
	kinds, err := kindsIn(path)
	if err == nil && len(kinds) != 1 {
		err = fmt.Errorf("%s contains actors of %d kinds, %q: select kinds with CheckKinds, or export a single actor", path, len(kinds), kinds)
	}
	if err != nil {
		t.Fatal(err)
	}
	CheckKinds(t, path, map[actors.Kind]actors.Spec{kinds[0]: spec})
}

// CheckKinds is like Check for recordings with actors of several kinds. Other actors are skipped. The test fails if
// nothing was replayed.
func CheckKinds(t testing.TB, path string, kinds map[actors.Kind]actors.Spec) {
	t.Helper()
	result, err := Run(path, kinds)
	if err == nil && result.Difference != nil && flag.Lookup("rewrite").Value.String() == "true" {
		if err := rewrite(path, kinds); err != nil {
			t.Fatalf("rewrite %s: %v", path, err)
		}
		result, err = Run(path, kinds)
	}
	switch {
	case err != nil:
		t.Fatalf("replay %s: %v\n%s", path, err, origin(path))
	case result.Difference != nil:
		t.Fatalf("replay %s: %s%s%s", path, result.Difference, origin(path), rewriteAdvice)
	case result.Messages == 0:
		t.Fatalf("replay %s: nothing was replayed:\n%s", path, result)
	}
}

const rewriteAdvice = "next      if the difference is intended, go test -rewrite updates the recording"

// origin returns a line with the version that made a recording, if that is another one.
func origin(path string) string {
	file, err := replay.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close()
	madeBy := trace.MadeBy(file.Header())
	if madeBy == "" || madeBy == version.Number {
		return ""
	}
	return fmt.Sprintf("made by   Troupe %s, whose SDK may have decided differently\n", madeBy)
}

// Run replays a recording and returns the result. It is intended for tests of failing recordings.
func Run(path string, kinds map[actors.Kind]actors.Spec) (*replay.Result, error) {
	file, err := replay.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return replay.Run(file, replay.Options{Kinds: kinds})
}

// kindsIn returns the sorted kinds of the actors in a recording.
func kindsIn(path string) ([]actors.Kind, error) {
	file, err := replay.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	recording, err := replay.Load(file)
	if err != nil {
		return nil, err
	}
	var kinds []actors.Kind
	for _, record := range recording.Records {
		if begun := record.GetLifeBegun(); begun != nil {
			kinds = append(kinds, actors.Kind(begun.GetKind()))
		}
	}
	slices.Sort(kinds)
	return slices.Compact(kinds), nil
}

// rewrite writes the current effects of the actors to the file.
func rewrite(path string, kinds map[actors.Kind]actors.Spec) error {
	file, err := replay.Open(path)
	if err != nil {
		return err
	}
	again, err := replay.Rerecord(file, replay.Options{Kinds: kinds})
	file.Close()
	if err != nil {
		return err
	}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return replaceFolder(path, again)
	}
	out, err := os.Create(path)
	if err != nil {
		return err
	}
	if file.Text != nil {
		err = text.Write(out, again.Header, again.Records, file.Text.Remarks()...)
	} else {
		err = writeBinary(out, again.Header, again.Records)
	}
	if closeErr := out.Close(); err == nil {
		err = closeErr
	}
	return err
}

// replaceFolder replaces the recording files in a folder by a single one.
func replaceFolder(dir string, recording *replay.Recording) error {
	out, err := os.CreateTemp(dir, "rewrite-")
	if err != nil {
		return err
	}
	defer os.Remove(out.Name())
	if err := errors.Join(writeBinary(out, recording.Header, recording.Records), out.Close()); err != nil {
		return err
	}
	names, _ := fs.Glob(os.DirFS(dir), "*.trace") // The recording was read from at least one.
	if err := os.Rename(out.Name(), filepath.Join(dir, names[0])); err != nil {
		return err
	}
	for _, name := range names[1:] {
		err = errors.Join(err, os.Remove(filepath.Join(dir, name)))
	}
	return err
}

func writeBinary(out *os.File, header *tracepb.Header, records []*tracepb.Record) error {
	file, err := trace.NewFile(out, header)
	if err != nil {
		return err
	}
	for _, record := range records {
		if err := file.Write(record); err != nil {
			return err
		}
	}
	return file.Close()
}
