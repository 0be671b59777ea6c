package rotate

import (
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/messages/outputfiles"
)

// When the file with the times is full, old marks are removed. A restarted agent continues it.
func TestTimesAreThinned(t *testing.T) {
	folder, err := syscall.Open(t.TempDir(), syscall.O_RDONLY|syscall.O_DIRECTORY|syscall.O_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(folder)
	var all times
	all.open(folder, "stdout")
	for i := range outputfiles.MarkLimit {
		if !all.write(i, &outputfiles.Mark{Time: int64(i)}) {
			t.Fatalf("mark %d wasn't written", i)
		}
	}
	all.close()
	all.open(folder, "stdout")
	defer all.close()
	if all.count != outputfiles.MarkLimit {
		t.Fatalf("%d marks after a restart, want %d", all.count, outputfiles.MarkLimit)
	}
	// A task can extend the file.
	var extended times
	if err := syscall.Ftruncate(all.fd, 1<<40); err != nil {
		t.Fatal(err)
	}
	if extended.open(folder, "stdout"); extended.count != outputfiles.MarkLimit {
		t.Errorf("%d marks in an extended file, want %d", extended.count, outputfiles.MarkLimit)
	}
	extended.close()

	// After two days with output in every second, the error of a time is small relative to its age.
	const now = 2 * 24 * 3600
	for all.next.Time = outputfiles.MarkLimit; all.next.Time < now; all.next.Time++ {
		if all.count == outputfiles.MarkLimit {
			all.thin()
		}
		all.write(all.count, &all.next)
		all.count++
	}
	var mark, previous outputfiles.Mark
	for i := range all.count {
		all.read(i, &mark)
		if gap := mark.Time - previous.Time; gap > 1+(now-mark.Time)/4096 {
			t.Fatalf("a gap of %d seconds at the age of %d seconds", gap, now-mark.Time)
		}
		previous = mark
	}
	if mark.Time != now-1 {
		t.Errorf("the last mark is %v", mark)
	}
}
