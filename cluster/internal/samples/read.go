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
// Unless wanted is nil, the samples contain only the workloads whose names it accepts.
func Read(workDir string, interval time.Duration, since, until time.Time, wanted func(name []byte) bool) iter.Seq[*history.Sample] {
	r := resolutions[slices.IndexFunc(resolutions[:], func(r resolution) bool { return r.interval == interval })]
	return func(yield func(*history.Sample) bool) {
		for start := since.Truncate(r.fileSpan); workDir != "" && start.Before(until); start = start.Add(r.fileSpan) {
			// A file that can't be read is a gap.
			content, _ := ReadFile(workDir, filepath.Join(formatDir, r.dir, strconv.FormatInt(start.Unix(), 10)), r.maxBytes)
			for record := range records(content) {
				if wanted != nil {
					record = keepWorkloads(record, wanted)
				}
				sample := &history.Sample{}
				isValid := proto.Unmarshal(record, sample) == nil
				if isValid && sample.Time >= since.Unix() && sample.Time < until.Unix() && !yield(sample) {
					return
				}
			}
		}
	}
}

// The numbers of Sample.workloads and Workload.name.
const workloadsField, nameField = 4, 2

// keepWorkloads removes the other workloads from an encoded sample, in place. That is much faster than decoding them.
func keepWorkloads(record []byte, wanted func(name []byte) bool) []byte {
	kept := record[:0]
	for len(record) > 0 {
		number, _, size := protowire.ConsumeField(record)
		if size < 0 {
			break // The rest makes the sample invalid.
		}
		if number != workloadsField || wanted(bytesField(bytesField(record, workloadsField), nameField)) {
			kept = append(kept, record[:size]...)
		}
		record = record[size:]
	}
	return append(kept, record...)
}

// bytesField returns the first string or message with a number in an encoded message, or nil.
func bytesField(message []byte, wanted protowire.Number) []byte {
	for {
		number, kind, size := protowire.ConsumeField(message)
		if size < 0 {
			return nil
		}
		if number == wanted && kind == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(message[protowire.SizeTag(number):])
			return value
		}
		message = message[size:]
	}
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
	file, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > limit {
		return nil, fmt.Errorf("%s is not a regular file of at most %d bytes", filepath.Join(dir, name), limit)
	}
	content := make([]byte, info.Size())
	n, err := io.ReadFull(file, content)
	if err == io.ErrUnexpectedEOF || err == io.EOF { // Its writer has truncated it.
		err = nil
	}
	return content[:n], err
}
