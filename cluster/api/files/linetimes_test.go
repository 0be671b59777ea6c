package files

import (
	"slices"
	"testing"

	"github.com/troupe-project/troupe/messages/outputfiles"
)

func TestLineTimes(t *testing.T) {
	const text = "one\ntwo\nthree\nfour\n"
	mark := func(time int64, inode uint64, offset int64) outputfiles.Mark {
		return outputfiles.Mark{Time: time, Inode: inode, Offset: offset}
	}
	type marks = []outputfiles.Mark
	for name, test := range map[string]struct {
		marks  marks
		offset int64
		want   []lineTime
	}{
		"no marks":                  {nil, 0, nil},
		"whole file":                {marks{mark(10, 7, 0), mark(12, 7, 8)}, 0, []lineTime{{0, 10}, {2, 12}}},
		"end of the file":           {marks{mark(10, 7, 0), mark(11, 7, 4), mark(12, 7, 14)}, 8, []lineTime{{0, 11}, {1, 12}}},
		"line in two writes":        {marks{mark(10, 7, 0), mark(11, 7, 4), mark(12, 7, 6)}, 0, []lineTime{{0, 10}, {1, 12}}},
		"written after the read":    {marks{mark(10, 7, 0), mark(11, 7, 19)}, 0, []lineTime{{0, 10}}},
		"rotated within a second":   {marks{mark(10, 6, 90), mark(11, 7, 4)}, 0, []lineTime{{0, 10}, {1, 11}}},
		"rotated in the last one":   {marks{mark(10, 6, 90)}, 0, []lineTime{{0, 10}}},
		"inode used again":          {marks{mark(1, 7, 8), mark(2, 6, 0), mark(3, 7, 0), mark(4, 8, 0)}, 0, []lineTime{{0, 3}}},
		"marks changed by the task": {marks{mark(10, 7, 8), mark(11, 7, 0), mark(12, 7, 1<<62)}, 0, []lineTime{{2, 11}}},
	} {
		if got := lineTimes(test.marks, 7, test.offset, []byte(text[test.offset:])); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}
