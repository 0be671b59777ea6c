package isolators

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/rs/zerolog"
	"github.com/vishvananda/netlink"

	"github.com/troupe-project/troupe/isolation/cgroups"
	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/containertest"
	"github.com/troupe-project/troupe/isolation/filesystem"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

const sandboxDirectory = "/mnt/mesos/sandbox"

// builtInEngine is an agent with --isolation=auto, and a registry for its images.
type builtInEngine struct {
	*containertest.Agent
	registry  *imagetest.Registry
	options   Options
	isolation string
}

func newBuiltInEngine(t *testing.T) *builtInEngine {
	t.Helper()
	hosttest.NeedRoot(t, "to run images")
	if err := netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: "lo"}}); err != nil { // for the registry
		t.Fatal(err)
	}
	log := zerolog.New(zerolog.NewTestWriter(t)).Level(zerolog.WarnLevel)
	store, err := image.Open(image.Options{Dir: t.TempDir(), Log: log})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	e := &builtInEngine{isolation: Auto, registry: imagetest.Serve(t, nil), options: Options{
		WorkDir: processtest.TempDir(t), RuntimeDir: processtest.TempDir(t), Log: log,
		Cgroups: cgroups.Options{Hierarchy: "/sys/fs/cgroup", Root: fmt.Sprintf("troupe-test/%d-%s", os.Getpid(), t.Name())},
		Files:   filesystem.Options{Images: store, SandboxDirectory: sandboxDirectory},
	}}
	t.Cleanup(agentPaths{group: e.options.Cgroups.Root}.removeGroups)
	e.Agent = containertest.New(t, e.isolators(t)...)
	return e
}

func (e *builtInEngine) isolators(t *testing.T) []container.Isolator {
	t.Helper()
	made, err := Make(e.isolation, e.options)
	if err != nil {
		t.Fatal(err)
	}
	return made
}

// restart replaces the agent with one that recovers the container.
func (e *builtInEngine) restart(t *testing.T, order *local.LaunchContainer) <-chan *local.ContainerTerminated {
	t.Helper()
	e.Close()
	e.Open(e.isolators(t)...)
	if recovered, err := e.Recover(t.Context(), []*mesos.ContainerID{order.GetContainerId()}); err != nil || len(recovered) != 1 {
		t.Fatalf("recovered %v: %v", recovered, err)
	}
	ended := make(chan *local.ContainerTerminated, 1)
	e.Wait(order.GetContainerId(), func(end *local.ContainerTerminated) { ended <- end })
	return ended
}

// testImage returns an image with busybox, the user app, and more files.
func testImage(t *testing.T, config v1.Config, entries ...*imagetest.Entry) v1.Image {
	t.Helper()
	entries = append([]*imagetest.Entry{
		imagetest.Folder("etc"), imagetest.Folder("srv"), imagetest.Folder("srv/mount"), imagetest.Folder("run"), imagetest.Folder("volume"),
		imagetest.File("etc/passwd", "root:x:0:0::/root:/bin/sh\ntoor:x:0:0::/:/bin/sh\napp:x:1500:1500::/srv:/bin/sh\n"),
		imagetest.File("etc/group", "root:x:0:\napp:x:1500:\nvideo:x:1502:app\n"),
	}, entries...)
	for applet := range strings.FieldsSeq("awk chroot cut find hostname mknod sed setsid sort tr unshare xargs") {
		entries = append(entries, imagetest.Link("bin/"+applet, "busybox"))
	}
	config.Env = append(config.Env, "PATH=/bin")
	return imagetest.Image(t, config, imagetest.Busybox(t), imagetest.Layer(t, entries...))
}

// dockerOrder returns an order for the program of an image. Parameters have the form KEY=VALUE.
func dockerOrder(work, id, image string, parameters ...string) *local.LaunchContainer {
	held, _ := resources.Parse("cpus:0.5;mem:96", "*")
	docker := &mesos.ContainerInfo_DockerInfo{Image: &image}
	for _, parameter := range parameters {
		key, value, _ := strings.Cut(parameter, "=")
		docker.Parameters = append(docker.Parameters, &mesos.Parameter{Key: &key, Value: &value})
	}
	return &local.LaunchContainer{
		ContainerId: &mesos.ContainerID{Value: &id}, TaskId: &mesos.TaskID{Value: &id}, Resources: held.Protos(), Limits: map[string]float64{"cpus": 1.5},
		Command: &mesos.CommandInfo{Shell: new(false)}, Sandbox: filepath.Join(work, "sandboxes", id), Checkpoint: true,
		Container: &mesos.ContainerInfo{Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: docker},
	}
}

func outputOf(order *local.LaunchContainer, name string) string {
	content, _ := os.ReadFile(filepath.Join(order.GetSandbox(), name))
	return string(content)
}

// awaitOutput waits until the standard output of a container contains a text.
func awaitOutput(t *testing.T, order *local.LaunchContainer, text string) {
	t.Helper()
	hosttest.Eventually(t, "the container writes "+text, func() error {
		if output := outputOf(order, "stdout"); !strings.Contains(output, text) {
			return fmt.Errorf("its output is:\n%s\n%s", output, outputOf(order, "stderr"))
		}
		return nil
	})
}
