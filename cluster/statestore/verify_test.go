package statestore

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
)

// randomChange changes some of these keys. A few values are empty, or larger than a page.
func randomChange(random *rand.Rand, keys int, store Store) error {
	var entries []*local.Entry
	var removed []string
	for range 1 + random.IntN(keys) {
		key := fmt.Sprintf("agent/%d", random.IntN(keys))
		if random.IntN(3) == 0 {
			removed = append(removed, key)
			continue
		}
		size := []int{0, 20, 20, 100, 300, 300, 300, page}[random.IntN(8)]
		entries = append(entries, put(key, strings.Repeat(string(rune('a'+random.IntN(26))), size))...)
	}
	return store.Store(entries, removed)
}

// Wherever a file is damaged, it is rejected and left unchanged, or has all entries. Only damage of a meta page can lose
// the last write, like a crash. The test changes each byte of the headers and first elements of pages, and a sample of
// the others.
func TestDamageLosesNoEntries(t *testing.T) {
	hosttest.Long(t)
	damages := map[string]func(file []byte, at int) []byte{
		"flipped bit":   func(file []byte, at int) []byte { file[at] ^= 1 << (at / page % 8); return file },
		"zeroed sector": func(file []byte, at int) []byte { clear(file[at : at-at%512+512]); return file },
		"cut":           func(file []byte, at int) []byte { return file[:at] },
	}
	for seed, keys := range []int{2, 12} {
		t.Run(fmt.Sprint(keys, " keys"), func(t *testing.T) {
			t.Parallel()
			random, workDir := rand.New(rand.NewPCG(uint64(seed), 0)), t.TempDir()
			path := filepath.Join(workDir, fileName)
			var previous, want string
			err := EditFile(workDir, func(store Store) (err error) {
				for range 3 {
					err = errors.Join(err, randomChange(random, keys, store))
					previous, want = want, content(t, store)
				}
				return err
			})
			good, errRead := os.ReadFile(path)
			if err := errors.Join(err, errRead); err != nil {
				t.Fatal(err)
			}
			for at := range len(bytes.TrimRight(good, "\x00")) {
				if at%page >= 48 && (good[at] == 0 || good[at] == good[at-1]) && random.IntN(500) > 0 {
					continue
				}
				for name, damage := range damages {
					damaged := damage(slices.Clone(good), at)
					overwrite(t, path, damaged)
					var got string
					err := EditFile(workDir, func(store Store) error { got = content(t, store); return nil })
					if err == nil && got != want && (got != previous || at >= 2*page) {
						t.Fatalf("%s at byte %d: entries are lost or changed", name, at)
					}
					if after, _ := os.ReadFile(path); !bytes.Equal(after, damaged) {
						t.Fatalf("%s at byte %d: the file was changed", name, at)
					}
				}
			}
		})
	}
}

// overwrite replaces the content of a file. Unlike with os.WriteFile, ext4 doesn't flush it.
func overwrite(t *testing.T, path string, content []byte) {
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = file.Write(content)
	if err := errors.Join(err, file.Truncate(int64(len(content))), file.Close()); err != nil {
		t.Fatal(err)
	}
}

// An intact file is accepted after any changes, including those of earlier versions, which don't update the checksum.
func TestIntactFileIsAccepted(t *testing.T) {
	t.Parallel()
	random, workDir := rand.New(rand.NewPCG(1, 0)), t.TempDir()
	for round := range 40 {
		if round%4 == 0 {
			db, err := bbolt.Open(filepath.Join(workDir, fileName), 0o600, nil)
			if err != nil {
				t.Fatal(err)
			}
			err = db.Update(func(tx *bbolt.Tx) error {
				entries, err := tx.CreateBucketIfNotExists(bucket)
				return errors.Join(err, entries.Put([]byte("agent/0"), fmt.Append(nil, round)))
			})
			if err := errors.Join(err, db.Close()); err != nil {
				t.Fatal(err)
			}
		}
		err := EditFile(workDir, func(store Store) error {
			if round%10 < 9 {
				return randomChange(random, 2000, store)
			}
			var most []string
			for key := range 1990 {
				most = append(most, fmt.Sprintf("agent/%d", key))
			}
			return store.Store(nil, most)
		})
		if err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
	}
}
