package restic

import (
	"errors"
	"os"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// Whatever makes stored data unreadable is damage, for each operation that reads it.
func TestUnreadableDataIsDamage(t *testing.T) {
	truncate := func(content []byte) []byte { return content[:len(content)/2] }
	change := func(content []byte) []byte { content[20]++; return content }
	const data, directories = true, false
	for name, test := range map[string]struct {
		files   string
		isLarge bool
		// damage returns the new content; nil: the files are removed.
		damage func([]byte) []byte
	}{
		"truncated pack": {"data/*/*", data, truncate},
		"changed pack":   {"data/*/*", data, change},
		"missing pack":   {"data/*/*", data, nil},
		// The first blob is the innermost directory. The root stays readable, so `restic dump` succeeds.
		"changed directory": {"data/*/*", directories, change},
		"truncated index":   {"index/*", false, truncate},
		"missing index":     {"index/*", false, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withEachVersion(t, func(t *testing.T, f *fixture) {
				const size = 100 << 10
				f.write("rows", random(size))
				ctx, saved := t.Context(), f.save("saved")
				for path, stored := range f.files(test.files) {
					if stored > size != test.isLarge {
						continue
					}
					content, err := os.ReadFile(path)
					if f.must(err, os.Remove(path)); test.damage != nil {
						f.must(os.WriteFile(path, test.damage(content), 0o600))
					}
				}
				results := make(chan error)
				go func() { results <- f.Restore(ctx, saved, t.TempDir()) }()
				go func() { results <- f.Verify(ctx, saved) }()
				go func() { results <- f.Check(ctx, 1, 1) }()
				for range 3 {
					if err := <-results; !errors.Is(err, ErrDamaged) {
						t.Errorf("got %v, want %v", err, ErrDamaged)
					}
				}
			})
		})
	}
}

// A backup that fails on a damaged index is followed by a prune, which finds the cause.
func TestFailedPruneFindsDamage(t *testing.T) {
	withEachVersion(t, func(t *testing.T, f *fixture) {
		saved := f.save("saved")
		for path := range f.files("index/*") {
			f.must(os.Remove(path), os.WriteFile(path, random(100), 0o600))
		}
		if err := f.SaveFolder(t.Context(), saved, f.folder, Parent{}); !LeftUnusedData(err) {
			t.Errorf("the backup: %v", err)
		}
		if err := f.Prune(t.Context(), nil, "own"); !errors.Is(err, ErrDamaged) {
			t.Errorf("the prune: %v", err)
		}
	})
}

func TestFullDiskOfRestoreIsNoDamage(t *testing.T) {
	withEachVersion(t, func(t *testing.T, f *fixture) {
		disk := hosttest.SmallDisk(t, 64)
		f.write("rows", random(100<<10))
		if err := f.Restore(t.Context(), f.save("saved"), disk); err == nil || errors.Is(err, ErrDamaged) {
			t.Errorf("the error is %v", err)
		}
	})
}

// A repair cuts the unreadable parts out of files. The result isn't the snapshot that was saved, although its check passes.
func TestRepairedSnapshotIsNotListed(t *testing.T) {
	withEachVersion(t, func(t *testing.T, f *fixture) {
		const size = 100 << 10
		f.save("intact")
		f.write("rows", random(size))
		f.save("damaged")
		for path, stored := range f.files("data/*/*") {
			if stored > size {
				f.must(os.Remove(path))
			}
		}
		operator := f.Repository
		operator.program = programs["0.18"]
		for _, args := range [][]string{{"repair", "index"}, {"repair", "snapshots", "--forget"}, {"tag", "--add=checked"}} {
			_, err := operator.run(t.Context(), call{args: args})
			f.must(err)
		}
		list, _, err := f.List(t.Context())
		if f.must(err, f.Check(t.Context(), 1, 1)); len(list) != 1 || list[0].Key != "intact" {
			t.Errorf("the list is %v", list)
		}
	})
}
