// Package samples keeps a week of history.Sample in a daemon's work directory.
//
//	go samples.Recorder{WorkDir: dir, Measure: measure}.Run(ctx) // in an agent or a load balancer
//	selection := samples.Select(agentDir, balancerDir, query, mayView)
//
// Each measurement is added to the sample of its minute and to that of its quarter hour. These samples are the last records of their
// files, and are overwritten until their intervals end. Nothing is synced, and a reader stops at the first damaged record of a file.
// A crash or a full disk therefore loses only samples.
package samples

import (
	"cmp"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/history"
)

// formatDir ends with the number of the format. Its files are RESOLUTION/START, with the start in seconds since 1970. A record of a
// file has the length and the CRC-32 of a history.Sample in little endian, and then that message.
const formatDir = "samples/1"

const (
	headerSize = 8
	// minFreeBytes leaves the last space of a disk to data that matters more.
	minFreeBytes = 32 << 20
	// maxWorkloads limits the size of a sample.
	maxWorkloads = 2000
)

// resolution describes the files for one length of intervals.
type resolution struct {
	dir                      string
	interval, fileSpan, keep time.Duration
	maxBytes                 int64
}

// The files of a daemon have at most 25 MB, and those of a host with an agent and a load balancer 50 MB.
var resolutions = [...]resolution{
	{"minutes", history.Minute, time.Hour, history.Day, 17e6},
	{"quarters", history.Quarter, 6 * time.Hour, history.Week, 8e6},
}

// Store writes the samples of a daemon. It isn't safe for concurrent use.
type Store struct {
	writers [len(resolutions)]writer
}

// NewStore returns the store in a work directory. It doesn't access the disk.
func NewStore(workDir string) *Store {
	s := &Store{}
	for i, r := range resolutions {
		s.writers[i] = writer{resolution: r, path: filepath.Join(workDir, formatDir, r.dir)}
	}
	return s
}

// Add adds a measurement to the intervals that contain its time. After an error, the next call for these intervals writes it again.
func (s *Store) Add(measured *history.Sample) (err error) {
	for i := range s.writers {
		err = cmp.Or(s.writers[i].add(measured), err)
	}
	return err
}

// Close closes the files.
func (s *Store) Close() {
	for i := range s.writers {
		s.writers[i].close()
	}
}

// writer writes the samples of one resolution.
type writer struct {
	resolution
	path string

	sample    *history.Sample // of the current interval
	workloads history.Workloads

	file  *os.File
	start int64 // the name of the file
	// The record of sample begins at offset. It has a size of 0 unless it is complete.
	offset, size int64
	otherBytes   int64 // of the other files
}

func (w *writer) add(measured *history.Sample) error {
	at := time.Unix(measured.Time, 0)
	if start := at.Truncate(w.interval).Unix(); w.sample == nil || start != w.sample.Time {
		w.sample, w.workloads = &history.Sample{Time: start}, history.Workloads{}
		w.offset, w.size = w.offset+w.size, 0
	}
	w.sample.Seconds += measured.Seconds
	w.sample.Host = w.sample.Host.Add(measured.Host)
	w.sample.AgentStarted = cmp.Or(w.sample.AgentStarted, measured.AgentStarted)
	for _, one := range measured.Workloads {
		if len(w.workloads) < maxWorkloads || w.workloads[one.Key()] != nil {
			w.workloads.Add(one)
		}
	}
	if len(w.sample.Workloads) != len(w.workloads) {
		w.sample.Workloads = w.workloads.Sorted()
	}
	if start := at.Truncate(w.fileSpan).Unix(); w.file == nil || start != w.start {
		if err := w.open(start); err != nil {
			return err
		}
	}
	return w.write()
}

// open continues a file after its last intact record.
func (w *writer) open(start int64) (err error) {
	w.close()
	if err := os.MkdirAll(w.path, 0o700); err != nil {
		return err
	}
	w.start, w.offset, w.size = start, 0, 0
	w.prune(0)
	name := strconv.FormatInt(start, 10)
	content, _ := ReadFile(w.path, name, w.maxBytes) // A file that can't be read is replaced.
	for record := range records(content) {
		w.offset += int64(headerSize + len(record))
	}
	if w.file, err = os.OpenFile(filepath.Join(w.path, name), os.O_WRONLY|os.O_CREATE, 0o600); err != nil {
		return err
	}
	return w.file.Truncate(w.offset)
}

func (w *writer) close() {
	if w.file != nil {
		w.file.Close()
		w.file = nil
	}
}

func (w *writer) write() error {
	record, err := proto.MarshalOptions{}.MarshalAppend(make([]byte, headerSize), w.sample)
	if err != nil {
		return err
	}
	binary.LittleEndian.PutUint32(record, uint32(len(record)-headerSize))
	binary.LittleEndian.PutUint32(record[4:], crc32.ChecksumIEEE(record[headerSize:]))
	end := w.offset + int64(len(record))
	if w.otherBytes+end > w.maxBytes {
		w.prune(end)
	}
	var disk syscall.Statfs_t
	switch {
	case end > w.maxBytes:
		return errors.New("too many apps and jobs for the size of the history")
	case syscall.Fstatfs(int(w.file.Fd()), &disk) == nil && disk.Blocks > 0 && disk.Bavail*uint64(disk.Bsize) < minFreeBytes:
		return syscall.ENOSPC
	}
	w.size = 0
	if _, err := w.file.WriteAt(record, w.offset); err != nil {
		return err
	}
	w.size = int64(len(record))
	return nil
}

// prune removes the files that are farthest from the current one, until their number and their bytes are within the limits. It
// doesn't compare their age with the clock, which would remove all of them if the clock were wrong for a moment.
func (w *writer) prune(currentBytes int64) {
	type file struct {
		name           string
		distance, size int64
	}
	var others []file
	entries, _ := os.ReadDir(w.path) // The next file tries again.
	for _, entry := range entries {
		start, _ := strconv.ParseInt(entry.Name(), 10, 64)
		if info, err := entry.Info(); err == nil && start != w.start {
			others = append(others, file{entry.Name(), max(start-w.start, w.start-start), info.Size()})
		}
	}
	slices.SortFunc(others, func(a, b file) int { return cmp.Compare(a.distance, b.distance) })
	w.otherBytes = 0
	total := currentBytes
	for n, one := range others {
		if total += one.size; n < int(w.keep/w.fileSpan) && total <= w.maxBytes {
			w.otherBytes += one.size
		} else {
			os.Remove(filepath.Join(w.path, one.name))
		}
	}
}
