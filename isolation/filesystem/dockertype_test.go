package filesystem

import (
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/image"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// Containers of the type DOCKER behave as with `docker run`, without a Docker engine.
func TestDockerType(t *testing.T) {
	registry := imagetest.Serve(t, nil)
	accounts := imagetest.Layer(t, imagetest.Folder("etc"), imagetest.Folder("srv"),
		imagetest.File("etc/passwd", "root:x:0:0::/root:/bin/sh\nweb:x:4711:4712::/srv:/bin/sh\n"), imagetest.File("etc/group", "web:x:4712:\nmore:x:4713:web\n"))
	const report = `echo "$(id -u) $(id -g) $(id -G) in $(pwd), HOME=$HOME"; grep CapBnd /proc/self/status; echo "again $*" >> /dev/stdout`
	asWeb := registry.Push("web:1", imagetest.Image(t, v1.Config{
		User: "web", WorkingDir: "/srv", Env: []string{"PATH=/bin"}, Entrypoint: []string{"sh", "-c", report, "sh"}, Cmd: []string{"default"},
	}, imagetest.Busybox(t), accounts))
	asRoot := registry.Push("root:1", imagetest.Image(t, v1.Config{
		Env: []string{"PATH=/bin"}, Cmd: []string{"sh", "-c", report, "sh"}, Volumes: map[string]struct{}{"/data/db": {}},
	}, imagetest.Busybox(t), accounts))
	const capabilities = "\nCapBnd:\t00000000a80425fb\nagain "
	for _, backend := range []string{"overlay", "copy"} {
		a, _ := newImageAgent(t, image.Options{Backend: backend})
		for _, test := range []struct {
			name, image, user string
			command           *mesos.CommandInfo
			want              string
		}{
			{"image's user", asWeb, "", &mesos.CommandInfo{}, "4711 4712 4712 4713 in /srv, HOME=/srv" + capabilities + "default"},
			{"value is an argument", asWeb, "", &mesos.CommandInfo{Value: new("one"), Arguments: []string{"two"}}, "again one two"},
			{"shell replaces the entry point", asWeb, "", &mesos.CommandInfo{Shell: new(true), Value: new("echo shell")}, "shell\n"},
			{"no user", asRoot, "", &mesos.CommandInfo{}, "0 0 0 in /, HOME=/root" + capabilities},
			{"volume that no layer has", asRoot, "", &mesos.CommandInfo{Shell: new(true), Value: new("cd /data/db && echo in $PWD")}, "in /data/db\n"},
			{"task's own user", asWeb, "nobody", &mesos.CommandInfo{}, "65534 "},
		} {
			order := a.Shell(strings.ReplaceAll(test.name, " ", "-"), "")
			order.Command, order.User = test.command, test.user
			if order.Command.Shell == nil {
				order.Command.Shell = new(false)
			}
			order.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: &mesos.ContainerInfo_DockerInfo{
				Image: &test.image, Parameters: []*mesos.Parameter{{Key: new("label"), Value: new("a=b")}}}}
			if got := a.Run(order); !strings.Contains(got, test.want) {
				t.Errorf("%s, %s: the container wrote %q\nwant %q", backend, test.name, got, test.want)
			}
		}
	}
}
