package filesystem

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/rs/zerolog"
	"google.golang.org/grpc"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/containertest"
	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/csitest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	csiclient "github.com/troupe-project/troupe/isolation/internal/csi"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// The test program itself is the program of managed plugins.
func init() {
	directory := os.Getenv("TROUPE_TEST_CSI_PLUGIN")
	if directory == "" {
		return
	}
	listener, err := net.Listen("unix", strings.TrimPrefix(os.Getenv("CSI_ENDPOINT"), "unix://"))
	if err != nil {
		panic(err)
	}
	server := grpc.NewServer()
	csi.RegisterNodeServer(server, &csitest.Plugin{Directory: directory})
	fmt.Fprintln(os.Stderr, server.Serve(listener))
	os.Exit(1)
}

// withPlugin starts a plugin and returns a function that creates the isolators of an agent.
func withPlugin(t *testing.T) (p *csitest.Plugin, newIsolators func() []container.Isolator, workDir string) {
	t.Helper()
	configurations := t.TempDir()
	p = csitest.Start(t, configurations)
	workDir = processtest.TempDir(t)
	err := errors.Join(os.Mkdir(filepath.Join(configurations, "disabled"), 0o755), os.WriteFile(filepath.Join(configurations, "a.json"), []byte("{"), 0o644))
	if err != nil { // The agent skips both.
		t.Fatal(err)
	}
	return p, func() []container.Isolator {
		options := Options{CSIPlugins: configurations}
		files, err := NewLinux(options)
		if err != nil {
			t.Fatal(err)
		}
		volumes, err := options.NewCSIVolumes(workDir, zerolog.New(zerolog.NewTestWriter(t)))
		if err != nil {
			t.Fatal(err)
		}
		return []container.Isolator{files, volumes}
	}, workDir
}

type accessMode = mesos.Volume_Source_CSIVolume_VolumeCapability_AccessMode

func withCSIVolume(order *local.LaunchContainer, id string, mode mesos.Volume_Source_CSIVolume_VolumeCapability_AccessMode_Mode) *local.LaunchContainer {
	order.Container.Volumes = []*mesos.Volume{{ContainerPath: new("data"), Mode: rw.Enum(), Source: &mesos.Volume_Source{
		Type: mesos.Volume_Source_CSI_VOLUME.Enum(), CsiVolume: &mesos.Volume_Source_CSIVolume{
			PluginName: new("hostpath.test"), StaticProvisioning: &mesos.Volume_Source_CSIVolume_StaticProvisioning{
				VolumeId: &id, VolumeContext: map[string]string{"share": "/a"},
				NodeStageSecrets: map[string]*mesos.Secret{"key": {Type: mesos.Secret_VALUE.Enum(), Value: &mesos.Secret_Value{Data: []byte("s3cr3t")}}},
				VolumeCapability: &mesos.Volume_Source_CSIVolume_VolumeCapability{
					AccessMode: &accessMode{Mode: &mode}, AccessType: &mesos.Volume_Source_CSIVolume_VolumeCapability_Mount{
						Mount: &mesos.Volume_Source_CSIVolume_VolumeCapability_MountVolume{FsType: new("ext4")}}}}}}}}
	return order
}

const (
	oneWriter = mesos.Volume_Source_CSIVolume_VolumeCapability_AccessMode_SINGLE_NODE_WRITER
	published = "stage db map[key:s3cr3t]; publish db ext4 SINGLE_NODE_WRITER map[share:/a]"
	removed   = "unpublish db; unstage db"
)

// A volume is published for its first container and unpublished after the last one.
func TestCSIVolume(t *testing.T) {
	p, newIsolators, workDir := withPlugin(t)
	a := containertest.New(t, newIsolators()...)
	long := withCSIVolume(a.Shell("long", "echo kept > data/file; while ! [ -e data/end ]; do sleep 0.01; done"), "db", oneWriter)
	long.User = "nobody"
	if _, err := a.Start(long); err != nil {
		t.Fatal(err)
	}
	if got := p.Take(); got != published {
		t.Errorf("calls: %s", got)
	}
	if got := a.Run(withCSIVolume(a.Shell("short", "while ! [ -s data/file ]; do sleep 0.01; done; cat data/file; touch data/end"), "db", oneWriter)); got != "kept\n" {
		t.Errorf("the second container reads %q", got)
	}
	ended := make(chan *local.ContainerTerminated, 1)
	a.Wait(long.GetContainerId(), func(end *local.ContainerTerminated) { ended <- end })
	containertest.Await(t, ended)
	if got := p.Take(); got != removed {
		t.Errorf("calls: %s", got)
	}
	if left, _ := filepath.Glob(filepath.Join(workDir, "csi/hostpath.test/default/mounts/*")); len(left) > 0 {
		t.Errorf("directories remain: %v", left)
	}
	if record, err := os.ReadFile(filepath.Join(workDir, "csi/volumes.json")); err != nil || strings.Contains(string(record), "s3cr3t") {
		t.Errorf("the record is %s, %v", record, err)
	}
}

// A restarted agent unpublishes the volumes of containers that have exited.
func TestCSIVolumeAfterAgentRestart(t *testing.T) {
	p, newIsolators, _ := withPlugin(t)
	a := containertest.New(t)
	order := withCSIVolume(a.Shell("gone", "true"), "db", oneWriter)
	if err := newIsolators()[1].(container.Shaper).Shape(t.Context(), &container.Launch{Order: order, Spec: &shim.Spec{}}); err != nil {
		t.Fatal(err)
	}
	next := newIsolators()[1].(container.Reconciler)
	for _, test := range []struct {
		known []*local.LaunchContainer
		want  string
	}{{[]*local.LaunchContainer{order}, published}, {nil, removed}} {
		if err := next.Keep(t.Context(), test.known); err != nil {
			t.Fatal(err)
		}
		if got := p.Take(); got != test.want {
			t.Errorf("calls: %s, want %s", got, test.want)
		}
	}
}

func TestCSIVolumeErrors(t *testing.T) {
	p, newIsolators, workDir := withPlugin(t)
	a := containertest.New(t, newIsolators()...)
	reader := mesos.Volume_Source_CSIVolume_VolumeCapability_AccessMode_SINGLE_NODE_READER_ONLY
	unknown := withCSIVolume(a.Shell("c", "true"), "db", oneWriter)
	unknown.Container.Volumes[0].Source.CsiVolume.PluginName = new("nfs")
	for want, order := range map[string]*local.LaunchContainer{
		"CSI plugin 'hostpath.test': NodePublishVolume: the disk is broken: 100% (gRPC status 13)": withCSIVolume(a.Shell("a", "true"), "broken", oneWriter),
		"Cannot use the read-only volume 'db' in read-write mode":                                  withCSIVolume(a.Shell("b", "true"), "db", reader),
		"this agent has no CSI plugin 'nfs', but hostpath.test":                                    unknown,
	} {
		if _, err := a.Start(order); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
	if got := p.Take(); !strings.HasSuffix(got, "unpublish broken; unstage broken") {
		t.Errorf("calls: %s", got)
	}
	volumes := newIsolators()[1].(container.Shaper)
	for _, id := range []string{"first", "second"} { // The first one is not cleaned up yet when the second one starts.
		order := withCSIVolume(a.Shell(id, "true"), "broken", oneWriter)
		if err := volumes.Shape(t.Context(), &container.Launch{Order: order, Spec: &shim.Spec{}}); err == nil {
			t.Errorf("the %s container uses a volume that is not published", id)
		}
	}
	if err := volumes.Shape(t.Context(), &container.Launch{Order: withCSIVolume(a.Shell("d", "true"), "..", oneWriter), Spec: &shim.Spec{}}); err == nil {
		t.Error("the ID .. is accepted")
	}
	if mounts, err := os.ReadFile("/proc/self/mounts"); err != nil || strings.Contains(string(mounts), workDir+"/csi") {
		t.Errorf("mounts remain (%v)", err)
	}
}

// The agent starts plugins with a command. They outlive it, and are replaced if their configuration changes.
func TestManagedCSIPlugin(t *testing.T) {
	hosttest.NeedRoot(t, "to mount volumes")
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	workDir, configurations, volumes := processtest.TempDir(t), t.TempDir(), t.TempDir()
	configure := func(command string) {
		t.Helper()
		text := fmt.Sprintf(`{"type": "hostpath.test", "containers": [{"services": ["NODE_SERVICE"], "command": {"value": %q}}]}`, command)
		if err := os.WriteFile(filepath.Join(configurations, "managed.json"), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	manager := func() *csiclient.Manager {
		return &csiclient.Manager{WorkDir: workDir, AgentID: func() string { return "agent-1" }, Log: zerolog.New(zerolog.NewTestWriter(t))}
	}
	socket := func(m *csiclient.Manager, replace bool) int {
		t.Helper()
		found, err := m.Find(t.Context(), configurations, "hostpath.test", replace)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { found.Stop(context.Background()) })
		return found.Process()
	}
	configure("echo no disk for $MESOS_AGENT_ID; exit 3")
	if _, err := manager().Find(t.Context(), configurations, "hostpath.test", true); err == nil || !strings.Contains(err.Error(), "exit status 3: no disk for agent-1") {
		t.Errorf("error %v", err)
	}
	configure("TROUPE_TEST_CSI_PLUGIN=" + volumes + " exec " + program)
	first, next := socket(manager(), true), socket(manager(), true)
	if first == 0 || first != next {
		t.Errorf("the next agent uses process %d instead of %d", next, first)
	}
	a := containertest.New(t)
	options := Options{CSIPlugins: configurations, AgentID: func() string { return "agent-1" }}
	files, err := NewLinux(options)
	if err != nil {
		t.Fatal(err)
	}
	isolator, err := options.NewCSIVolumes(workDir, zerolog.New(zerolog.NewTestWriter(t)))
	if err != nil {
		t.Fatal(err)
	}
	if err := a.Close(); err != nil {
		t.Fatal(err)
	}
	a.Open(files, isolator)
	a.Run(withCSIVolume(a.Shell("task", "echo kept > data/file"), "db", oneWriter))
	if content, err := os.ReadFile(filepath.Join(volumes, "file")); err != nil || string(content) != "kept\n" {
		t.Errorf("the volume contains %q, %v", content, err)
	}
	configure("TROUPE_TEST_CSI_PLUGIN=/other exec " + program)
	if used := socket(manager(), false); used != first {
		t.Errorf("process %d replaces a plugin whose volumes are in use", used)
	}
	if changed := socket(manager(), true); changed == 0 || changed == first {
		t.Errorf("process %d continues after a change of its command", first)
	}
}
