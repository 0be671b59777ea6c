package files

import (
	"slices"
	"testing"

	"github.com/troupe-project/troupe/cluster/api/tasklogs"
	"github.com/troupe-project/troupe/messages/outputfiles"
)

// The current file has the inode of a removed one, and the oldest file continues the second of that one's last mark.
func TestTimesOfRotatedFiles(t *testing.T) {
	marks := []outputfiles.Mark{{Time: 1, Inode: 7}, {Time: 2, Inode: 7, Offset: 90}, {Time: 3, Inode: 8, Offset: 20}, {Time: 4, Inode: 7, Offset: 5}}
	want := []tasklogs.Mark{{Time: 2}, {Time: 3, Offset: 20}, {Time: 4, Offset: 105}}
	if got := timesIn(marks, []uint64{7, 8}, []int64{100, 0}, 150); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
