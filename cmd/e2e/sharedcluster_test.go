package e2e

import (
	"path/filepath"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// sharedCluster has Marathon, a registry, and an agent with room for many containers. It needs its own network.
type sharedCluster struct {
	master, agent, marathon *daemon
	registry                *imagetest.Registry
	// image contains BusyBox.
	image string
	// start starts another daemon, such as chronos, which is otherwise nil.
	start   func(name string, args ...string) *daemon
	chronos *daemon
}

// startSharedCluster runs the daemons of a program.
func startSharedCluster(t *testing.T, program string, masterFlags ...string) *sharedCluster {
	c := &sharedCluster{registry: imagetest.Serve(t, nil)}
	c.image = c.registry.Push("tools:1", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t)))
	dir := processtest.TempDir(t)
	start := func(name string, args ...string) *daemon {
		port := freePort(t)
		d := asDaemon(t, name, append([]string{name, "--ip=127.0.0.1", "--hostname=127.0.0.1", "--port=" + port, "--work_dir=" + filepath.Join(dir, name)}, args...))
		if d.address = "127.0.0.1:" + port; program != binary {
			d.program = program
		}
		d.restart()
		return d
	}
	c.start = start
	c.master = start("master", append([]string{"--allocation_interval=10ms", "--service_principals=marathon"}, masterFlags...)...)
	c.agent = start("agent", "--master="+c.master.address, "--resources=cpus:200;mem:65536;disk:1024", "--registration_backoff_factor=10ms",
		"--isolation=filesystem/linux,docker/runtime,namespaces/pid,network/cni,volume/secret", "--image_providers=docker")
	c.master.awaitAgents(1)
	c.marathon = start("marathon", "--master="+c.master.address, "--pin_images", "--decline_offer_duration=100", "--mesos_authentication_principal=marathon",
		"--acme_directory=")
	c.marathon.awaitLogged(`"message":"subscribed"`)
	return c
}

// env returns the variables for commands.
func (c *sharedCluster) env() []string { return []string{"MESOS_MASTER=" + c.master.address} }

type groupApp struct {
	ID, Version string
	Instances   int
	Env         map[string]any
	Deployments []any
	Tasks       []struct{ ID, State string }
}

// apps returns the apps of a group, ordered by ID.
func (c *sharedCluster) apps(group string) ([]groupApp, error) {
	var found struct{ Apps []groupApp }
	err := c.marathon.get("/v2/apps?embed=apps.tasks&embed=apps.deployments&id=/"+group+"/", &found)
	return found.Apps, err
}
