package files

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/troupe-project/troupe/messages/outputfiles"
)

// A lineTime is the time, in seconds since 1970, at which a line and those up to the next lineTime were completed.
type lineTime struct {
	line int // index in a part of the output
	time int64
}

// timesOf returns the times of the lines in a part of an output that ends at a cursor. It returns nil if the container
// logger hasn't recorded them.
func (t *Tree) timesOf(virtual string, part []byte, end cursor) []lineTime {
	marks, err := t.marksOf(virtual)
	if err != nil {
		return nil
	}
	found, err := t.generations(virtual, func(g generation) bool { return g.identity == end.file })
	defer closeAll(found)
	if err != nil || found[len(found)-1].identity != end.file {
		return nil
	}
	return lineTimes(marks, found[len(found)-1].inode(), end.offset-int64(len(part)), part)
}

// lineTimes applies marks to a part of the file with an inode, which begins at an offset.
func lineTimes(marks []outputfiles.Mark, inode uint64, offset int64, part []byte) (times []lineTime) {
	// The inode of a removed file can be used again, so only its last run of marks counts.
	end := len(marks)
	for end > 0 && marks[end-1].Inode != inode {
		end--
	}
	if end == 0 && len(marks) > 0 { // The file was created in the second of the last mark.
		return []lineTime{{0, marks[len(marks)-1].Time}}
	}
	begin := end
	for begin > 0 && marks[begin-1].Inode == inode {
		begin--
	}
	if begin > 0 { // After a rotation, the previous mark applies until the next second.
		times = []lineTime{{0, marks[begin-1].Time}}
	}
	line, counted := 0, int64(0)
	for _, mark := range marks[begin:end] {
		at := max(mark.Offset-offset, counted)
		if at >= int64(len(part)) {
			break
		}
		line, counted = line+bytes.Count(part[counted:at], []byte{'\n'}), at
		if n := len(times); n > 0 && times[n-1].line == line {
			times = slices.Delete(times, n-1, n)
		}
		times = append(times, lineTime{line, mark.Time})
	}
	return times
}

// appendTimes appends the field "times" as a list of [line, time].
func appendTimes(dst []byte, times []lineTime) []byte {
	dst = append(dst, `,"times":[`...)
	for i, one := range times {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = strconv.AppendInt(append(dst, '['), int64(one.line), 10)
		dst = append(strconv.AppendInt(append(dst, ','), one.time, 10), ']')
	}
	return append(dst, ']')
}
