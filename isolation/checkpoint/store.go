package checkpoint

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/rs/zerolog"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/diskusage"
	"github.com/troupe-project/troupe/isolation/process"
	"github.com/troupe-project/troupe/messages/headroom"
	"github.com/troupe-project/troupe/messages/wire"
)

// Store manages the work directory of one agent.
type Store struct {
	workDir string
	bootID  string
	log     zerolog.Logger
	lock    *host.LockedDirectory
	// reserve lets the agent start on a full disk, and destroy volumes there. Each check of the disk fills it first.
	reserve *headroom.Reserve
	// Foreign contains running executors that were started by mesos-agent in this work directory.
	Foreign []MesosExecutor
	// ExitedInDocker contains executors of mesos-agent that have exited, and whose Docker containers may still be running.
	ExitedInDocker []MesosExecutor
	// Exited contains the other executors of mesos-agent that have exited, and whose tasks may still be running.
	Exited []MesosExecutor
	// CheckFolder is called with the persistence ID and the directory of a named volume before its use is recorded; it can be nil.
	CheckFolder func(id, directory string) error
	// Transfer replaces the transfer of a named volume without blocking; it can be nil.
	Transfer func(msg *wire.TransferVolume, report func(*wire.TransferStatus))

	stranded  []stranded // immutable
	restoring sync.Mutex // held while data moves into a volume

	filling sync.Mutex // held while the reserve is filled; guards closed
	closed  bool

	mu      sync.Mutex
	queue   []*operation
	writing bool
	idle    sync.Cond // signaled when writing becomes false

	deleting    chan struct{} // semaphore for directory trees that are being deleted
	private     atomic.Bool   // CloseTaskFiles was called
	writeFailed atomic.Bool   // a write has failed, and no test write has succeeded since

	// The following fields are used only by the writing goroutine.
	temporaries uint64
	record      []byte // buffer for encoding
	// failedFolder is the folder where the last sandbox could not be created, or "".
	failedFolder string
	// untruncated maps the logs that couldn't be truncated after a failed write to their valid length. Several
	// goroutines run finishLog in parallel.
	untruncatedMu sync.Mutex
	untruncated   map[string]int64
}

// Open creates the work directory if necessary, checks that it is writable, and locks it.
func Open(workDir string, log zerolog.Logger) (*Store, error) {
	workDir, err := filepath.Abs(workDir)
	if err != nil {
		return nil, fmt.Errorf("work_dir: %w", err)
	}
	if err := os.MkdirAll(filepath.Join(workDir, metaFolder), 0o755); err != nil {
		return nil, fmt.Errorf("create work_dir: %w", err)
	}
	reserve := &headroom.Reserve{Dir: filepath.Join(workDir, metaFolder, reserveFolder)}
	if diskusage.IsFull(reserve.Dir) {
		reserve.Lend() // The other parts of the agent create files when they start, too.
	}
	probe, err := os.CreateTemp(filepath.Join(workDir, metaFolder), "probe")
	if err != nil {
		return nil, fmt.Errorf("work_dir is not writable: %w", err)
	}
	if err := errors.Join(probe.Close(), os.Remove(probe.Name())); err != nil {
		return nil, fmt.Errorf("work_dir is not writable: %w", err)
	}
	bootID, err := process.BootID()
	if err != nil {
		return nil, fmt.Errorf("read boot ID: %w", err)
	}
	executors, exited, err := findMesosExecutors(workDir, bootID)
	if err != nil {
		return nil, fmt.Errorf("work_dir: %w", err)
	}
	lock, err := host.Lock(filepath.Join(workDir, metaFolder))
	if err != nil {
		return nil, fmt.Errorf("work_dir: %w", err)
	}
	store := &Store{workDir: workDir, bootID: bootID, log: log, lock: lock, reserve: reserve, Foreign: executors,
		deleting: make(chan struct{}, maxDeletions), untruncated: map[string]int64{}}
	for _, executor := range exited {
		if executor.InDocker {
			store.ExitedInDocker = append(store.ExitedInDocker, executor)
		} else {
			store.Exited = append(store.Exited, executor)
		}
	}
	store.stranded = store.findStranded()
	store.idle.L = &store.mu
	store.emptyTrash()
	return store, nil
}

// Close waits for pending writes and unlocks the work directory. The store can't be used afterwards.
func (s *Store) Close() error {
	s.mu.Lock()
	for s.writing {
		s.idle.Wait()
	}
	s.mu.Unlock()
	s.filling.Lock()
	defer s.filling.Unlock()
	s.closed = true
	return s.lock.Close()
}

// fillReserve does nothing after Close, because the work directory may then belong to another agent.
func (s *Store) fillReserve() {
	s.filling.Lock()
	defer s.filling.Unlock()
	if !s.closed {
		s.reserve.Fill(0)
	}
}

// meta returns a path below `meta`, where checkpoints are stored.
func (s *Store) meta(path ...string) string {
	return joinPath(append([]string{s.workDir, metaFolder}, path...))
}

// sandbox returns a path in the work directory outside `meta`, where tasks and users find their files.
func (s *Store) sandbox(path ...string) string {
	return joinPath(append([]string{s.workDir}, path...))
}

// enqueue adds an operation to the next batch, and starts a writing goroutine if there is none.
func (s *Store) enqueue(op *operation) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue = append(s.queue, op)
	if !s.writing {
		s.writing = true
		go s.drain()
	}
}

// maxBatchSize limits the number of operations in a batch. The first operation has to wait for all others, and each
// operation can have two open files until the commit.
const maxBatchSize = 1024

// maxBatchFiles limits the new files of a batch to those of about a dozen launches. The first containers then start while
// the checkpoints of the others are written.
const maxBatchFiles = 2 * maxSyncs

// drain writes batches until the queue is empty. Operations that arrive before the batch is synced are added to it,
// because related requests, such as those for a framework, its executor and its task, arrive in quick succession.
func (s *Store) drain() {
	for ops := s.takeQueue(true); len(ops) > 0; {
		b, written := s.newBatch(), 0
		for ; written < min(len(ops), maxBatchSize) && len(b.replaced) < maxBatchFiles; written++ {
			ops[written].write(b, ops[written])
			if written == len(ops)-1 {
				ops = append(ops, s.takeQueue(false)...)
			}
		}
		b.commit()
		for _, op := range ops[:written] {
			if op.err != nil {
				s.writeFailed.Store(true)
			}
			if op.answer != nil {
				op.messenger.Send(op.to, op.answer(op.err))
			}
		}
		if ops = ops[written:]; len(ops) == 0 {
			ops = s.takeQueue(true)
		}
	}
}

// takeQueue returns the queued operations. If begin is true and the queue is empty, the writing goroutine ends, and the
// next enqueue starts a new one.
func (s *Store) takeQueue(begin bool) []*operation {
	s.mu.Lock()
	defer s.mu.Unlock()
	ops := s.queue
	s.queue = nil
	if s.writing = len(ops) > 0 || !begin; !s.writing {
		s.idle.Broadcast()
	}
	return ops
}
