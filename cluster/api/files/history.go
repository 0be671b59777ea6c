package files

import (
	"io"
	"slices"

	"github.com/troupe-project/troupe/cluster/api/tasklogs"
	"github.com/troupe-project/troupe/messages/outputfiles"
)

// History opens all files of an output, as they are now. The caller must close the result.
func (t *Tree) History(virtual string) (*tasklogs.Output, error) {
	found, err := t.generations(virtual, func(generation) bool { return false })
	if err != nil {
		closeAll(found)
		return nil, err
	}
	output := &tasklogs.Output{Close: func() { closeAll(found) }}
	starts, inodes := make([]int64, len(found)), make([]uint64, len(found))
	size := int64(0)
	for i, g := range slices.Backward(found) {
		starts[i], inodes[i] = size, g.inode()
		size += g.size
		output.Files = append(output.Files, io.NewSectionReader(g, 0, g.size))
	}
	marks, err := t.marksOf(virtual) // Without them, the output has no times.
	output.Times, output.HasLogger = timesIn(marks, inodes, starts, size), err == nil
	return output, nil
}

// timesIn converts marks to offsets in the concatenated files of an output. The files have these inodes and offsets,
// newest first.
func timesIn(marks []outputfiles.Mark, inodes []uint64, starts []int64, end int64) (times []tasklogs.Mark) {
	at := 0
	for _, mark := range slices.Backward(marks) {
		// The inode of a removed file can be used again, so the files must appear in their order.
		index := slices.Index(inodes[at:], mark.Inode)
		if len(times) == 0 && index < 0 && mark.Offset == 0 {
			continue // The file was created after the others were opened.
		}
		if index < 0 || len(times) > 0 && starts[at+index]+mark.Offset > end {
			times = append(times, tasklogs.Mark{Time: mark.Time}) // Its file was removed, and the next one continues it.
			break
		}
		at += index
		end = min(end, starts[at]+mark.Offset)
		times = append(times, tasklogs.Mark{Time: mark.Time, Offset: end})
	}
	slices.Reverse(times)
	return times
}
