package slurm

import (
	"fmt"
	"slices"
	"strings"

	pb "github.com/troupe-project/troupe/messages/batch"
)

// maxMerged limits the indexes that mergeIndexes lists in memory.
const maxMerged = 10_000_000

// mergeIndexes rewrites an array whose ranges overlap, which Slurm accepts and the queue refuses. It returns any other text unchanged.
func mergeIndexes(text string) string {
	if _, err := pb.ParseArray(text); err == nil {
		return text
	}
	list, _, _ := strings.Cut(text, "%")
	var indexes []uint32
	for part := range strings.SplitSeq(list, ",") {
		array, err := pb.ParseArray(part)
		if err != nil || part == "" || len(indexes)+int(array.Len()) > maxMerged {
			return text
		}
		for position := range array.Len() {
			indexes = append(indexes, array.At(position))
		}
	}
	slices.Sort(indexes)
	var ranges []string
	for indexes = slices.Compact(indexes); len(indexes) > 0; {
		n := 1
		for n < len(indexes) && indexes[n] == indexes[n-1]+1 {
			n++
		}
		part := fmt.Sprint(indexes[0])
		if n > 1 {
			part += fmt.Sprint("-", indexes[n-1])
		}
		ranges, indexes = append(ranges, part), indexes[n:]
	}
	merged := strings.Join(ranges, ",") + text[len(list):]
	if _, err := pb.ParseArray(merged); err != nil {
		return text
	}
	return merged
}
