// Package logfile defines the file format of a master's quorum log. Masters and simulated disks both use it.
//
// A file consists of Magic and records. A record contains the length of its content, the checksum of the content, the
// checksum of these two numbers, and the content, which is a local.WriteQuorumLog. Each number is a little-endian
// uint32. Zeros may follow the last record.
//
// The first record is the head. It contains the number of bytes that are known to be on disk, and is overwritten with
// each appended record. A file that was cut off or zeroed therefore can't be mistaken for a shorter log: only the loss of
// its last record looks like an interrupted write. Earlier versions write no head, and read it as an empty write.
package logfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
)

// Magic is the beginning of each file.
const Magic = "troupe quorum log 1\n"

const (
	headerSize = 12
	// sector is the unit that a disk writes completely or not at all. Parts of a file that were never written read as
	// zeros.
	sector = 512
	// The content of the head is the fixed64 field 1000, which WriteQuorumLog doesn't define, and then blank: true.
	headPrefix, headSuffix = "\xc1\x3e", "\x38\x01"
	headContent            = len(headPrefix) + 8 + len(headSuffix)
	headEnd                = len(Magic) + headerSize + headContent
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Begin returns a file that contains only this write. The file must be on disk before it replaces a log.
func Begin(first *local.WriteQuorumLog) ([]byte, error) {
	record, err := encode(first)
	if err != nil {
		return nil, err
	}
	return append(head(int64(headEnd+len(record))), record...), nil
}

// Append returns the changes that add a write to a file whose records end at end and are on disk: start replaces the
// first bytes of the file, and record is written at end. They may reach the disk in any order.
func Append(end int64, write *local.WriteQuorumLog) (start, record []byte, err error) {
	record, err = encode(write)
	return head(end), record, err
}

func head(durable int64) []byte {
	content := binary.LittleEndian.AppendUint64([]byte(headPrefix), uint64(durable))
	return appendRecord([]byte(Magic), append(content, headSuffix...))
}

func encode(write *local.WriteQuorumLog) ([]byte, error) {
	content, err := proto.Marshal(write)
	if err != nil {
		return nil, fmt.Errorf("encode entry of quorum log: %w", err)
	}
	return appendRecord(nil, content), nil
}

func appendRecord(to, content []byte) []byte {
	begin := len(to)
	to = binary.LittleEndian.AppendUint32(to, uint32(len(content)))
	to = binary.LittleEndian.AppendUint32(to, crc32.Checksum(content, castagnoli))
	to = binary.LittleEndian.AppendUint32(to, crc32.Checksum(to[begin:], castagnoli))
	return append(to, content...)
}

// Parse returns the log in a file, or an error if the file is damaged. torn is the size of an incomplete last record,
// which is left out.
func Parse(data []byte) (log *local.QuorumLogRead, torn int, err error) {
	if !bytes.HasPrefix(data, []byte(Magic)) {
		return nil, 0, fmt.Errorf("it does not begin with %q; it may be from a newer version", strings.TrimSpace(Magic))
	}
	durable := uint64(len(Magic) + 1) // The first record is never incomplete.
	if content, err := recordAt(data, len(Magic)); err == nil && len(content) == headContent && bytes.HasPrefix(content, []byte(headPrefix)) {
		durable = binary.LittleEndian.Uint64(content[len(headPrefix):])
	}
	log = &local.QuorumLogRead{Blank: true}
	end := len(bytes.TrimRight(data, "\x00"))
	for at := len(Magic); at < end || uint64(at) < durable; {
		content, err := recordAt(data, at)
		if err != nil && uint64(at) >= durable && isTorn(data, at, end) {
			return log, end - at, nil
		}
		write := &local.WriteQuorumLog{}
		if err == nil {
			err = proto.Unmarshal(content, write)
		}
		if err != nil {
			return nil, 0, fmt.Errorf("record at byte %d of %d: %w", at, max(uint64(end), durable), err)
		}
		log.Add(write)
		at += headerSize + len(content)
	}
	return log, 0, nil
}

var (
	errCut     = errors.New("the file ends too early")
	errHeader  = errors.New("wrong checksum of the header")
	errContent = errors.New("wrong checksum")
)

// recordAt returns the content of the record at this offset, with errContent too.
func recordAt(data []byte, at int) ([]byte, error) {
	if len(data)-at < headerSize {
		return nil, errCut
	}
	header, rest := data[at:at+headerSize], data[at+headerSize:]
	if crc32.Checksum(header[:8], castagnoli) != binary.LittleEndian.Uint32(header[8:]) {
		return nil, errHeader
	}
	size := binary.LittleEndian.Uint32(header)
	if uint64(size) > uint64(len(rest)) {
		return nil, errCut
	}
	if crc32.Checksum(rest[:size], castagnoli) != binary.LittleEndian.Uint32(header[4:]) {
		return rest[:size], errContent
	}
	return rest[:size], nil
}

// isTorn reports whether an interrupted write explains the invalid record at this offset. Each write was synced before
// the next one began, so no record follows it. Its end is missing, or some of its sectors were never written. All bytes
// from end on are zeros, which can include the last bytes of a record.
func isTorn(data []byte, at, end int) bool {
	content, err := recordAt(data, at)
	switch err {
	case errCut:
		return true
	case errContent:
		next := at + headerSize + len(content)
		return next >= end && hasHole(data[:next], at)
	}
	for next := at + 1; next < end; next++ {
		if _, err := recordAt(data, next); err == nil {
			return false
		}
	}
	return hasHole(data[:max(end, at+headerSize)], at)
}

// hasHole reports whether a sector, or the part of a sector, after from contains only zeros.
func hasHole(data []byte, from int) bool {
	for from < len(data) {
		end := min(from-from%sector+sector, len(data))
		if len(bytes.TrimRight(data[from:end], "\x00")) == 0 {
			return true
		}
		from = end
	}
	return false
}
