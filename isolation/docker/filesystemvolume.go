package docker

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	"github.com/moby/moby/api/types/mount"

	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// subpathSince is the first version of the engine's API that mounts parts of volumes.
const subpathSince = "1.45"

// fileSystemMount returns a volume of the engine's driver `local`. It has a name, because the engine removes the others
// with their container.
func fileSystemMount(f namedvolume.FileSystem, target string, readOnly bool) mount.Mount {
	options := map[string]string{"type": f.Type, "device": f.Device, "o": f.AllOptions()}
	return mount.Mount{Type: mount.TypeVolume, Source: volumeName(f), Target: target, ReadOnly: readOnly, VolumeOptions: &mount.VolumeOptions{
		NoCopy: f.NoCopy || f.Subpath != "", Subpath: f.Subpath, DriverConfig: &mount.Driver{Name: "local", Options: options},
	}}
}

// volumeName depends on the options, because the engine ignores those of an existing volume.
func volumeName(f namedvolume.FileSystem) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", []string{f.Name, f.Type, f.Device, f.AllOptions()}))
	return fmt.Sprintf("troupe-%x", sum[:16])
}

func hasSubpath(volume *mesos.Volume) bool {
	f, _ := namedvolume.FileSystemOf(volume)
	return f.Subpath != ""
}

// hidePasswords removes the passwords of file systems from an error of the engine, and the names made from them.
func hidePasswords(err error, volumes []*mesos.Volume) error {
	for _, volume := range volumes {
		if f, _ := namedvolume.FileSystemOf(volume); f.Password != nil {
			err = errors.New(strings.NewReplacer(f.PasswordOption(), "password=***", volumeName(f), "troupe-***").Replace(err.Error()))
		}
	}
	return err
}
