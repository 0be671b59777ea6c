package node

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/messages/local"
)

func TestDailyBackupsAreCounted(t *testing.T) {
	var failure error
	backups := &dailyBackups{directory: t.TempDir(), keep: 2, read: func(context.Context) (statestore.Backup, error) {
		return statestore.Backup{Header: &local.BackupHeader{}}, failure
	}}
	if err := os.WriteFile(filepath.Join(backups.directory, "0-own.backup"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		day     int
		failure error
		want    string
	}{
		{1, nil, "2026-01-01.backup"},
		{2, nil, "2026-01-01.backup 2026-01-02.backup"},
		{19, fs.ErrPermission, "2026-01-01.backup 2026-01-02.backup"},
		{20, nil, "2026-01-02.backup 2026-01-20.backup"},
	} {
		failure = step.failure
		err := backups.update(t.Context(), time.Date(2026, 1, step.day, 12, 0, 0, 0, time.UTC))
		names, _ := fs.Glob(os.DirFS(backups.directory), "*")
		if !errors.Is(err, failure) || strings.Join(names, " ") != "0-own.backup "+step.want {
			t.Errorf("day %d: got %v and the files %q", step.day, err, names)
		}
	}
}
