package cgroups

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/host/hosttest/guest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// hierarchyWith returns a hierarchy with the given subsystem. If necessary, it mounts the subsystem during the test.
func hierarchyWith(t *testing.T, subsystem string) string {
	t.Helper()
	hosttest.NeedRoot(t, "to create cgroups")
	if (Options{Hierarchy: mounted}).Has(subsystem) {
		return mounted
	}
	if guest.Inside() {
		t.Skipf("cgroup v2 has no %s", subsystem)
	}
	hierarchy := t.TempDir()
	target := filepath.Join(hierarchy, subsystem)
	if err := os.Mkdir(target, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount("cgroup", target, "cgroup", 0, subsystem); err != nil {
		if subsystem == "net_cls" { // The guest can't test it, because v2 doesn't have it.
			hosttest.Need(t, "the cgroup v1 subsystem net_cls: "+err.Error())
		}
		t.Skipf("this host doesn't support the cgroup v1 subsystem %s (%v); the guest tests it with v2", subsystem, err)
	}
	t.Cleanup(func() {
		os.Remove(filepath.Join(target, "troupe-test"))
		syscall.Unmount(target, 0)
	})
	return hierarchy
}

func pod(id, requests string) *local.LaunchContainer {
	pod := order(id, "", requests, nil)
	pod.Command = nil
	return pod
}

func TestLimitSwap(t *testing.T) {
	a := newAgentWith(t, Options{LimitSwap: true}, NewMem)
	a.start(pod("c", "mem:64"))
	for _, mem := range []float64{128, 32} { // more, then less
		want := map[float64]string{128: "134217728", 32: "33554432"}[mem]
		if err := a.Update(t.Context(), &local.UpdateContainer{ContainerId: &mesos.ContainerID{Value: new("c")},
			Resources: pod("c", "mem:32").Resources, Limits: map[string]float64{"mem": mem}}); err != nil {
			t.Fatal(err)
		}
		if a.unified() {
			want += " 0"
		} else {
			want += " " + want
		}
		if got := a.file("c", "memory.limit_in_bytes", "memory.max") + " " + a.file("c", "memory.memsw.limit_in_bytes", "memory.swap.max"); got != want {
			t.Errorf("memory limit and swap limit: %s, want %s", got, want)
		}
	}
}

// Removing the memory limit of a container also allows swap again.
func TestUnlimitedSwapAfterLimit(t *testing.T) {
	directory := t.TempDir()
	for name, content := range map[string]string{"memory.low": "", "memory.current": "0", "memory.max": "", "memory.swap.max": ""} {
		if err := os.WriteFile(filepath.Join(directory, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct {
		limit float64
		want  string
	}{{64, "0"}, {math.Inf(1), "max"}} {
		if err := (memory{limitSwap: true}).limit(groups{paths: []string{directory}, unified: true}, resources.Resources{}, map[string]float64{"mem": test.limit}); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(filepath.Join(directory, "memory.swap.max")); err != nil || string(got) != test.want {
			t.Errorf("memory limit %v: swap limit %q, %v; want %q", test.limit, got, err, test.want)
		}
	}
}

func TestRevocableLowPriority(t *testing.T) {
	for low, want := range map[bool][2]string{true: {"20", "2"}, false: {"2048", "200"}} {
		a := newAgentWith(t, Options{RevocableLowPriority: low}, NewCPU)
		c := pod("c", "cpus:2")
		c.Resources[0].Revocable = &mesos.Resource_RevocableInfo{}
		a.start(c)
		version := 0
		if a.unified() {
			version = 1
		}
		if got := a.file("c", "cpu.shares", "cpu.weight"); got != want[version] {
			t.Errorf("low priority %v: %s, want %s", low, got, want[version])
		}
	}
}

func TestCountProcesses(t *testing.T) {
	a := newAgentWith(t, Options{CountProcesses: true}, NewCPU)
	c := order("c", "sleep 1000 & sleep 1001 & wait", "cpus:1", nil)
	a.start(c)
	a.awaitUsage(c, func(usage *mesos.ResourceStatistics) bool {
		return usage.GetProcesses() == 3 && usage.GetThreads() == 3
	})
}

// /dev/kmsg is not a default device.
func TestDevices(t *testing.T) {
	hierarchyWith(t, "devices")
	const try = `for way in "null <" "null >" "kmsg <" "kmsg >" "fuse <"; do set -- $way; (eval "exec 3$2/dev/$1") 2>/dev/null && echo "$1$2"; done; true`
	readable := &mesos.DeviceAccess{Device: &mesos.Device{Path: new("/dev/kmsg")}, Access: &mesos.DeviceAccess_Access{Read: new(true)}}
	granted := &Grants{}
	for name, c := range map[string]struct {
		options Options
		want    string
	}{
		"default": {Options{}, "null< null>"},
		"allowed": {Options{AllowedDevices: []*mesos.DeviceAccess{readable}}, "null< null> kmsg<"},
		"granted": {Options{Granted: granted}, "null< null> kmsg>"},
	} {
		t.Run(name, func(t *testing.T) {
			a := newAgentWith(t, c.options, NewDevices)
			kmsg, err := DeviceAt("/dev/kmsg", "w")
			if err != nil {
				t.Fatal(err)
			}
			c1 := order("c", try, "cpus:1", nil)
			if err := granted.Set(c1.ContainerId, []DeviceRule{kmsg}); err != nil {
				t.Fatal(err)
			}
			if _, got := a.run(c1); strings.Join(strings.Fields(got), " ") != c.want {
				t.Errorf("can be opened: %q, want %q", got, c.want)
			}
		})
	}
}

// The allowed devices of a running container can change.
func TestDevicesOfRunningContainer(t *testing.T) {
	hierarchyWith(t, "devices")
	granted := &Grants{}
	a := newAgentWith(t, Options{Granted: granted}, NewDevices)
	kmsg, err := DeviceAt("/dev/kmsg", "rw")
	if err != nil {
		t.Fatal(err)
	}
	c := order("c", "may() { (: </dev/kmsg) 2>/dev/null; }; until may; do sleep 0.01; done; touch had; while may; do sleep 0.01; done", "cpus:1", nil)
	ended := a.start(c)
	update := func(rules ...DeviceRule) {
		t.Helper()
		if err := granted.Set(c.ContainerId, rules); err != nil {
			t.Fatal(err)
		}
	}
	update(kmsg)
	for deadline := time.Now().Add(patience); ; <-time.After(10 * time.Millisecond) {
		if _, err := os.Stat(filepath.Join(c.Sandbox, "had")); err == nil {
			break
		} else if time.Now().After(deadline) {
			t.Fatal("the container gets no access to the device")
		}
	}
	update()
	select {
	case <-ended:
	case <-time.After(patience):
		t.Error("the container keeps access to the device")
	}
}

func TestInvalidDevices(t *testing.T) {
	read := &mesos.DeviceAccess_Access{Read: new(true)}
	for want, allowed := range map[string]*mesos.DeviceAccess{
		"--allowed_devices: device has no path":                                       {Access: read},
		"--allowed_devices: device /dev/null: access must allow read, write or mknod": {Device: &mesos.Device{Path: new("/dev/null")}},
		"--allowed_devices: /proc/version is not a device":                            {Device: &mesos.Device{Path: new("/proc/version")}, Access: read},
		"--allowed_devices: /dev/no-such-device: no such file or directory":           {Device: &mesos.Device{Path: new("/dev/no-such-device")}, Access: read},
	} {
		if _, err := NewDevices(Options{Hierarchy: mounted, AllowedDevices: []*mesos.DeviceAccess{allowed}}); err == nil || err.Error() != want {
			t.Errorf("error %v, want %s", err, want)
		}
	}
}

func TestDiskStatistics(t *testing.T) {
	hierarchyWith(t, "blkio")
	a := newAgentWith(t, Options{}, NewBlkIO)
	c := order("c", "dd if=/dev/zero of=data bs=64k count=1 oflag=direct; exec sleep 1000", "cpus:1", nil)
	if guest.Inside() { // Sandboxes in the guest are in memory.
		c = order("c", "dd if=/dev/nvme0n1 of=data bs=64k count=1; exec sleep 1000", "cpus:1", nil)
	}
	a.start(c)
	var counted []*mesos.CgroupInfo_Blkio_Throttling_Statistics
	a.awaitUsage(c, func(usage *mesos.ResourceStatistics) bool {
		counted = usage.GetBlkioStatistics().GetThrottling()
		return len(counted) > 1 && slices.ContainsFunc(counted[len(counted)-1].GetIoServiceBytes(), func(value *mesos.CgroupInfo_Blkio_Value) bool {
			return value.GetOp() == mesos.CgroupInfo_Blkio_TOTAL && value.GetValue() >= 64<<10 // The kernel can split the request.
		})
	})
	all, one := counted[len(counted)-1], counted[0]
	if all.Device != nil || one.GetDevice().GetMajorNumber() == 0 || sum(all.GetIoServiced()) == 0 {
		t.Errorf("statistics %v", counted)
	}
}

// Operators can bind a container to a processor.
func TestCPUSet(t *testing.T) {
	hierarchyWith(t, "cpuset")
	a := newAgentWith(t, Options{}, NewCPUSet)
	parent := pod("pod", "cpus:1")
	a.start(parent)
	if err := os.WriteFile(a.path("pod", "cpuset.cpus", "cpuset.cpus"), []byte("1"), 0); err != nil {
		t.Fatal(err)
	}
	task := order("task", "sed -n 's/Cpus_allowed_list:[^0-9]*//p' /proc/self/status", "cpus:1", nil)
	task.ContainerId.Parent = parent.ContainerId
	if _, got := a.run(task); got != "1\n" {
		t.Errorf("the task can run on %q", got)
	}
}

func TestHugePageLimit(t *testing.T) {
	a := newAgentWith(t, Options{Hierarchy: hierarchyWith(t, "hugetlb")}, NewHugeTLB)
	a.start(pod("pod", "cpus:1"))
	if got := a.file("pod", "hugetlb.2MB.limit_in_bytes", "hugetlb.2MB.max"); got == "" {
		t.Error("the limit of huge pages can't be set")
	}
}

func TestPerfEvents(t *testing.T) {
	a := newAgentWith(t, Options{Hierarchy: hierarchyWith(t, "perf_event"), Perf: PerfOptions{
		Events: []string{"task-clock", "page-faults"}, Interval: 100 * time.Millisecond, Duration: 50 * time.Millisecond,
	}}, NewPerfEvent)
	c := order("c", "while :; do sh -c :; done", "cpus:1", nil)
	a.start(c)
	perf := a.awaitUsage(c, func(usage *mesos.ResourceStatistics) bool {
		return usage.GetPerf().GetTaskClock() > 0 && usage.GetPerf().GetPageFaults() > 0
	}).GetPerf()
	if perf.GetDuration() < 0.05 || perf.GetTimestamp() == 0 || perf.Cycles != nil {
		t.Errorf("sample %v", perf)
	}
}

func TestUnknownPerfEvent(t *testing.T) {
	_, err := NewPerfEvent(Options{Hierarchy: mounted, Perf: PerfOptions{Events: []string{"cycle"}}})
	if err == nil || !strings.HasPrefix(err.Error(), `--perf_events: unknown perf event "cycle"`) {
		t.Errorf("error %v", err)
	}
}

// The packets of each container have a unique handle. Containers keep it after a restart of the agent.
func TestNetCls(t *testing.T) {
	handles, err := ParseNetCls("0x12", "0x0003,0x0004")
	if err != nil {
		t.Fatal(err)
	}
	a := newAgentWith(t, Options{Hierarchy: hierarchyWith(t, "net_cls"), NetCls: handles}, NewNetCls)
	mark := func(id string) string { return a.file(id, "net_cls.classid", "") }
	first, second := order("first", "exec sleep 1000", "cpus:1", nil), order("second", "exec sleep 1000", "cpus:1", nil)
	first.Checkpoint, second.Checkpoint = true, true
	a.start(first)
	a.start(second)
	if mark("first") != "1179651" || mark("second") != "1179652" {
		t.Errorf("handles %s and %s", mark("first"), mark("second"))
	}
	if status, _ := a.Status(first.ContainerId); status.GetCgroupInfo().GetNetCls().GetClassid() != 0x120003 {
		t.Errorf("the status is %v", status)
	}
	third := pod("third", "cpus:1")
	third.Sandbox = filepath.Join(a.Work, "third")
	if _, err := a.Start(third); err == nil || !strings.Contains(err.Error(), "(0x3 to 0x4) are in use") {
		t.Errorf("a third container: %v", err)
	}
	a.Close()
	again, err := NewNetCls(a.options)
	if err != nil {
		t.Fatal(err)
	}
	a.Open(again)
	if _, err := a.Recover(t.Context(), []*mesos.ContainerID{first.ContainerId, second.ContainerId}); err != nil {
		t.Fatal(err)
	}
	gone := make(chan struct{})
	a.Wait(first.ContainerId, func(*local.ContainerTerminated) { close(gone) })
	a.Destroy(first.ContainerId)
	<-gone
	a.start(pod("fourth", "cpus:1"))
	if mark("fourth") != "1179651" || mark("second") != "1179652" {
		t.Errorf("handles after recovery: %s and %s", mark("fourth"), mark("second"))
	}
}

// Most kernels don't support net_cls, so this test uses an ordinary file.
func TestNetClsInStatus(t *testing.T) {
	group := t.TempDir()
	for content, want := range map[string]uint32{"1179651\n": 0x120003, "0\n": 0} {
		if err := os.WriteFile(filepath.Join(group, "net_cls.classid"), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := new(netCls).marks(groups{paths: []string{group}}); got.GetNetCls().GetClassid() != want {
			t.Errorf("%q: %v, want %#x", content, got, want)
		}
	}
}

func TestInvalidNetClsHandles(t *testing.T) {
	for want, flags := range map[string][2]string{
		"flag --cgroups_net_cls_primary_handle=0: expected a 16-bit number greater than 0, such as 0x0012":            {"0", ""},
		"flag --cgroups_net_cls_secondary_handles=0x9,0x1: expected the first and last handle, such as 0x0001,0x00ff": {"0x1", "0x9,0x1"},
		"flag --cgroups_net_cls_secondary_handles has no effect without --cgroups_net_cls_primary_handle":             {"", "0x1,0x9"},
	} {
		if _, err := ParseNetCls(flags[0], flags[1]); err == nil || err.Error() != want {
			t.Errorf("%q: error %v, want %s", flags, err, want)
		}
	}
}
