package isolators

import (
	"fmt"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/containerizers"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// A container can't change the host's device files: each one that it reaches is a copy, or on a read-only mount.
func TestDeviceFilesOfHostAreProtected(t *testing.T) {
	t.Parallel()
	builtIn := newBuiltInEngine(t)
	image := builtIn.registry.Push("devices:1", testImage(t, v1.Config{}))
	var null unix.Stat_t
	if err := unix.Stat("/dev/null", &null); err != nil {
		t.Fatal(err)
	}
	// The script sets the mode that a file already has, so a failure doesn't damage the host.
	script := fmt.Sprintf(`for file in /dev/* /proc/keys /proc/timer_list /proc/$$/fd/*; do
			[ -c $file ] && [ $(stat -L -c %%d $file) = %d ] && chmod $(stat -L -c %%a $file) $file 2>&- && echo "changed $file"
		done
		cat && head -c 1 /dev/urandom > /dev/zero && echo usable`, null.Dev)

	byThread := builtIn.Shell("thread", script)
	byThread.Container.Mesos = &mesos.ContainerInfo_MesosInfo{Image: &mesos.Image{Type: mesos.Image_DOCKER.Enum(), Docker: &mesos.Image_Docker{Name: &image}}}
	for _, order := range []*local.LaunchContainer{
		byThread,
		shellOrder(builtIn.Work, "process", image, "touch /dev/null /dev/stdin\n"+script),
		shellOrder(builtIn.Work, "nodev", image, script, "tmpfs=/dev"),
	} {
		if got := builtIn.Run(order); got != "usable\n" {
			t.Errorf("%s wrote %q", order.GetContainerId().GetValue(), got)
		}
	}

	joined := shellOrder(builtIn.Work, "joined", image, "sleep 1000")
	if _, err := builtIn.Start(joined); err != nil {
		t.Fatal(err)
	}
	runner := containerizers.New(builtIn.Containerizer, nil, nil, false)
	for _, change := range []string{"true", "rm /dev/null", "mkfifo /dev/null", "ln -sf /proc/self/fd/0 /dev/null"} {
		for _, command := range []string{change, `test "$(` + script + `)" = usable`} {
			if result := runCheck(runner, joined, &mesos.CommandInfo{Value: &command}, 0); result.GetExitStatus() != 0 || result.GetError() != "" {
				t.Errorf("a check with %q: %v", change, result)
			}
		}
	}
}
