package cli

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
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

func TestActivityWithoutLeader(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	defer func(former *os.File) { os.Stderr = former }(os.Stderr)
	os.Stderr = file
	synctest.Test(t, func(t *testing.T) {
		slow := List[string]{Fetch: func(context.Context, Endpoint, []string) ([]string, error) {
			<-time.After(2 * time.Second)
			return nil, nil
		}}
		_, _ = slow.chosen(t.Context(), Endpoint{}, nil)
	})
	if got, err := os.ReadFile(file.Name()); string(got) != "waiting for the masters\n" {
		t.Errorf("got %q, %v", got, err)
	}
}
