package slurm

import "testing"

func TestMergeIndexes(t *testing.T) {
	for text, want := range map[string]string{
		"3,1,3": "1,3", "1-5,3-8%2": "1-8%2", "1-5:2,2-6:2": "1-6", "0-4:2,4": "0,2,4",
		"": "", "9,1-5:2": "9,1-5:2", "1,,1": "1,,1", "1,1,x": "1,1,x", "1,1%0": "1,1%0",
	} {
		if got := mergeIndexes(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
