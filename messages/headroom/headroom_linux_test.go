package headroom

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

func TestReserveOutlastsOtherWriter(t *testing.T) {
	disk := hosttest.SmallDisk(t, 8<<10)
	reserve := &Reserve{Dir: filepath.Join(disk, "reserve")}
	reserve.Fill(0)
	// The other writer is faster in so many attempts.
	spend := func(name string, lost int) error {
		return reserve.Spend(func() error {
			if lost--; lost >= 0 {
				hosttest.FillDisk(t, disk)
			}
			return os.WriteFile(filepath.Join(disk, name), []byte(name), 0o600)
		})
	}
	if err := spend("first", 10); err != nil {
		t.Errorf("with remaining pieces: %v", err)
	}
	if err := spend("second", pieces); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("after the last piece: %v", err)
	}
	if err := syscall.Mount("tmpfs", disk, "tmpfs", syscall.MS_REMOUNT, "size=9m"); err != nil {
		t.Fatal(err)
	}
	reserve.Fill(0)
	if err := spend("third", pieces); err != nil {
		t.Errorf("after the next Fill: %v", err)
	}
}
