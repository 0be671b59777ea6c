package checkpoint

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// logWrite contains the records that a batch appends to a log. They are written at once.
type logWrite struct {
	file    *os.File
	path    string
	durable int64 // length of the log before the batch
	records []byte
	ops     []*operation
}

// appendTo appends a record to a log. It creates missing logs and directories.
func (b *batch) appendTo(op *operation, path string, record []byte) {
	log, err := b.openLog(op, path)
	if err != nil {
		op.fail(err)
		return
	}
	log.records = append(log.records, record...)
	log.ops = append(log.ops, op)
}

// openLog opens a log, or returns the log that the batch has already opened.
func (b *batch) openLog(op *operation, path string) (*logWrite, error) {
	if log := b.open[path]; log != nil {
		return log, nil
	}
	file, err := openToAppend(path)
	if errors.Is(err, os.ErrNotExist) { // The directories usually exist.
		if err = b.mkdir(op, filepath.Dir(path)); err == nil {
			file, err = openToAppend(path)
		}
	}
	if err != nil {
		return nil, err
	}
	length, err := b.store.validLength(file, path)
	if err != nil {
		file.Close()
		return nil, err
	}
	if length == 0 {
		b.markChanged(op, filepath.Dir(path))
	}
	log := &logWrite{file: file, path: path, durable: length}
	b.open[path] = log
	b.logs = append(b.logs, log)
	return log, nil
}

// validLength returns the length of a log. If truncating the log failed earlier, it retries this first.
func (s *Store) validLength(file *os.File, path string) (int64, error) {
	info, err := file.Stat()
	if err != nil {
		return 0, err
	}
	length, untruncated := s.untruncated[path]
	if !untruncated {
		return info.Size(), nil
	}
	if err := file.Truncate(length); err != nil {
		return 0, fmt.Errorf("remove data of a failed write: %w", err)
	}
	delete(s.untruncated, path)
	return length, nil
}

func openToAppend(path string) (*os.File, error) {
	return host.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
}

// finishLog writes and syncs a log. After an error, it is unknown which data reached the disk. The log is then
// truncated to its previous length, and all operations of the batch on this log fail.
func (s *Store) finishLog(log *logWrite) {
	defer log.file.Close()
	_, err := log.file.Write(log.records)
	if err == nil {
		err = log.file.Sync()
	}
	if err == nil {
		return
	}
	if cutErr := log.file.Truncate(log.durable); cutErr != nil {
		s.untruncatedMu.Lock()
		s.untruncated[log.path] = log.durable
		s.untruncatedMu.Unlock()
		err = errors.Join(err, cutErr)
	}
	for _, op := range log.ops {
		op.fail(err)
	}
}

// A record consists of the length of a protobuf message (4 bytes, little-endian) and the message. Files of Mesos
// contain a single record, logs any number.
const recordHeader = 4

// maxRecordSize is the maximum size of a record. Greater lengths are treated as damage.
const maxRecordSize = 64 << 20

var (
	// ErrDamaged means that a file contains an invalid or incomplete record.
	ErrDamaged = errors.New("damaged record")
	// errIncomplete means that a log ends with an incomplete record, because of a crash during an append. Such a record
	// was never acknowledged, so no data is lost.
	errIncomplete = fmt.Errorf("%w: torn", ErrDamaged)
)

// appendRecord appends an encoded message. All required fields must be set.
func appendRecord(to []byte, message proto.Message) ([]byte, error) {
	start := len(to)
	to, err := codec.AppendSent(append(to, 0, 0, 0, 0), message)
	if err != nil {
		return nil, err
	}
	binary.LittleEndian.PutUint32(to[start:], uint32(len(to)-start-recordHeader))
	return to, nil
}

// nextRecord decodes the first record of content into message, and returns its total length. It returns io.EOF for
// empty content, errIncomplete if the last record is incomplete, and otherwise ErrDamaged if the record is invalid.
func nextRecord(content []byte, message proto.Message) (length int, err error) {
	if len(content) == 0 {
		return 0, io.EOF
	}
	if len(content) < recordHeader {
		return 0, fmt.Errorf("%w in its header", errIncomplete)
	}
	size := uint64(binary.LittleEndian.Uint32(content))
	if size > maxRecordSize {
		return 0, fmt.Errorf("%w: invalid length %d", ErrDamaged, size)
	}
	if rest := uint64(len(content) - recordHeader); size > rest {
		return 0, fmt.Errorf("%w: contains %d of %d bytes", errIncomplete, rest, size)
	}
	length = recordHeader + int(size)
	if err := codec.UnmarshalWire(content[recordHeader:length], message); err != nil {
		return 0, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return length, nil
}

// readRecord reads a file with a single record.
func readRecord(path string, message proto.Message) error {
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	_, err = nextRecord(content, message)
	if err == io.EOF {
		err = fmt.Errorf("%w: the file is empty", ErrDamaged)
	}
	if err != nil {
		err = fmt.Errorf("read %s: %w", path, err)
	}
	return err
}

// PreviousAgent returns the agent that used a work directory before, according to its checkpoint. The result is empty
// if there is none. PreviousAgent doesn't change the directory, and can be called while a Store uses it.
func PreviousAgent(workDir string) *mesos.AgentInfo {
	agent := &mesos.AgentInfo{}
	path := filepath.Join(workDir, metaFolder, slavesFolder, latestLink, agentInfoFile)
	if err := readRecord(path, agent); err != nil {
		return &mesos.AgentInfo{} // Loading the checkpoint reports the error.
	}
	return agent
}
