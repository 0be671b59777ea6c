package statestore

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/bbolt"

	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/headroom"
	"github.com/troupe-project/troupe/messages/local"
)

// fileName is the name of the registry's file in the master's work_dir.
const fileName = "registry.db"

// lockTimeout is how long to wait for the lock of the file. A predecessor that is shutting down releases it quickly.
// Otherwise a second master uses the same work_dir.
const (
	lockTimeout = 2 * time.Second
	lockRetry   = 20 * time.Millisecond
)

// ErrInUse means that another process has locked the registry.
var ErrInUse = errors.New("in use by another process: each needs its own work_dir")

var bucket = []byte("registry")

// File stores entries in a bbolt file. Each write is a transaction, which is on disk when it returns.
type File struct {
	db   *bbolt.DB
	path string   // bbolt clears its own copy when the file is closed, possibly during a write
	disk *os.File // closed by db
	// extendedAt is the end of the used pages when the file last got its whole headroom. The lock of transactions protects it.
	extendedAt int64
	releaseDue atomic.Bool
}

// OpenFile opens the registry in workDir, and creates both if necessary. It fails with ErrInUse if another process uses
// the registry, and if the file is not a registry.
func OpenFile(workDir string) (*File, error) {
	disk, err := take(workDir)
	if err != nil {
		return nil, err
	}
	var db *bbolt.DB
	err = guarded(disk.Name(), func() error {
		db, err = open(disk)
		return err
	})
	if err != nil {
		// After a panic, bbolt never unmaps the file, which would keep the lock.
		unlock(disk)
		disk.Close()
		return nil, fmt.Errorf("open the master's state: %w", err)
	}
	file := &File{db: db, path: disk.Name(), disk: disk}
	file.release()
	return file, nil
}

// Exists reports whether there is a registry in workDir.
func Exists(workDir string) bool {
	_, err := os.Stat(filepath.Join(workDir, fileName))
	return err == nil
}

// FetchCopy returns the entries of the registry in workDir, even if a master uses it. It reads a temporary copy, and repeats that if a
// concurrent write has damaged the copy.
func FetchCopy(workDir string) (entries []*local.Entry, err error) {
	folder, err := os.MkdirTemp("", "troupe-registry-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(folder)
	for range 3 {
		content, err := os.ReadFile(filepath.Join(workDir, fileName))
		if err == nil {
			err = os.WriteFile(filepath.Join(folder, fileName), content, 0o600)
		}
		if err != nil {
			return nil, err
		}
		if EditFile(folder, func(store Store) (err error) { entries, err = store.Fetch(); return err }) == nil {
			return entries, nil
		}
	}
	return nil, errors.New("no consistent copy of the master's state could be read; stop the master first")
}

// ChangedAfter reports whether there is a registry in workDir that was written after the given time.
func ChangedAfter(workDir string, then time.Time) bool {
	file, err := os.Stat(filepath.Join(workDir, fileName))
	return err == nil && file.ModTime().After(then)
}

// take opens and locks the file in workDir, and creates it if necessary.
func take(workDir string) (*os.File, error) {
	if err := durable.MkdirAll(workDir, 0o755); err != nil {
		return nil, fmt.Errorf("create work_dir of master: %w", err)
	}
	path := filepath.Join(workDir, fileName)
	for start := time.Now(); ; time.Sleep(lockRetry) {
		file, err := os.OpenFile(path, os.O_RDWR, 0)
		if errors.Is(err, os.ErrNotExist) {
			file, err = create(path)
		}
		if err != nil {
			return nil, fmt.Errorf("open the master's state: %w", err)
		}
		err = tryLock(file)
		if err == nil && isAt(file, path) {
			return file, nil
		}
		file.Close()
		if err != nil && !errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, fmt.Errorf("lock the master's state in %s: %w", path, err)
		}
		if time.Since(start) > lockTimeout {
			return nil, fmt.Errorf("open the master's state in %s: %w", path, ErrInUse)
		}
	}
}

// create creates and opens a registry without entries. The file gets its name when it is complete, so an empty one is
// known to be damaged.
func create(path string) (*os.File, error) {
	err := durable.File{Path: path, Mode: 0o600, Existing: durable.Refuse}.Stream(func(empty *os.File) error {
		db, err := bbolt.Open(empty.Name(), 0o600, nil)
		if err != nil {
			return err
		}
		return db.Close()
	})
	if err != nil && !errors.Is(err, os.ErrExist) { // Another process can be faster.
		return nil, err
	}
	return os.OpenFile(path, os.O_RDWR, 0)
}

// isAt reports whether the file still has this path. RewriteFile may have replaced it since it was opened.
func isAt(file *os.File, path string) bool {
	opened, err := file.Stat()
	named, errNamed := os.Stat(path)
	return err == nil && errNamed == nil && os.SameFile(opened, named)
}

// open verifies the file, and writes only to a new one.
func open(disk *os.File) (*bbolt.DB, error) {
	if info, err := disk.Stat(); err == nil && info.Size() == 0 {
		return nil, damaged(disk.Name(), "it is empty")
	}
	db, err := bbolt.Open(disk.Name(), 0o600, &bbolt.Options{
		FreelistType: bbolt.FreelistMapType,
		OpenFile:     func(string, int, os.FileMode) (*os.File, error) { return disk, nil },
	})
	if err != nil {
		if system := syscall.Errno(0); errors.As(err, &system) {
			return nil, err
		}
		return nil, damaged(disk.Name(), err)
	}
	isNew := false
	err = db.View(func(tx *bbolt.Tx) error {
		if err := verify(tx, disk); err != nil {
			return damaged(disk.Name(), err)
		}
		isNew = tx.Bucket(bucket) == nil
		return nil
	})
	if err == nil && isNew {
		err = db.Update(func(tx *bbolt.Tx) error {
			_, err := tx.CreateBucket(bucket)
			return errors.Join(err, putSum(tx, 0))
		})
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// guarded runs an operation of bbolt, which doesn't validate the file. With a damaged one, it panics or accesses
// invalid memory.
func guarded(path string, do func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		switch reason := recover().(type) {
		case nil:
		case runtime.Error:
			err = damaged(path, "missing or invalid data")
		default:
			err = damaged(path, reason)
		}
	}()
	return do()
}

func damaged(path string, reason any) error {
	return fmt.Errorf("%s is damaged (%v): restore a backup with troupe restore --force", path, reason)
}

// Fetch implements Store.
func (f *File) Fetch() ([]*local.Entry, error) {
	var entries []*local.Entry
	err := f.view(func(tx *bbolt.Tx) error {
		return tx.Bucket(bucket).ForEach(func(key, value []byte) error {
			// key and value are valid only during the transaction.
			entries = append(entries, &local.Entry{Key: string(key), Value: append([]byte{}, value...)})
			return nil
		})
	})
	if err == nil {
		f.release()
	}
	return entries, err
}

// Store implements Store.
func (f *File) Store(put []*local.Entry, delete []string) error {
	err := f.update(func(tx *bbolt.Tx) error {
		if end := tx.Size(); end != f.extendedAt && headroom.Extend(f.disk, end) {
			f.extendedAt = end
		}
		entries := tx.Bucket(bucket)
		sum, valid := storedSum(tx, tx.ID()-1)
		if !valid {
			sum = sumOfAll(entries)
		}
		subtract := func(key []byte) {
			if found, value := entries.Cursor().Seek(key); found != nil && bytes.Equal(found, key) {
				sum -= sumOf(key, value)
			}
		}
		for _, key := range delete {
			subtract([]byte(key))
			if err := entries.Delete([]byte(key)); err != nil {
				return fmt.Errorf("delete %q: %w", key, err)
			}
		}
		for _, entry := range put {
			subtract([]byte(entry.Key))
			sum += sumOf([]byte(entry.Key), entry.Value)
			if err := entries.Put([]byte(entry.Key), entry.Value); err != nil {
				return fmt.Errorf("put %q: %w", entry.Key, err)
			}
		}
		return putSum(tx, sum)
	})
	if err == nil && !f.releaseDue.Swap(true) {
		time.AfterFunc(releaseDelay, f.release)
	}
	return err
}

// releaseDelay lets a series of writes share their pages. Mapping them for each write would take a fifth of its CPU time.
const releaseDelay = 200 * time.Millisecond

// release removes the file's pages from this process's memory. bbolt maps the file, and every page that was read would
// otherwise count as memory of the process. The pages remain in the kernel's cache.
func (f *File) release() {
	f.releaseDue.Store(false)
	f.view(func(tx *bbolt.Tx) error { // The transaction prevents the file from being remapped.
		dropPages(f.db.Info().Data, uintptr(tx.Size()))
		return nil
	})
}

func (f *File) view(read func(*bbolt.Tx) error) error {
	return guarded(f.path, func() error { return f.db.View(read) })
}

func (f *File) update(write func(*bbolt.Tx) error) error {
	return guarded(f.path, func() error { return f.db.Update(write) })
}

// Path returns the path of the file.
func (f *File) Path() string { return f.path }

// Close closes and unlocks the file.
func (f *File) Close() error { return f.db.Close() }

// Memory stores entries in memory: --registry=in_memory.
type Memory struct{ entries map[string][]byte }

// NewMemory returns an empty store.
func NewMemory() *Memory { return &Memory{entries: map[string][]byte{}} }

// Fetch implements Store.
func (m *Memory) Fetch() ([]*local.Entry, error) {
	entries := make([]*local.Entry, 0, len(m.entries))
	for _, key := range slices.Sorted(maps.Keys(m.entries)) {
		entries = append(entries, &local.Entry{Key: key, Value: m.entries[key]})
	}
	return entries, nil
}

// Store implements Store. It never fails.
func (m *Memory) Store(put []*local.Entry, remove []string) error {
	for _, key := range remove {
		delete(m.entries, key)
	}
	for _, entry := range put {
		m.entries[entry.Key] = entry.Value
	}
	return nil
}
