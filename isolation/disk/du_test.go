package disk_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/containertest"
	"github.com/troupe-project/troupe/isolation/disk"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

const patience = hosttest.Patience

func isolator(t *testing.T, work string, enforce bool) container.Isolator {
	t.Helper()
	du, err := disk.NewDU(disk.Options{WorkDir: work, Enforce: enforce, Interval: 10 * time.Millisecond, Log: zerolog.New(zerolog.NewTestWriter(t))})
	if err != nil {
		t.Fatal(err)
	}
	return du
}

func start(t *testing.T, enforce bool) *containertest.Agent {
	t.Helper()
	a := containertest.New(t)
	a.Close()
	a.Open(isolator(t, a.Work, enforce))
	return a
}

func shell(t *testing.T, a *containertest.Agent, id, script, held string) *local.LaunchContainer {
	t.Helper()
	list, err := resources.ParseList(held, "*")
	if err != nil {
		t.Fatal(err)
	}
	order := a.Shell(id, script)
	order.Resources = list
	return order
}

func launch(t *testing.T, a *containertest.Agent, order *local.LaunchContainer) <-chan *local.ContainerTerminated {
	t.Helper()
	ended, err := a.Start(order)
	if err != nil {
		t.Fatal(err)
	}
	return ended
}

// A task that exceeds its disk limit is destroyed, no matter where it writes. Other tasks continue.
func TestDiskLimit(t *testing.T) {
	const much = "head -c 3000000 /dev/zero "
	a := start(t, true)
	other := launch(t, a, shell(t, a, "other", "exec sleep 1000", "disk:1"))
	for name, script := range map[string]string{
		"file":         much + "> data",
		"output":       much,
		"odd-name":     much + `> "$(printf '%s\n*\377' '-rf ')"`,
		"deep-folders": "long=$(printf %0250d 0); for i in 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20; do mkdir $long; cd -P $long; done; " + much + "> data",
	} {
		t.Run(name, func(t *testing.T) {
			end := containertest.Await(t, launch(t, a, shell(t, a, name, script+"; exec sleep 1000", "disk:1")))
			if len(end.Reasons) != 1 || end.Reasons[0] != mesos.TaskStatus_REASON_CONTAINER_LIMITATION_DISK ||
				!strings.HasPrefix(end.Message, "Disk usage (") || !strings.HasSuffix(end.Message, "MB) exceeds quota (1MB)") {
				t.Errorf("container over its disk limit: %v", end)
			}
			if exceeded := end.GetLimitation().GetResources(); len(exceeded) != 1 || exceeded[0].GetName() != "disk" || exceeded[0].GetScalar().GetValue() != 1 {
				t.Errorf("exceeded resources: %v", exceeded)
			}
		})
	}
	select {
	case end := <-other:
		t.Errorf("unrelated container terminated: %v", end)
	default:
	}
}

// awaitUsage waits until the measured usage is as expected.
func awaitUsage(t *testing.T, a *containertest.Agent, id *mesos.ContainerID, expected func(*mesos.ResourceStatistics) bool) *mesos.ResourceStatistics {
	t.Helper()
	for deadline := time.Now().Add(patience); ; <-time.After(5 * time.Millisecond) {
		usage, err := a.Usage(t.Context(), id)
		if err != nil {
			t.Fatal(err)
		}
		if expected(usage) {
			return usage
		}
		if time.Now().After(deadline) {
			t.Fatalf("usage is still %v", usage)
		}
	}
}

// Files in a volume don't count for the sandbox, but files of nested containers do. Without Enforce, no container is
// destroyed.
func TestDiskUsageOfVolumes(t *testing.T) {
	a := start(t, false)
	order := shell(t, a, "c", "head -c 2000000 /dev/zero > data/file; exec sleep 1000", "disk:1;disk(role):1")
	persistent := order.Resources[1]
	persistent.Disk = &mesos.Resource_DiskInfo{
		Persistence: &mesos.Resource_DiskInfo_Persistence{Id: new("id")},
		Volume:      &mesos.Volume{ContainerPath: new("data"), Mode: mesos.Volume_RW.Enum()},
	}
	for r := range resources.New(persistent).All() {
		directory, err := resources.VolumeDirectory(a.Work, r)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.MkdirAll(directory, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	ended := launch(t, a, order)
	usage := awaitUsage(t, a, order.ContainerId, func(usage *mesos.ResourceStatistics) bool {
		for _, one := range usage.GetDiskStatistics() {
			if one.GetPersistence().GetId() == "id" && one.GetUsedBytes() >= 2_000_000 && one.GetLimitBytes() == 1<<20 {
				return usage.DiskUsedBytes != nil
			}
		}
		return false
	})
	if usage.GetDiskUsedBytes() > 1_000_000 || usage.GetDiskLimitBytes() != 1<<20 || len(usage.GetDiskStatistics()) != 2 {
		t.Errorf("usage %v", usage)
	}
	nested := a.Nested(order, a.Shell("nested", "head -c 3000000 /dev/zero > data; exec sleep 1000"))
	launch(t, a, nested)
	awaitUsage(t, a, order.ContainerId, func(usage *mesos.ResourceStatistics) bool { return usage.GetDiskUsedBytes() >= 3_000_000 })
	select {
	case end := <-ended:
		t.Errorf("container terminated: %v", end)
	default:
	}
}

// The limit changes with the container's resources, and applies after a restart of the agent.
func TestUpdatedLimitAfterRestart(t *testing.T) {
	a := start(t, true)
	order := shell(t, a, "c", "until [ -e go ]; do sleep 0.01; done; head -c 3000000 /dev/zero > data; exec sleep 1000", "disk:1")
	launch(t, a, order)
	more := shell(t, a, "c", "", "disk:10").Resources
	if err := a.Update(t.Context(), &local.UpdateContainer{ContainerId: order.ContainerId, Resources: more}); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(order.Sandbox, "go"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	awaitUsage(t, a, order.ContainerId, func(usage *mesos.ResourceStatistics) bool { return usage.GetDiskUsedBytes() >= 3_000_000 })
	a.Close()
	a.Open(isolator(t, a.Work, true))
	if _, err := a.Recover(t.Context(), []*mesos.ContainerID{order.ContainerId}); err != nil {
		t.Fatal(err)
	}
	awaitUsage(t, a, order.ContainerId, func(usage *mesos.ResourceStatistics) bool {
		return usage.GetDiskUsedBytes() >= 3_000_000 && usage.GetDiskLimitBytes() == 10<<20
	})
}
