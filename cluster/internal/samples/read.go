package samples

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/history"
)

// maxRecord limits the memory for decoding one sample.
const maxRecord = 4 << 20

// Read returns the samples in a work directory whose intervals begin at or after since, and before until. The interval must be
// history.Minute or history.Quarter. After a restart or a change of the clock, an interval can have several samples, in any order.
// The samples contain only the workloads whose names begin with a prefix.
func Read(workDir string, interval time.Duration, since, until time.Time, prefix string) iter.Seq[*history.Sample] {
	r := resolutions[slices.IndexFunc(resolutions[:], func(r resolution) bool { return r.interval == interval })]
	return func(yield func(*history.Sample) bool) {
		dir, err := os.OpenRoot(workDir)
		if err != nil {
			return
		}
		defer dir.Close()
		var content []byte
		for start := since.Truncate(r.fileSpan); start.Before(until); start = start.Add(r.fileSpan) {
			// A file that can't be read is a gap.
			content, _ = readInto(content, dir, filepath.Join(formatDir, r.dir, strconv.FormatInt(start.Unix(), 10)), r.maxBytes)
			for record := range records(content) {
				sample := &history.Sample{}
				isValid := proto.Unmarshal(keepWorkloads(record, prefix), sample) == nil
				if isValid && sample.Time >= since.Unix() && sample.Time < until.Unix() && !yield(sample) {
					return
				}
			}
		}
	}
}

// The numbers of Sample.workloads and Workload.name.
const workloadsField, nameField = 4, 2

// keepWorkloads removes the workloads without a prefix from an encoded sample, in place. That is much faster than decoding them.
func keepWorkloads(record []byte, prefix string) []byte {
	kept := record[:0]
	for {
		number, value, size := firstField(record)
		if size < 0 {
			return append(kept, record...) // A rest makes the sample invalid.
		}
		if number != workloadsField || hasPrefix(value, prefix) {
			kept = append(kept, record[:size]...)
		}
		record = record[size:]
	}
}

// hasPrefix reports whether the name of an encoded workload begins with a prefix.
func hasPrefix(workload []byte, prefix string) bool {
	for {
		number, name, size := firstField(workload)
		if size < 0 || number == nameField {
			return len(name) >= len(prefix) && string(name[:len(prefix)]) == prefix
		}
		workload = workload[size:]
	}
}

// firstField returns the number and the size of the first field of an encoded message, and its value if it is a string or a message.
// The size is negative if there is no valid field.
func firstField(message []byte) (number protowire.Number, value []byte, size int) {
	number, kind, tagSize := protowire.ConsumeTag(message)
	if tagSize < 0 || kind != protowire.BytesType {
		number, _, size = protowire.ConsumeField(message)
		return number, nil, size
	}
	if value, size = protowire.ConsumeBytes(message[tagSize:]); size < 0 {
		return number, nil, size
	}
	return number, value, tagSize + size
}

// records returns the messages in a file, up to the first damaged one.
func records(content []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for len(content) > headerSize {
			size, sum := binary.LittleEndian.Uint32(content), binary.LittleEndian.Uint32(content[4:])
			if size == 0 || size > maxRecord || int(size) > len(content)-headerSize {
				return
			}
			record := content[headerSize:][:size]
			if crc32.ChecksumIEEE(record) != sum || !yield(record) {
				return
			}
			content = content[headerSize+size:]
		}
	}
}

// ReadFile reads a regular file of at most limit bytes in a directory. An agent runs as root and reads the files of a load balancer,
// which faces the internet. It therefore follows no link out of the directory, and doesn't wait for a pipe.
func ReadFile(dir, name string, limit int64) ([]byte, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	return readInto(nil, root, name, limit)
}

// readInto is ReadFile with a buffer that it overwrites if it is large enough.
func readInto(buffer []byte, dir *os.Root, name string, limit int64) ([]byte, error) {
	file, err := dir.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > limit {
		return nil, fmt.Errorf("%s is not a regular file of at most %d bytes", filepath.Join(dir.Name(), name), limit)
	}
	content := slices.Grow(buffer[:0], int(info.Size()))[:info.Size()]
	n, err := io.ReadFull(file, content)
	if err == io.ErrUnexpectedEOF || err == io.EOF { // Its writer has truncated it.
		err = nil
	}
	return content[:n], err
}
