package quorum

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/internal/replaced"
	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/headroom"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/logfile"
	"github.com/troupe-project/troupe/messages/trouble"
)

// Files below the master's work_dir.
const (
	folderName  = "quorum"
	logName     = "log"
	reserveName = "reserve"
	unfinished  = "log.unfinished" // replaces the log once it is complete
	// begun is an empty file. It shows that a log without records was cut off, and isn't the new log of an earlier version.
	begun       = "log.begun"
	permissions = 0o600 // registries contain names of users and machines
)

// ErrInUse means that another process uses the same log.
var ErrInUse = errors.New("in use by another process: each master needs its own work_dir")

// errDamaged means that the file lacks data that was written to it.
var errDamaged = errors.New("damaged")

// Log stores the log of one member in a file. Each write adds one record, and is acknowledged once it is on disk.
type Log struct {
	folder *os.File // locked while it is open
	path   string
	file   *os.File // nil until the log is read, and after a failed write
	// end is the offset of the next record. room is the end of the zeros that are written after it in advance. On most
	// file systems, a write that extends the file also causes a write to the journal, and takes twice as long to sync.
	end, room int64
	log       zerolog.Logger
	// reserve has space for the next file, which each start of a master writes.
	reserve headroom.Reserve
}

// advance is the number of zeros that are written at a time.
const advance = 256 << 10

// OpenLog locks the directory of the log below workDir for this process, and creates it if necessary.
func OpenLog(workDir string, log zerolog.Logger) (*Log, error) {
	path := filepath.Join(workDir, folderName)
	if err := durable.MkdirAll(path, 0o755); err != nil {
		return nil, fmt.Errorf("create directory of quorum log: %w", err)
	}
	folder, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("open directory of quorum log: %w", err)
	}
	if err := unix.Flock(int(folder.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		folder.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			err = ErrInUse
		}
		return nil, fmt.Errorf("lock quorum log in %s: %w", path, err)
	}
	return &Log{folder: folder, path: path, log: log, reserve: headroom.Reserve{Dir: filepath.Join(path, reserveName)}}, nil
}

// Directory returns the directory of the log.
func (l *Log) Directory() string { return l.path }

// Close closes the log and unlocks its directory.
func (l *Log) Close() error {
	l.closeFile()
	return l.folder.Close()
}

func (l *Log) closeFile() {
	if l.file != nil {
		l.file.Close()
		l.file = nil
	}
}

// Receive implements actors.Adapter.
func (l *Log) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.ReadQuorumLog:
		read, err := l.read()
		if err != nil {
			read = &local.QuorumLogRead{Error: l.problem(err), Blank: errors.Is(err, errDamaged)}
		}
		messenger.Send(from, read)
	case *local.CheckQuorumDisk:
		checked := &local.QuorumDiskChecked{}
		if err := l.check(); err != nil {
			checked.Error = l.problem(err)
		}
		messenger.Send(from, checked)
	case *local.WriteQuorumLog:
		written := &local.QuorumLogWritten{Correlation: msg.Correlation}
		if err := l.write(msg); err != nil {
			written.Error = l.problem(err)
		}
		messenger.Send(from, written)
	}
	if l.file != nil {
		l.reserve.Fill(l.end - l.end%advance)
	}
}

// problem describes an error to operators. For disk errors, it adds a command that shows more.
func (l *Log) problem(err error) string {
	if _, ofDisk := errors.AsType[*os.PathError](err); !ofDisk {
		return err.Error()
	}
	return trouble.DiskProblem(err, l.path)
}

// check returns once a change of the directory is on disk.
func (l *Log) check() error {
	if err := os.Chtimes(l.path, time.Time{}, time.Now()); err != nil {
		return err
	}
	return l.folder.Sync()
}

// load reads the log in a folder, and changes nothing. A missing log is blank.
func load(folder string) (read *local.QuorumLogRead, torn int, err error) {
	path := filepath.Join(folder, logName)
	data, err := os.ReadFile(path)
	if string(data) == logfile.Magic {
		_, err = os.Stat(filepath.Join(folder, begun))
	}
	if errors.Is(err, os.ErrNotExist) {
		return &local.QuorumLogRead{Blank: true}, 0, nil
	}
	if err != nil {
		return nil, 0, fmt.Errorf("read quorum log: %w", err)
	}
	if read, torn, err = logfile.Parse(data); err != nil {
		return nil, 0, fmt.Errorf("%s is %w: %w", path, errDamaged, err)
	}
	return read, torn, nil
}

// hasData reports whether the log in a folder contains a registry, or may contain one because it can't be read. While a
// master waits for a cluster to begin, its log contains only its ID.
func hasData(folder string) bool {
	read, _, err := load(folder)
	return err != nil || read.Snapshot != nil || len(read.Entries) > 0
}

// read returns the content of the file, and writes it to a new file. After a failed write, even the kernel doesn't know
// which data reached the disk, so the old file isn't used any more. A damaged file is left unchanged.
func (l *Log) read() (*local.QuorumLogRead, error) {
	l.closeFile()
	read, torn, err := load(l.path)
	if err != nil {
		return nil, err
	}
	if torn > 0 {
		l.log.Warn().Str("file", filepath.Join(l.path, logName)).Int("bytes", torn).Msg("discarded the incomplete last record of the quorum log, which an interrupted write leaves")
	}
	return read, l.begin(&local.WriteQuorumLog{
		Term: read.Term, Vote: read.Vote, Commit: read.Commit, Snapshot: read.Snapshot, Entries: read.Entries, Blank: read.Blank, Identity: read.Identity})
}

// begin replaces the log with a file that contains only this write. With KeepFormer, a log with data is kept next to it.
func (l *Log) begin(first *local.WriteQuorumLog) error {
	if err := l.reserve.Spend(func() error { return l.replace(first) }); err != nil {
		return err
	}
	headroom.Extend(l.file, l.end)
	return nil
}

// replace is one attempt of begin.
func (l *Log) replace(first *local.WriteQuorumLog) error {
	l.closeFile()
	content, err := logfile.Begin(first)
	if err != nil {
		return err
	}
	temporary := filepath.Join(l.path, unfinished)
	file, err := os.OpenFile(temporary, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, permissions)
	if err != nil {
		return fmt.Errorf("create quorum log: %w", err)
	}
	_, err = file.Write(content)
	err = errors.Join(err, file.Sync())
	path := filepath.Join(l.path, logName)
	if err == nil && first.KeepFormer && hasData(l.path) {
		err = replaced.Keep(path)
	}
	if err == nil {
		err = os.Rename(temporary, path)
	}
	if err == nil {
		os.WriteFile(filepath.Join(l.path, begun), nil, permissions) // Fails if another user has created it.
		err = l.folder.Sync()
	}
	if err != nil {
		return fmt.Errorf("create quorum log: %w", errors.Join(err, file.Close()))
	}
	l.file, l.end, l.room = file, int64(len(content)), int64(len(content))
	return nil
}

// makeRoom writes more zeros if there isn't enough room for a record of this size. It ignores errors, because the disk
// may still have space for the record.
func (l *Log) makeRoom(size int) {
	if l.end+int64(size) <= l.room {
		return
	}
	headroom.Extend(l.file, l.end)
	zeros := make([]byte, size+advance)
	if _, err := l.file.WriteAt(zeros, l.end); err == nil {
		l.room = l.end + int64(len(zeros))
	}
}

func (l *Log) write(msg *local.WriteQuorumLog) error {
	// A write that keeps the former log can also replace one that is damaged.
	if l.file == nil && !(msg.Anew && msg.KeepFormer) {
		return errors.New("write quorum log: a previous write failed")
	}
	if msg.Anew {
		return l.begin(msg)
	}
	start, record, err := logfile.Append(l.end, msg)
	if err == nil {
		l.makeRoom(len(record))
		_, err = l.file.WriteAt(record, l.end)
	}
	if err == nil {
		_, err = l.file.WriteAt(start, 0)
	}
	if err == nil {
		err = unix.Fdatasync(int(l.file.Fd())) // The modification time may be lost.
	}
	if err != nil {
		l.closeFile()
		return fmt.Errorf("write quorum log: %w", err)
	}
	l.end += int64(len(record))
	return nil
}
