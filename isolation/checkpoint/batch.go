package checkpoint

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/isolation/host"
	"golang.org/x/sync/errgroup"
)

// maxSyncs limits how many files of a batch are synced in parallel.
const maxSyncs = 32

// operation is a request that is being written to disk.
type operation struct {
	// write does everything except syncing. It adds the files to sync to the batch.
	write func(batch *batch, op *operation)
	// answer returns the response for the operation's error. The messenger sends it to the requester. It is nil if
	// there is no response, or if write sends it.
	answer    func(err error) actors.Message
	messenger actors.Messenger
	to        actors.PID

	mu  sync.Mutex
	err error
}

func (op *operation) fail(err error) {
	op.mu.Lock()
	defer op.mu.Unlock()
	if op.err == nil {
		op.err = err
	}
}

// batch contains operations that become durable together:
//
//	write all files -> sync all files, including appended logs -> rename all -> sync all directories -> respond to all
type batch struct {
	store    *Store
	replaced []*replacement
	logs     []*logWrite
	open     map[string]*logWrite
	// folders contains the directories with new entries, and the operations that created them.
	folders map[string][]*operation
}

func (s *Store) newBatch() *batch {
	return &batch{store: s, open: map[string]*logWrite{}, folders: map[string][]*operation{}}
}

// writeNow makes the changes of a single operation durable. Only the writing goroutine calls it.
func (s *Store) writeNow(write func(*batch, *operation)) error {
	op, b := &operation{}, s.newBatch()
	write(b, op)
	b.commit()
	return op.err
}

// replacement is a temporary file or link that replaces the one at path.
type replacement struct {
	file *os.File // nil for links
	temporary,
	path string
	op *operation
}

// commit completes the remaining stages. Each operation gets its own error.
func (b *batch) commit() {
	var syncs []func()
	for _, replaced := range b.replaced {
		if replaced.file != nil {
			syncs = append(syncs, replaced.sync)
		}
	}
	for _, log := range b.logs {
		syncs = append(syncs, func() { b.store.finishLog(log) })
	}
	runParallel(syncs)
	for _, replaced := range b.replaced {
		replaced.rename()
	}
	syncs = syncs[:0]
	for folder, ops := range b.folders {
		syncs = append(syncs, func() { syncFolder(folder, ops) })
	}
	runParallel(syncs)
}

func runParallel(work []func()) {
	if len(work) == 1 { // the usual case on an idle agent
		work[0]()
		return
	}
	var pending errgroup.Group
	pending.SetLimit(maxSyncs)
	for _, do := range work {
		pending.Go(func() error { do(); return nil })
	}
	pending.Wait()
}

// replace writes content to a temporary file that replaces path after it was synced.
func (b *batch) replace(op *operation, path string, content []byte) {
	temporary := b.store.temporary(path)
	file, err := host.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		op.fail(err)
		return
	}
	if _, err := file.Write(content); err != nil {
		file.Close()
		os.Remove(temporary)
		op.fail(err)
		return
	}
	b.replaced = append(b.replaced, &replacement{file: file, temporary: temporary, path: path, op: op})
	b.markChanged(op, filepath.Dir(path))
}

// temporary returns the name of a temporary file next to path. It removes a file of this name that a crash left behind.
func (s *Store) temporary(path string) string {
	s.temporaries++
	temporary := fmt.Sprintf("%s.%d%s", path, s.temporaries, temporaryExtension)
	syscall.Unlink(temporary)
	return temporary
}

// link creates a symbolic link to target, or replaces an existing link.
func (b *batch) link(op *operation, path, target string) {
	if existing, err := os.Readlink(path); err == nil && existing == target {
		return
	}
	temporary := b.store.temporary(path)
	if err := os.Symlink(target, temporary); err != nil {
		op.fail(err)
		return
	}
	b.replaced = append(b.replaced, &replacement{temporary: temporary, path: path, op: op})
	b.markChanged(op, filepath.Dir(path))
}

// remove removes a file or link if it exists. It also cancels a pending replacement by an earlier operation.
func (b *batch) remove(op *operation, path string) {
	b.replaced = slices.DeleteFunc(b.replaced, func(r *replacement) bool {
		if r.path == path {
			r.file.Close() // The file of a link is nil. Closing it has no effect.
			os.Remove(r.temporary)
		}
		return r.path == path
	})
	switch err := os.Remove(path); {
	case err == nil:
		b.markChanged(op, filepath.Dir(path))
	case !errors.Is(err, os.ErrNotExist):
		op.fail(err)
	}
}

// makeFolder creates a directory and its parents.
func (b *batch) makeFolder(op *operation, path string) {
	op.valid(b.mkdir(op, path))
}

func (b *batch) mkdir(op *operation, path string) error {
	err := os.Mkdir(path, 0o755)
	if errors.Is(err, os.ErrNotExist) && filepath.Dir(path) != path {
		if err := b.mkdir(op, filepath.Dir(path)); err != nil {
			return err
		}
		err = os.Mkdir(path, 0o755)
	}
	if errors.Is(err, os.ErrExist) {
		info, statErr := os.Stat(path)
		if statErr == nil && info.IsDir() {
			return nil
		}
	}
	if err == nil {
		b.markChanged(op, filepath.Dir(path))
	}
	return err
}

// markChanged records that a directory has a new entry. The entry is durable only after the directory was synced.
func (b *batch) markChanged(op *operation, folder string) {
	b.folders[folder] = append(b.folders[folder], op)
}

func (r *replacement) sync() {
	if err := errors.Join(r.file.Sync(), r.file.Close()); err != nil {
		r.op.fail(err)
	}
}

func (r *replacement) rename() {
	if r.op.err == nil {
		if err := os.Rename(r.temporary, r.path); err != nil {
			r.op.fail(err)
		}
	}
	if r.op.err != nil {
		os.Remove(r.temporary)
	}
}

func syncFolder(path string, ops []*operation) {
	if err := syncDirectory(path); err != nil {
		for _, op := range ops {
			op.fail(err)
		}
	}
}
