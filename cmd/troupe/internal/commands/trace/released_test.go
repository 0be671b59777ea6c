package trace

import (
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/actors/replay"
)

// Recordings of released versions remain readable with each command, completely and in parts.
func TestReleasedRecordings(t *testing.T) {
	recordings, err := filepath.Glob("testdata/released/*/*.trace")
	if err != nil || len(recordings) == 0 {
		t.Fatalf("%d recordings, %v", len(recordings), err)
	}
	for _, path := range recordings {
		t.Run(strings.TrimPrefix(path, "testdata/released/"), func(t *testing.T) {
			var out strings.Builder
			show := showFlags{selection: noSelection(), effects: new(true), json: new(false)}
			if err := show.show(&out, []string{path}); err != nil || strings.Count(out.String(), " <- ") < 10 {
				t.Errorf("show: %v, %d bytes", err, out.Len())
			}
			stats := newStats()
			if err := stats.read(path); err != nil || len(stats.types) < 5 {
				t.Errorf("stats: %d types of messages, %v", len(stats.types), err)
			}
			exported := filepath.Join(t.TempDir(), "whole.trace.txt")
			part, err := cut(path, "", replay.Range{First: 10}, io.Discard)
			if err != nil || len(part.Records) < 10 {
				t.Errorf("export of a part: %d records, %v", len(part.Records), err)
			}
			all, err := cut(path, "", replay.Range{}, io.Discard)
			if err == nil {
				err = writeText(io.Discard, exported, all)
			}
			if err != nil {
				t.Fatalf("export: %v", err)
			}
			out.Reset()
			if err := diff(&out, path, exported, normalization{new(false), new(false)}); err != nil || !strings.HasSuffix(out.String(), ", identical\n") {
				t.Errorf("diff with the exported text: %v\n%s", err, out.String())
			}
		})
	}
}

// If this build behaves differently, replay prints the build that created the recording and the command to replay it
// there.
func TestReplayOfReleasedRecordings(t *testing.T) {
	for path, revision := range map[string]string{
		"testdata/released/first/master-1.trace":  "da6e818",
		"testdata/released/second/marathon.trace": "b10245a",
	} {
		var out strings.Builder
		err := replayFlags{new(""), new("")}.replay(&out, io.Discard, []string{path})
		want := "made by   commit " + revision + ", which replays it as recorded:\n          go run github.com/troupe-project/troupe/cmd/troupe@" + revision + " trace replay " + path + "\n"
		if err == nil || !strings.Contains(out.String(), "\nactual ") || !strings.Contains(out.String(), want) {
			t.Errorf("%s: %v\n%s", path, err, out.String())
		}
	}
}
