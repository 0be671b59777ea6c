package isolators

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/container/containertest"
	"github.com/troupe-project/troupe/isolation/containerizers"
	"github.com/troupe-project/troupe/isolation/inside"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// A file that is copied to a volume in the sandbox arrives in the volume, and not in the folder that the volume covers.
func TestCopyToVolumeInSandbox(t *testing.T) {
	t.Parallel()
	builtIn := newBuiltInEngine(t)
	image := builtIn.registry.Push("copy:1", testImage(t, v1.Config{}))
	for _, order := range []*local.LaunchContainer{shellOrder(builtIn.Work, "image", image, "sleep 1000"), builtIn.Shell("plain", "sleep 1000")} {
		id, volume := order.GetContainerId(), t.TempDir()
		order.Container.Volumes = []*mesos.Volume{
			containertest.HostPath(volume, "data", mesos.Volume_RW), containertest.HostPath(volume, "protected", mesos.Volume_RO),
		}
		if _, err := builtIn.Start(order); err != nil {
			t.Fatal(err)
		}
		pid, err := containerizers.New(builtIn.Containerizer, nil, nil, false).FirstProcess(t.Context(), id)
		if err != nil {
			t.Fatal(err)
		}
		running := inside.Container{PID: int(pid), Sandbox: order.GetSandbox()}
		err = running.Write("data", "file", 0o600, strings.NewReader("copied"))
		if content, _ := os.ReadFile(volume + "/file"); err != nil || string(content) != "copied" {
			t.Errorf("%v: the volume has %q, %v", id, content, err)
		}
		if err := running.Write("protected", "file", 0o600, strings.NewReader("")); !errors.Is(err, syscall.EROFS) {
			t.Errorf("%v: copy to a read-only volume: %v", id, err)
		}
	}
}
