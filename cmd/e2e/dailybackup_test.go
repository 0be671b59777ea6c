package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// A single master and each member of a quorum write a file that `troupe restore` accepts.
func TestDailyBackupsOfMasters(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	var workDirs []string
	for range 4 {
		workDirs = append(workDirs, processtest.TempDir(t))
	}
	start(t, "master", "--work_dir="+workDirs[0], "--daily_backups=7")
	electThemselvesIn(t, workDirs[1:], "--daily_backups=7")
	for _, workDir := range workDirs {
		eventually(t, "the backup can be restored", func() error {
			files, _ := filepath.Glob(workDir + "/backups/*.backup")
			if len(files) == 0 {
				return fmt.Errorf("%s has no backup", workDir)
			}
			if got := troupe(t, nil, "restore", files[0], "--work_dir="+t.TempDir()); got.status != 0 || strings.Contains(got.stdout, " 0 entries") {
				return fmt.Errorf("restore: %v", got)
			}
			return nil
		})
	}
}
