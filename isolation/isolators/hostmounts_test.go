package isolators

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/moby/sys/mountinfo"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// Isolators announce all mounts that they create on the host, so that shims can remove them without an agent.
func TestHostMountsAreKnown(t *testing.T) {
	hosttest.NeedRoot(t, "to isolate containers")
	dir := processtest.TempDir(t)
	made, err := Make("namespaces/ipc,network/cni", Options{WorkDir: dir, RuntimeDir: dir, Log: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	spec := &shim.Spec{}
	order := &local.LaunchContainer{ContainerId: &mesos.ContainerID{Value: new("c")}, Container: &mesos.ContainerInfo{
		NetworkInfos: []*mesos.NetworkInfo{{Name: new(container.BridgeNetwork)}}}}
	for _, isolator := range made {
		if shaper, ok := isolator.(container.Shaper); ok {
			t.Cleanup(func() { isolator.Cleanup(context.Background(), order.GetContainerId()) })
			launch := &container.Launch{Order: order, Spec: spec}
			if err := errors.Join(isolator.Prepare(t.Context(), order), shaper.Shape(t.Context(), launch)); err != nil {
				t.Fatal(err)
			}
		}
	}
	mounts, err := mountinfo.GetMounts(mountinfo.PrefixFilter(dir))
	if err != nil {
		t.Fatal(err)
	}
	var mounted, known []string
	for _, mount := range mounts {
		mounted = append(mounted, mount.Mountpoint)
	}
	for _, mount := range spec.HostMounts {
		known = append(known, mount.Path)
	}
	slices.Sort(mounted)
	slices.Sort(known)
	if len(known) != 4 || !slices.Equal(mounted, known) {
		t.Errorf("mounted %v, known %v", mounted, known)
	}
}
