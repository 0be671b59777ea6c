package cli

import (
	"testing"
	"time"
)

func TestActivityWithoutTerminal(t *testing.T) {
	var log activityLog
	for _, step := range []struct {
		second  int64
		line    string
		printed bool
	}{
		{1, "waiting for offers", true}, {60, "waiting for offers", false}, {61, "delayed for 20s", true},
		{62, "delayed for 19s", false}, {71, "delayed for 9s", true}, {72, "waiting for offers", true},
	} {
		if got := log.isDue(step.line, time.Unix(step.second, 0)); got != step.printed {
			t.Errorf("%q after %d s is printed: %t", step.line, step.second, got)
		}
	}
}
