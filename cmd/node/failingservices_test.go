package node

import (
	"fmt"
	"os"
	"testing"
	"time"
)

func TestSystemdIsQueriedOnlyAfterChanges(t *testing.T) {
	folder, watch := t.TempDir(), &serviceWatch{}
	for _, step := range []struct {
		name               string
		restarts           int64
		err                error
		subfolder          string
		queries, isFailing bool
	}{
		{name: "systemd doesn't respond", err: os.ErrDeadlineExceeded, queries: true},
		{name: "it responds", queries: true},
		{name: "the host is idle"},
		{name: "a service keeps failing", restarts: 4, queries: true, isFailing: true},
		{name: "it has recovered", restarts: 4},
		{name: "the folder is missing", restarts: 4, subfolder: "/missing", queries: true},
	} {
		if err := os.Chtimes(folder, time.Time{}, time.Unix(step.restarts, 0)); err != nil {
			t.Fatal(err)
		}
		queried := false
		watch.check(folder+step.subfolder, func() ([]byte, error) {
			if queried = true; step.err != nil {
				return nil, step.err
			}
			return fmt.Appendf(nil, "NRestarts=%d\nId=troupe-marathon.service\n", step.restarts), nil
		})
		if queried != step.queries || (len(watch.found) > 0) != step.isFailing {
			t.Errorf("%s: queried: %t, problems: %v", step.name, queried, watch.found)
		}
	}
}
