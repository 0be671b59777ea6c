package docker

import (
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
)

func ownersOfFiles(a *agent) {
	order := a.order("owners", "busybox stat -c '%u %g %a' /owned /plain")
	order.Labels = secrets.Scope{Group: "/", Files: []secrets.File{
		{Content: new("a"), Permissions: new("0440"), Owner: new("999:998")}, {Content: new("b")},
	}}.AddTo(nil)
	for _, path := range []string{"/owned", "/plain"} {
		volume := &mesos.Volume{ContainerPath: &path, Mode: mesos.Volume_RO.Enum(), Source: secrets.Content("text")}
		order.Container.Volumes = append(order.Container.Volumes, volume)
	}
	a.expect(order, "999 998 440\n0 0 444\n")
}
