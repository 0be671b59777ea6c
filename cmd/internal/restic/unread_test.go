package restic

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/messages/snapshots"
)

// A live snapshot omits the files that are removed while restic runs. Any other unread file fails it. A script prints
// restic's output, because a test can't choose the moment at which restic reads a file.
func TestFilesRemovedDuringBackup(t *testing.T) {
	report := func(item, details string) string {
		return fmt.Sprintf(`{"message_type":"error","error":%s,"during":"archival","item":%q}`+"\n", details, item)
	}
	const missing, denied = `{"Op":"lstat","Path":"data/a.part","Err":2}`, `{"Op":"open","Path":"data/kept","Err":13}`
	removed := report("FOLDER/a.part", missing)
	many := strings.Repeat(removed, 1000)
	for name, test := range map[string]struct {
		warnings, script string
		isCopy           bool
		want             string
	}{
		"removed":                  {warnings: removed},
		"created again":            {warnings: report("FOLDER/kept", missing)},
		"removed, no reason":       {warnings: report("data/a.part", "{}")},
		"removed, restic 0.17":     {warnings: report("FOLDER/a.part", `{"message":"lstat data/a.part: no such file or directory"}`)},
		"removed from a copy":      {warnings: removed, isCopy: true, want: `a.part": no such file or directory`},
		"present, no reason":       {warnings: report("data/kept", "{}"), want: `read "data/kept": failed`},
		"unreadable among removed": {warnings: many + report("FOLDER/kept", denied) + many, want: `kept": permission denied`},
		"root unread":              {warnings: report("FOLDER", missing), want: "no such file or directory"},
		"root removed":             {warnings: removed, script: "rm -r data", want: "could not be read"},
		"lock lost":                {warnings: many + "unable to refresh lock\n" + many, want: "lost its lock"},
		"other status":             {warnings: removed, script: "exit 1", want: "restic backup: "},
		"final error as JSON":      {warnings: `{"message_type":"exit_error","code":1,"message":"Fatal: access denied\nIs there a repository?"}` + "\n", want: "restic backup: access denied"},
		"no report":                {want: "could not be read"},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			folder := filepath.Join(root, "data")
			warnings := strings.ReplaceAll(test.warnings, "FOLDER", folder) + "Warning: at least one source file could not be read\n"
			script := "#!/bin/sh\n[ $1 != version ] || exit\ncat warnings >&2\n" + `echo '{"message_type":"summary","snapshot_id":"1a2b3c4d"}'` + "\n" + test.script + "\nexit 3\n"
			if err := errors.Join(os.MkdirAll(filepath.Join(folder, "kept"), 0o700), os.WriteFile(filepath.Join(root, "warnings"), []byte(warnings), 0o600),
				os.WriteFile(filepath.Join(root, "restic"), []byte(script), 0o700)); err != nil {
				t.Fatal(err)
			}
			saved := &snapshots.Snapshot{Key: "k", Live: !test.isCopy}
			err := Repository{Target: &snapshots.Target{}, program: filepath.Join(root, "restic")}.SaveFolder(t.Context(), saved, folder, Parent{})
			if test.want != "" {
				if err == nil || !strings.Contains(err.Error(), test.want) {
					t.Errorf("got %v, want %q", err, test.want)
				}
				return
			}
			if err != nil || saved.Id != "1a2b3c4d" {
				t.Errorf("got the snapshot %v, %v", saved, err)
			}
		})
	}
}
