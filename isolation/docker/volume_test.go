package docker

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/isolation/volume"
	"github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
)

// Tasks can read and write all types of volumes, and can't write to read-only ones.
func volumes(a *agent) {
	order := a.order("volumes", `cat /host/given /ro/given persistent/given $MESOS_SANDBOX/persistent/given $MESOS_SANDBOX/inside/given /made/given
		echo new > /host/new; echo new > $MESOS_SANDBOX/persistent/new; echo new > /named/new; ls /anonymous /too
		touch /ro/new 2>/dev/null || echo read only`)
	order.Command.Value = new("cd $MESOS_SANDBOX; " + order.GetCommand().GetValue())
	disk := &mesos.Resource{Name: new("disk"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: new(8.0)},
		Reservations: []*mesos.Resource_ReservationInfo{{Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: new("r")}},
		Disk: &mesos.Resource_DiskInfo{Persistence: &mesos.Resource_DiskInfo_Persistence{Id: new("data")},
			Volume: &mesos.Volume{ContainerPath: new("persistent"), Mode: mesos.Volume_RW.Enum()}}}
	order.Resources = append(order.Resources, disk)
	directories, err := volume.OfResources(a.work, resources.New(disk))
	if err != nil {
		a.t.Fatal(err)
	}
	persistent := slices.Collect(maps.Keys(directories))[0]
	host := filepath.Join(a.work, "host: with a colon")
	for path, content := range map[string]string{host: "host", persistent: "persistent", filepath.Join(order.GetSandbox(), "of-sandbox"): "sandbox"} {
		if err := os.MkdirAll(path, 0o755); err != nil {
			a.t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(path, "given"), []byte(content+"\n"), 0o644); err != nil {
			a.t.Fatal(err)
		}
	}
	rw, ro := mesos.Volume_RW.Enum(), mesos.Volume_RO.Enum()
	order.Container.Volumes = []*mesos.Volume{
		{ContainerPath: new("/host"), HostPath: &host, Mode: rw},
		{ContainerPath: new("/ro"), Mode: ro, Source: &mesos.Volume_Source{Type: mesos.Volume_Source_HOST_PATH.Enum(),
			HostPath: &mesos.Volume_Source_HostPath{Path: &host}}},
		{ContainerPath: new("inside"), HostPath: new("of-sandbox"), Mode: rw},
		{ContainerPath: new("/made"), Mode: rw, Source: &mesos.Volume_Source{Type: mesos.Volume_Source_SANDBOX_PATH.Enum(),
			SandboxPath: &mesos.Volume_Source_SandboxPath{Type: mesos.Volume_Source_SandboxPath_SELF.Enum(), Path: new("of-sandbox")}}},
		{ContainerPath: new("/named"), Mode: rw, Source: &mesos.Volume_Source{Type: mesos.Volume_Source_DOCKER_VOLUME.Enum(),
			DockerVolume: &mesos.Volume_Source_DockerVolume{Name: new("of-docker"), Driver: new("local")}}},
		{ContainerPath: new("/anonymous"), Mode: rw}, {ContainerPath: new("/too"), Mode: rw},
	}
	a.expect(order, "host\nhost\npersistent\npersistent\nsandbox\nsandbox\n/anonymous:\n\n/too:\nread only\n")
	for _, path := range []string{host, persistent} {
		if _, err := os.Stat(filepath.Join(path, "new")); err != nil {
			a.t.Error(err)
		}
	}
	next := a.order("next", "cat /named/new")
	next.Container.Volumes = order.GetContainer().GetVolumes()[4:5]
	a.expect(next, "new\n")
	// The driver can also be set for the container, as in Marathon before 1.0.
	for id, change := range map[string]func(*mesos.ContainerInfo_DockerInfo){
		"driver": func(d *mesos.ContainerInfo_DockerInfo) { d.VolumeDriver = new("local") },
		"parameter": func(d *mesos.ContainerInfo_DockerInfo) {
			d.Parameters = []*mesos.Parameter{{Key: new("volume-driver"), Value: new("local")}}
		},
	} {
		named := a.order(id, "cat /named/new")
		named.Container.Volumes = []*mesos.Volume{{ContainerPath: new("/named"), HostPath: new("of-docker"), Mode: rw}}
		change(named.Container.Docker)
		a.expect(named, "new\n")
	}
	for want, wrong := range map[string]*mesos.Volume{
		"volume '../up': a relative container_path must stay inside the sandbox": {ContainerPath: new("../up"), HostPath: &host, Mode: rw},
		"volume '/a': a relative host_path must stay inside the sandbox":         {ContainerPath: new("/a"), HostPath: new("../../up"), Mode: rw},
		"volume '/a': unsupported type of volume": {ContainerPath: new("/a"), Mode: rw,
			Source: &mesos.Volume_Source{Type: mesos.Volume_Source_SANDBOX_PATH.Enum(),
				SandboxPath: &mesos.Volume_Source_SandboxPath{Type: mesos.Volume_Source_SandboxPath_PARENT.Enum(), Path: new("a")}}},
	} {
		order := a.order("wrong", "true")
		order.Container.Volumes = []*mesos.Volume{wrong}
		if _, err := a.launch(order); err == nil || !strings.Contains(err.Error(), want) {
			a.t.Errorf("%v\nwant %q", err, want)
		}
	}
	// A download or an earlier task can have left links, which the engine would follow on the host.
	for id, source := range map[string]string{"in-sandbox": "link/new", "in-volume": "persistent/link"} {
		order := a.order(id, "true")
		order.Resources = append(order.Resources, disk)
		order.Container.Volumes = []*mesos.Volume{{ContainerPath: new("/a"), HostPath: &source, Mode: rw}}
		os.Symlink(host, filepath.Join(persistent, "link"))
		if err := errors.Join(os.MkdirAll(order.GetSandbox(), 0o755), os.Symlink(host, filepath.Join(order.GetSandbox(), "link"))); err != nil {
			a.t.Fatal(err)
		}
		if _, err := a.launch(order); err == nil || !strings.Contains(err.Error(), "contains a symbolic link") {
			a.t.Errorf("%s: error %v", id, err)
		}
	}
	confined := a.order("confined", "true")
	confined.Resources = append(confined.Resources, disk)
	confined.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(rights.ConfinedLabel), Value: new("true")}}}
	confined.Container.Volumes = []*mesos.Volume{{ContainerPath: new("/a"), HostPath: new("persistent/part"), Mode: rw}}
	if _, err := a.launch(confined); err == nil || !strings.Contains(err.Error(), "can't mount a part of a volume") {
		a.t.Errorf("confined task: error %v", err)
	}
}

// The files that a batch job writes to its uploaded folder outlast the container.
func keptUpload(a *agent) {
	order := a.order("upload", "mkdir -p /upload/out; cd /upload; echo new > out/model; ln out/model same; ln -s same link")
	order.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(batch.KeepUploadLabel)}}}
	a.expect(order, "")
	if got, err := os.ReadFile(filepath.Join(order.GetSandbox(), "upload/link")); string(got) != "new\n" {
		a.t.Errorf("got %q, %v", got, err)
	}
}
