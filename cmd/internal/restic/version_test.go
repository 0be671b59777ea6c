package restic

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/messages/snapshots"
)

// wrapped returns the repository with a restic that first runs a script of Bash.
func (f *fixture) wrapped(script string) Repository {
	r := f.Repository
	r.program = filepath.Join(f.t.TempDir(), "restic")
	syscall.ForkLock.RLock() // A child of a parallel test would inherit the open file, and make it busy.
	defer syscall.ForkLock.RUnlock()
	f.must(os.WriteFile(r.program, []byte("#!/bin/bash\n"+script+"\nexec "+f.program+` "$@"`), 0o700))
	return r
}

func TestOldVersionsAreNamed(t *testing.T) {
	withEachVersion(t, func(t *testing.T, f *fixture) {
		for _, test := range []struct{ version, script, want string }{
			{"0.11.0", "", "restic 0.11 is too old; install version 0.14 or later"},
			{"0.12.1", "", ""},
			{"0.12.1", "echo unsupported repository version >&2; exit 1", "unsupported repository version; restic 0.12 is too old"},
			{"1.0.0", "", ""},
		} {
			r := f.wrapped(`[ "$1" != version ] || exec echo restic ` + test.version + " compiled with go1.15.9 on linux/amd64\n" + test.script)
			err := r.ReadProbe(t.Context(), "")
			if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
				t.Errorf("version %s: got %v, want %q", test.version, err, test.want)
			}
		}
	})
}

// restic 0.11 stores a list of tags as one tag. Whatever the reason, a snapshot that List omits isn't complete.
func TestUnlistedSnapshotIsNotConfirmed(t *testing.T) {
	withEachVersion(t, func(t *testing.T, f *fixture) {
		joining := f.wrapped(`set -- "${@//,/+}"`)
		for key, r := range map[string][2]Repository{"data": {joining, f.Repository}, "mark": {f.Repository, joining}} {
			one := &snapshots.Snapshot{Key: key}
			f.must(r[0].SaveState(t.Context(), one, []byte("state")))
			if err := r[1].Mark(t.Context(), one); err == nil || !strings.Contains(err.Error(), "can't be listed") {
				t.Errorf("without the tags of the %s: got %v", key, err)
			}
		}
	})
}
