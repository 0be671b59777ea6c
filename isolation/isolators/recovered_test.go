package isolators

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/cgroups"
	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/containertest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// An agent restarted with other isolators and another cgroup must still remove the old cgroups of its containers.
func TestOldCgroupsAreRemovedAfterRestart(t *testing.T) {
	hosttest.NeedRoot(t, "to make cgroups")
	const root = "troupe-test-former"
	options := Options{Cgroups: cgroups.Options{Hierarchy: "/sys/fs/cgroup", Root: root}}
	isolation, err := Make("cgroups/pids", options)
	if err != nil {
		t.Fatal(err)
	}
	a := containertest.New(t, isolation...)
	order := a.Shell("c1", "sleep 1000")
	if _, err := a.Start(order); err != nil {
		t.Fatal(err)
	}
	groups := func() (found []string) {
		for _, pattern := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/*"} {
			some, _ := filepath.Glob(filepath.Join(pattern, root, "c1"))
			found = append(found, some...)
		}
		return found
	}
	t.Cleanup(func() {
		for _, group := range append(groups(), "/sys/fs/cgroup/"+root, "/sys/fs/cgroup/pids/"+root) {
			os.Remove(group)
		}
	})
	if len(groups()) == 0 {
		t.Fatal("the container has no cgroup")
	}
	if err := a.Close(); err != nil {
		t.Fatal(err)
	}
	options.Cgroups.Root = "elsewhere"
	a.Former = func(name, place string) (container.Isolator, error) { return ForRecovered(name, place, options) }
	a.Open()
	if found, err := a.Recover(t.Context(), []*mesos.ContainerID{order.ContainerId}); err != nil || len(found) != 1 {
		t.Fatalf("recovered %v, %v", found, err)
	}
	ended := make(chan *local.ContainerTerminated, 1)
	a.Wait(order.ContainerId, func(end *local.ContainerTerminated) { ended <- end })
	a.Destroy(order.ContainerId)
	containertest.Await(t, ended)
	if remaining := groups(); len(remaining) > 0 {
		t.Errorf("not removed: %v", remaining)
	}
}

// Only the plugins can release the address of a container, so the agent must not start without them.
func TestRecoveredNetworksRequirePlugins(t *testing.T) {
	hosttest.NeedRoot(t, "to have networks")
	options := Options{RuntimeDir: t.TempDir()}
	if _, err := ForRecovered("network/cni", "", options); err != nil {
		t.Errorf("without containers in a network: %v", err)
	}
	folder := filepath.Join(options.RuntimeDir, "isolators/network/cni/c1")
	if err := os.MkdirAll(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(folder, "networks.json"), []byte(`[{"Network": "blue", "Plugins": [{"type": "bridge"}]}]`), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := ForRecovered("network/cni", "", options); err == nil || !strings.Contains(err.Error(), "--network_cni_plugins_dir") {
		t.Errorf("with a container in a network: %v", err)
	}
}
