package statestore

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
)

// Identification of the file format.
const (
	backupMagic = "troupe registry"
	// formatWithFrameworks is the format of backups with framework data. Other backups have the format that earlier
	// versions can read.
	formatWithFrameworks = 2
	backupFormat         = formatWithFrameworks
)

// Backup contains the registry and, with a built-in quorum, the stored data of frameworks.
type Backup struct {
	Header     *local.BackupHeader
	Entries    []*local.Entry
	Frameworks []*local.FrameworkData
}

// entriesTogether is the number of a framework's entries per record, which keeps records far below largestRecord.
const entriesTogether = 32

// largestRecord is the maximum size of a record, far above the size of any entry. Larger sizes mean that the file is
// damaged.
const largestRecord = 64 << 20

var (
	// ErrNoBackup means that the file is not a backup.
	ErrNoBackup = errors.New("not a backup of the masters' state")
	// ErrNewerBackup means that a later version created the file in an unsupported format.
	ErrNewerBackup = errors.New("created by a newer version")
	// ErrDamagedBackup means that the file is incomplete or was modified.
	ErrDamagedBackup = errors.New("damaged")
)

// WriteBackup writes entries to a file with a checksum. It sets the magic, the format and the number of entries in the
// header.
func WriteBackup(out io.Writer, header *local.BackupHeader, entries []*local.Entry) error {
	return Backup{Header: header, Entries: entries}.Write(out)
}

// Write is like WriteBackup, but includes framework data.
func (b Backup) Write(out io.Writer) error {
	var parts []*local.FrameworkData
	for _, memory := range b.Frameworks {
		for some := range slices.Chunk(memory.Entries, entriesTogether) {
			parts = append(parts, &local.FrameworkData{Framework: memory.Framework, Principal: memory.Principal, Entries: some})
		}
	}
	header := proto.CloneOf(b.Header)
	header.Magic, header.Format, header.Entries, header.Frameworks = backupMagic, 1, uint64(len(b.Entries)), uint64(len(parts))
	if header.Frameworks > 0 {
		header.Format = formatWithFrameworks
	}
	sum := sha256.New()
	buffered := bufio.NewWriter(out)
	both := io.MultiWriter(buffered, sum)
	if err := writeMessage(both, header); err != nil {
		return err
	}
	for _, entry := range b.Entries {
		if err := writeMessage(both, entry); err != nil {
			return fmt.Errorf("entry %q: %w", entry.Key, err)
		}
	}
	for _, part := range parts {
		if err := writeMessage(both, part); err != nil {
			return fmt.Errorf("framework %q: %w", part.Framework, err)
		}
	}
	if _, err := buffered.Write(codec.AppendRecord(nil, sum.Sum(nil))); err != nil {
		return err
	}
	return buffered.Flush()
}

func writeMessage(out io.Writer, msg proto.Message) error {
	content, err := proto.Marshal(msg)
	if err != nil {
		return err
	}
	_, err = out.Write(codec.AppendRecord(nil, content))
	return err
}

// ReadBackup reads a file that WriteBackup wrote. It fails with ErrNoBackup, ErrNewerBackup or ErrDamagedBackup. Call
// DropOutdatedReferences before a restore.
func ReadBackup(in io.Reader) (whole Backup, err error) {
	b := &backupReader{records: codec.NewRecordReader(in, largestRecord), sum: sha256.New()}
	record, err := b.records.Next()
	if err != nil {
		return whole, fmt.Errorf("%w: invalid header: %w", ErrNoBackup, err)
	}
	header := &local.BackupHeader{}
	if err := proto.Unmarshal(record, header); err != nil || header.Magic != backupMagic {
		return whole, ErrNoBackup
	}
	if header.Format > backupFormat {
		return whole, fmt.Errorf("%w, %s: format %d, but this build supports formats up to %d",
			ErrNewerBackup, header.Build, header.Format, backupFormat)
	}
	b.add(record)
	read := Backup{Header: header}
	var parts []*local.FrameworkData
	if read.Entries, err = readMessages(b, "entry", header.Entries, func() *local.Entry { return &local.Entry{} }); err == nil {
		parts, err = readMessages(b, "part of a framework", header.Frameworks, func() *local.FrameworkData { return &local.FrameworkData{} })
	}
	if err == nil {
		err = b.end()
	}
	if err != nil {
		return whole, fmt.Errorf("%w: %w", ErrDamagedBackup, err)
	}
	for _, part := range parts {
		if n := len(read.Frameworks); n > 0 && read.Frameworks[n-1].Framework == part.Framework {
			read.Frameworks[n-1].Entries = append(read.Frameworks[n-1].Entries, part.Entries...)
			continue
		}
		read.Frameworks = append(read.Frameworks, part)
	}
	return read, nil
}

type backupReader struct {
	records *codec.RecordReader
	sum     hash.Hash
}

// add adds a record and its length prefix to the checksum.
func (b *backupReader) add(record []byte) {
	b.sum.Write(codec.AppendRecordHeader(nil, len(record)))
	b.sum.Write(record)
}

func (b *backupReader) next(what string) ([]byte, error) {
	record, err := b.records.Next()
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, fmt.Errorf("%s can't be read: %w", what, err)
	}
	return record, nil
}

// readMessages reads n records of one type.
func readMessages[M proto.Message](b *backupReader, kind string, n uint64, blank func() M) (all []M, err error) {
	for i := range n {
		record, err := b.next(fmt.Sprintf("%s %d of %d", kind, i+1, n))
		if err != nil {
			return nil, err
		}
		b.add(record)
		one := blank()
		if err := proto.Unmarshal(record, one); err != nil {
			return nil, fmt.Errorf("%s %d of %d: %w", kind, i+1, n, err)
		}
		all = append(all, one)
	}
	return all, nil
}

// end verifies the checksum, and that no data follows.
func (b *backupReader) end() error {
	sum, err := b.next("the checksum")
	if err != nil {
		return err
	}
	if !bytes.Equal(sum, b.sum.Sum(nil)) {
		return errors.New("wrong checksum")
	}
	if _, err := b.records.Next(); err != io.EOF {
		return errors.New("unexpected data after the end")
	}
	return nil
}
