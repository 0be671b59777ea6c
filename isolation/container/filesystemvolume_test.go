package container

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// A launch ends although the server of a file system never responds. Here it is one of FUSE that reads no requests.
func TestSilentFileServer(t *testing.T) {
	hosttest.NeedRoot(t, "to mount")
	server, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		hosttest.Need(t, "/dev/fuse")
	}
	spec := shim.Spec{Directory: t.TempDir()}
	defer unix.Close(server)
	defer func(usual time.Duration) { mountTimeout = usual }(mountTimeout)
	mountTimeout = 200 * time.Millisecond
	silent := namedvolume.FileSystem{Type: "fuse", Device: spec.Directory, Options: fmt.Sprintf("fd=%d,rootmode=40000,user_id=0,group_id=0", server)}
	for range 2 { // The second attempt waits for the first one.
		if _, err := mountInTime(t.Context(), silent, spec, "/data"); err == nil || !strings.Contains(err.Error(), "no response within 200ms") {
			t.Errorf("the mount returned %v", err)
		}
	}
	mountTimeout = time.Hour
	destroyed, destroy := context.WithCancel(t.Context())
	destroy()
	if _, err := mountInTime(destroyed, silent, spec, "/data"); !errors.Is(err, context.Canceled) {
		t.Errorf("the mount for a destroyed container returned %v", err)
	}
	if err := os.Remove(spec.Directory); err != nil {
		t.Errorf("remove the container's directory: %v", err)
	}
}

func TestInvalidFileSystems(t *testing.T) {
	hosttest.NeedRoot(t, "to mount")
	for want, fileSystem := range map[string]namedvolume.FileSystem{
		"mount nothing":              {Type: "tmpfs", Device: "none"},
		"check the device":           {Type: "tmpfs", Device: "tmpfs", Options: "color=red"},
		"no such file":               {Type: "ext4", Device: "/dev/missing"},
		"open the subpath 'missing'": {Type: "tmpfs", Device: "tmpfs", Subpath: "missing"},
		"open the subpath '..'":      {Type: "tmpfs", Device: "tmpfs", Subpath: ".."},
	} {
		if _, err := mountInTime(t.Context(), fileSystem, shim.Spec{Directory: t.TempDir()}, "/data"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: error %v, want %q", fileSystem, err, want)
		}
	}
}

func TestResolveServer(t *testing.T) {
	for given, want := range map[[3]string]string{
		{"nfs", ":/export", "rw,addr=localhost,soft"}:   ":/export rw,addr=127.0.0.1,soft",
		{"nfs4", ":/export", "addr=::1"}:                ":/export addr=::1",
		{"cifs", "//localhost/my share", "user=a"}:      "//127.0.0.1/my share user=a",
		{"cifs", "//localhost/share", "addr=localhost"}: "//localhost/share addr=127.0.0.1",
		{"ext4", "//dev/sdb", ""}:                       "//dev/sdb ",
	} {
		got, err := resolveServer(t.Context(), namedvolume.FileSystem{Type: given[0], Device: given[1], Options: given[2]})
		if err != nil || got.Device+" "+got.Options != want {
			t.Errorf("%q: %+v, %v; want %q", given, got, err, want)
		}
	}
}
