package volume

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/internal/diskusage"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
)

// Fill is like Restore for files that another program writes. write gets an empty directory, and creates the volume's root in
// it under the name folder. size is that of the files in bytes.
func (m *Mounts) Fill(ctx context.Context, id, folder string, size int64, hostnames []byte, write func(directory string) error) error {
	return m.alone(ctx, id, func(directory string, r *resources.Resource, filled bool) error {
		switch limit := namedvolume.SizeOf(r); {
		case !namedvolume.Reserved(r) || !filepath.IsLocal(folder):
			return conflict("only a named volume can be restored")
		case filled:
			return conflict("the volume already has files, which a restore never overwrites")
		case m.EnforceSizes && limit > 0 && size > limit<<20:
			return conflict(fmt.Sprintf("the files need %d MB, but the volume has %d MB; restore them with a larger --size", size>>20+1, limit))
		}
		staging := filepath.Join(directory, partial)
		if err := cmp.Or(os.RemoveAll(staging), os.Mkdir(staging, 0o700)); err != nil {
			return err
		}
		defer os.RemoveAll(staging)
		parent, err := os.Open(directory)
		if err != nil {
			return err
		}
		defer parent.Close()
		if err := checkRoom(directory, size, 0, "free some space, or choose another --host"); err != nil {
			if id := m.predecessor(r); id != "" && m.CheckReplacement(ctx, id, size) == nil {
				err = fmt.Errorf("%w, or delete the present files first with --discard_current", err)
			}
			return err
		}
		if err := write(staging); err != nil {
			return err
		}
		if err := cmp.Or(restoreHostnames(directory, hostnames), unix.Syncfs(int(parent.Fd()))); err != nil {
			return err
		}
		return cmp.Or(os.Rename(filepath.Join(staging, folder), filepath.Join(directory, Data)), parent.Sync())
	})
}

// predecessor returns the persistence ID of the last earlier generation of a volume on this host; empty if there is none.
func (m *Mounts) predecessor(r *resources.Resource) (id string) {
	own, _ := namedvolume.LabelOf(r)
	all, _ := m.Volumes() // Only advice depends on the result.
	var last int32
	for _, other := range all {
		if label, _ := namedvolume.LabelOf(other); label.Name == own.Name && label.Generation < own.Generation && label.Generation > last {
			id, last = other.PersistenceID(), label.Generation
		}
	}
	return id
}

// CheckReplacement returns an error unless Fill would have room for files of a size after the deletion of a volume.
func (m *Mounts) CheckReplacement(ctx context.Context, id string, size int64) error {
	directory, _, err := m.Find(ctx, id)
	if err != nil {
		return err
	}
	freed, err := diskusage.Of(ctx, []string{directory})
	if err != nil {
		return err
	}
	return checkRoom(filepath.Dir(directory), size, int64(freed), "this includes the space of the present files. Free more, or choose another --host")
}

// checkRoom requires a tenth more than the size, because a running app must not find its disk full.
func checkRoom(directory string, size, freed int64, advice string) error {
	var disk unix.Statfs_t
	if err := unix.Statfs(directory, &disk); err != nil {
		return err
	}
	if free, needed := int64(disk.Bavail)*int64(disk.Bsize)+freed, size+size/10; free < needed {
		return conflict(fmt.Sprintf("the files need %d MB, but the disk has %d MB free; %s", needed>>20+1, free>>20, advice))
	}
	return nil
}
