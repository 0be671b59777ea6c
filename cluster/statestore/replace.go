package statestore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/troupe-project/troupe/cluster/internal/replaced"
	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/local"
)

// replacedAtOnce is the maximum size of each write, far below MaxChange.
const replacedAtOnce = MaxChange / 2

// Replace replaces the whole content of a store, in as many writes as necessary. The first write adds the marker. The
// last write replaces it by the entry with the same key, if there is one. Until then, the marker shows that the content
// is incomplete.
func Replace(store Store, marker *local.Entry, entries []*local.Entry) error {
	present, err := store.Fetch()
	if err != nil {
		return err
	}
	if err := store.Store([]*local.Entry{marker}, nil); err != nil {
		return err
	}
	wanted := make(map[string]bool, len(entries))
	var last []*local.Entry
	w := &pieces{store: store}
	for _, entry := range entries {
		wanted[entry.Key] = true
		if entry.Key == marker.Key {
			last = []*local.Entry{entry}
			continue
		}
		if err := w.put(entry); err != nil {
			return err
		}
	}
	for _, entry := range present {
		if !wanted[entry.Key] && entry.Key != marker.Key {
			if err := w.remove(entry.Key); err != nil {
				return err
			}
		}
	}
	if err := w.flush(); err != nil {
		return err
	}
	if last == nil {
		return store.Store(nil, []string{marker.Key})
	}
	return store.Store(last, nil)
}

// pieces collects changes until they are large enough for a write.
type pieces struct {
	store   Store
	puts    []*local.Entry
	deletes []string
	size    int
}

func (p *pieces) put(entry *local.Entry) error {
	p.puts = append(p.puts, entry)
	return p.grow(len(entry.Key) + len(entry.Value))
}

func (p *pieces) remove(key string) error {
	p.deletes = append(p.deletes, key)
	return p.grow(len(key))
}

// fixedCost is the approximate size of a change without its key and value.
const fixedCost = 100

func (p *pieces) grow(by int) error {
	if p.size += by + fixedCost; p.size < replacedAtOnce {
		return nil
	}
	return p.flush()
}

func (p *pieces) flush() error {
	if err := p.store.Store(p.puts, p.deletes); err != nil {
		return fmt.Errorf("failed after writing some of the entries: %w", err)
	}
	p.puts, p.deletes, p.size = nil, nil, 0
	return nil
}

// unfinishedFolder is the temporary directory of RewriteFile in the master's work_dir.
const unfinishedFolder = "registry.unfinished"

// EditFile opens the registry in workDir and calls edit. It fails in the same cases as OpenFile.
func EditFile(workDir string, edit func(Store) error) error {
	file, err := OpenFile(workDir)
	if err != nil {
		return err
	}
	return errors.Join(edit(file), file.Close())
}

// RewriteFile creates a new registry with write, and replaces the one in workDir with it. The old file is not read, so
// it may be damaged. It is kept next to the new one as registry.db.replaced, with a number if that exists. If anything
// fails, it remains unchanged. RewriteFile fails with ErrInUse if another process uses the registry.
func RewriteFile(workDir string, write func(Store) error) error {
	existed := Exists(workDir)
	old, err := take(workDir)
	if err != nil {
		return err
	}
	defer old.Close()
	folder := filepath.Join(workDir, unfinishedFolder)
	// A killed process may have left one.
	if err := os.RemoveAll(folder); err != nil {
		return fmt.Errorf("create the new state: %w", err)
	}
	defer os.RemoveAll(folder)
	if err := EditFile(folder, write); err != nil {
		return err
	}
	if existed {
		if err := replaced.Keep(old.Name()); err != nil {
			return err
		}
	}
	if err := moveOver(old, filepath.Join(folder, fileName)); err != nil {
		return fmt.Errorf("replace the former state: %w", err)
	}
	return nil
}

// moveOver renames a file to the given path and gives it the owner of the old one, because a restore may run as another
// user than the master.
func moveOver(old *os.File, path string) error {
	if err := copyOwner(old, path); err != nil {
		return err
	}
	return durable.Rename(path, old.Name())
}
