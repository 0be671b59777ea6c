package memory

import "testing"

func TestMemoryIsReleasedOnceAfterWork(t *testing.T) {
	const kb, mb = 1 << 10, 1 << 20
	var a activity
	var allocated uint64
	for _, step := range []struct {
		name       string
		more, live uint64
		want       bool
	}{
		{"the start", 10 * mb, 5 * mb, false},
		{"idle after it", 50 * kb, 5 * mb, true},
		{"still idle", 50 * kb, 5 * mb, false},
		{"a little work", 2 * mb, 5 * mb, false},
		{"idle with little garbage", 50 * kb, 5 * mb, false},
		{"much work", 500 * mb, 200 * mb, false},
		{"idle with a large heap", 50 * kb, 200 * mb, false},
		{"idle after the heap has shrunk", 50 * kb, 20 * mb, true},
		{"work in a larger cluster", 20 * mb, 20 * mb, false},
		{"its periodic work", 2 * mb, 20 * mb, true},
		{"hosts join", 12 * mb, 20 * mb, true},
	} {
		allocated += step.more
		if got := a.shouldRelease(allocated, step.live); got != step.want {
			t.Errorf("%s: got %t", step.name, got)
		}
	}
}
