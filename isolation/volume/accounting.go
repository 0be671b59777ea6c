package volume

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"strings"
)

// A small archive can describe any amount of data. This file keeps it from filling the agent's memory, and counts its disk space.

const (
	// blockSize is the unit in which file systems allocate space.
	blockSize = 4 << 10
	// entrySize is counted for each entry, so that the number of empty files is limited, too.
	entrySize = 64
	// longestPath is four times what the kernel accepts. Each directory in it needs memory while the files are removed.
	longestPath = 16 << 10
)

// meter counts the disk space of unpacked files, approximately as du(1) does.
type meter struct {
	ctx         context.Context
	limit, used int64  // in bytes; a limit of 0 means none
	directory   string // of the previous entry, with a slash at its end
}

// count returns an error if so many more bytes exceed the limit, or the work was canceled.
func (m *meter) count(size int) error {
	if m.used += int64(size); m.limit > 0 && m.used > m.limit {
		return problem{fs.ErrInvalid, fmt.Sprintf("the files exceed the volume's size of %d MB; restore them with a larger --size", m.limit>>20)}
	}
	return context.Cause(m.ctx)
}

// countBlocks counts data that is about to be written.
func (m *meter) countBlocks(data []byte) error {
	return m.count((len(data) + blockSize - 1) / blockSize * blockSize)
}

// countEntry counts an entry without its content. The directories in its path are new unless the previous entry had them.
func (m *meter) countEntry(header *tar.Header) error {
	if len(header.Name) > longestPath {
		return fmt.Errorf("%w: the path has more than %d bytes", errArchive, longestPath)
	}
	directory, size := header.Name+"/", entrySize+len(header.Linkname)
	if header.Typeflag != tar.TypeDir {
		directory = path.Dir(header.Name) + "/"
	}
	common := 0
	for common < min(len(directory), len(m.directory)) && directory[common] == m.directory[common] {
		common++
	}
	created := 0
	if m.directory = directory; directory != "./" {
		created = strings.Count(directory[common:], "/")
	}
	if header.Typeflag == tar.TypeDir { // A repeated entry needs space in the headerStack.
		created, size = max(1, created), size+len(header.Name)
	}
	size += created * blockSize
	for key, value := range header.PAXRecords {
		if isPortableRecord(key) {
			size += len(key) + len(value)
		}
	}
	return m.count(size)
}

func isPortableRecord(key string) bool {
	name, is := strings.CutPrefix(key, xattrPrefix)
	return is && isPortable(name)
}

// headerStack contains the headers of directories, whose attributes are set after their files. It is a file without a name,
// in which each header is followed by its length.
type headerStack struct {
	file *os.File
	size int64
}

const lengthSize = 4

// newHeaderStack creates the file in a directory to which nothing else writes.
func newHeaderStack(root *os.Root) (*headerStack, error) {
	const name = ".troupe-directories"
	file, err := root.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	if err := root.Remove(name); err != nil {
		file.Close()
		return nil, err
	}
	return &headerStack{file: file}, nil
}

func (s *headerStack) push(header *tar.Header) error {
	maps.DeleteFunc(header.PAXRecords, func(key, _ string) bool { return !isPortableRecord(key) })
	var encoded bytes.Buffer
	if err := tar.NewWriter(&encoded).WriteHeader(&tar.Header{
		Format: tar.FormatPAX, Typeflag: tar.TypeDir, Name: header.Name, Mode: header.Mode & 0o7777, Uid: header.Uid, Gid: header.Gid,
		ModTime: header.ModTime, PAXRecords: header.PAXRecords,
	}); err != nil {
		return fmt.Errorf("%w: %w", errArchive, err)
	}
	n, err := s.file.Write(binary.BigEndian.AppendUint32(encoded.Bytes(), uint32(encoded.Len())))
	s.size += int64(n)
	return err
}

// pop removes the last header. The stack must not be empty.
func (s *headerStack) pop() (*tar.Header, error) {
	var length [lengthSize]byte
	_, errLength := s.file.ReadAt(length[:], s.size-lengthSize)
	size := int64(binary.BigEndian.Uint32(length[:]))
	s.size -= lengthSize + size
	header, err := tar.NewReader(io.NewSectionReader(s.file, s.size, size)).Next()
	return header, cmp.Or(errLength, err)
}
