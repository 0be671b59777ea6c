package statestore

import (
	"fmt"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
)

func TestFileGrowsOnFullDisk(t *testing.T) {
	disk := hosttest.SmallDisk(t, 16<<10)
	for n := range 5 {
		file, err := OpenFile(disk)
		if err != nil {
			t.Fatal(err)
		}
		if err := file.Store([]*local.Entry{{Key: fmt.Sprint(n), Value: make([]byte, 5000)}}, nil); err != nil {
			t.Errorf("write %d: %v", n, err)
		}
		file.Close()
		hosttest.FillDisk(t, disk)
	}
}
