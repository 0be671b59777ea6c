package files

import (
	"bytes"
	"fmt"
	"os"
	"testing"

	"github.com/troupe-project/troupe/messages/outputfiles"
)

// A task can extend the file with the times of its output. The agent reads only the part that its logger can write.
func TestMarksAreLimited(t *testing.T) {
	marks, err := readMarks(bytes.NewReader(make([]byte, (outputfiles.MarkLimit+1)*outputfiles.MarkSize)))
	if err != nil || len(marks) != outputfiles.MarkLimit {
		t.Errorf("%d marks, %v; want %d", len(marks), err, outputfiles.MarkLimit)
	}
}

// A task can create any number of files with the names of rotated ones. The agent doesn't open them all at once.
func TestRotatedFilesAreLimited(t *testing.T) {
	directory := t.TempDir()
	for n := range outputfiles.MaxFiles + 10 {
		name := directory + "/stdout"
		if n > 0 {
			name = fmt.Sprint(name, ".", n)
		}
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	found, err := NewTree(Fixed{"/task": directory}).generations("/task/stdout", func(generation) bool { return false })
	defer closeAll(found)
	if err != nil || len(found) != outputfiles.MaxFiles+1 {
		t.Errorf("%d files are open, %v; want %d", len(found), err, outputfiles.MaxFiles+1)
	}
}
