package files

import (
	"encoding/binary"
	"io"
	"path"
	"slices"
	"syscall"

	"github.com/troupe-project/troupe/messages/outputfiles"
)

// since returns the cursor before the output that was written at a time, in seconds since 1970, or later. It requires
// that the container logger has recorded the times; otherwise the error is ErrNotFound.
func (t *Tree) since(virtual string, from int64) (cursor, error) {
	marks, err := t.marksOf(virtual)
	if err != nil {
		return cursor{}, err
	}
	found, err := t.generations(virtual, func(generation) bool { return false })
	defer closeAll(found)
	if err != nil {
		return cursor{}, err
	}
	begin := cursor{found[0].identity, found[0].size}
	at := 0 // index of the file that contains the marks
	for _, mark := range slices.Backward(marks) {
		if mark.Time < from {
			return begin, nil
		}
		// The inode of a removed file can be used again, so the files must appear in their order.
		for at < len(found) && found[at].inode() != mark.Inode {
			at++
		}
		if at == len(found) { // Its file was removed.
			return cursor{found[at-1].identity, 0}, nil
		}
		begin = cursor{found[at].identity, mark.Offset}
	}
	return begin, nil
}

// marksOf returns the times that the container logger has recorded for an output.
func (t *Tree) marksOf(virtual string) ([]outputfiles.Mark, error) {
	file, _, err := t.openFile(path.Join(path.Dir(virtual), outputfiles.TimesName(path.Base(virtual))))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return readMarks(file)
}

// readMarks reads the times of an output. While its logger removes old marks, some are duplicated. The file belongs to the
// task, which can have extended it.
func readMarks(file io.Reader) ([]outputfiles.Mark, error) {
	content, err := io.ReadAll(io.LimitReader(file, outputfiles.MarkLimit*int64(outputfiles.MarkSize)))
	if err != nil {
		return nil, err
	}
	marks := make([]outputfiles.Mark, len(content)/outputfiles.MarkSize)
	for i := range marks { // binary.Decode would take several milliseconds for a full file.
		field := func(n int) uint64 { return binary.NativeEndian.Uint64(content[i*outputfiles.MarkSize+8*n:]) }
		marks[i] = outputfiles.Mark{Time: int64(field(0)), Inode: field(1), Offset: int64(field(2))}
	}
	last := int64(0)
	return slices.DeleteFunc(marks, func(mark outputfiles.Mark) bool {
		old := mark.Time < last || mark.Offset < 0
		last = max(last, mark.Time)
		return old
	}), nil
}

func (g generation) inode() uint64 {
	info, err := g.Stat()
	if err != nil {
		return 0
	}
	return info.Sys().(*syscall.Stat_t).Ino
}

// later returns the later one of two cursors.
func (t *Tree) later(virtual string, a, b cursor) (cursor, error) {
	if a.file == b.file {
		return cursor{a.file, max(a.offset, b.offset)}, nil
	}
	found, err := t.generations(virtual, func(generation) bool { return false })
	defer closeAll(found)
	for _, g := range found { // newest first
		for _, c := range []cursor{a, b} {
			if c.file == g.identity {
				return c, err
			}
		}
	}
	return a, err
}
