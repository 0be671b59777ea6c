package exposure

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
)

// A deployer can stop the tasks of any app or job in the group, and start them again, so definitions count like tasks.

// draft contains the parts of a definition's tasks that HostAccess and InputsOf read.
type draft struct {
	name, group, image                string
	confined, privileged, hostNetwork bool
	secrets                           []string
	parameters                        []*mesos.Parameter
	hostPaths                         []*mesos.Volume
	volumes                           []Input
	writes                            []Change
}

// mount adds a path of the host, or a named volume.
func (d *draft) mount(hostPath, name, mode string) {
	if name == "" {
		d.hostPaths = append(d.hostPaths, &mesos.Volume{HostPath: &hostPath, Mode: mesos.Volume_Mode(mesos.Volume_Mode_value[mode]).Enum()})
		return
	}
	volume := Input{Volume, appid.Under(d.group, name)}
	if d.volumes = append(d.volumes, volume); mode != "RO" {
		d.writes = append(d.writes, Change{volume, d.name})
	}
}

func (d *draft) workload() Workload {
	docker := &mesos.ContainerInfo_DockerInfo{Image: &d.image, Privileged: &d.privileged, Parameters: d.parameters}
	if !d.hostNetwork {
		docker.Network = mesos.ContainerInfo_DockerInfo_BRIDGE.Enum()
	}
	labels := secrets.Scope{Group: d.group, Sources: d.secrets}.AddTo(nil)
	w := OfTask(d.name, &mesos.Task{Labels: labels, Container: &mesos.ContainerInfo{Docker: docker, Volumes: d.hostPaths}}, nil)
	if w.Inputs, w.Writes = append(w.Inputs, d.volumes...), d.writes; d.confined {
		w.Access = ""
	}
	return w
}

func draftOfService(id string, networks []*marathon.Network, sources map[string]*marathon.SecretSource) *draft {
	d := &draft{name: "app " + id, group: appid.Parent(id), hostNetwork: len(networks) == 0 || networks[0].GetMode() == "host"}
	for _, secret := range sources {
		d.secrets = append(d.secrets, secret.GetSource())
	}
	return d
}

// OfApp describes an app.
func OfApp(app *marathon.App) Workload { return ofAppIn("/", app) }

func ofAppIn(group string, app *marathon.App) Workload {
	d, docker := draftOfService(appid.Under(group, app.GetId()), app.GetNetworks(), app.GetSecrets()), app.GetContainer().GetDocker()
	d.image, d.privileged, d.confined = docker.GetImage(), docker.GetPrivileged(), app.GetConfined()
	for _, parameter := range docker.GetParameters() {
		d.parameters = append(d.parameters, &mesos.Parameter{Key: parameter.Key})
	}
	for _, volume := range app.GetContainer().GetVolumes() {
		d.mount(volume.GetHostPath(), volume.GetPersistent().GetName(), volume.GetMode())
	}
	return d.workload()
}

// OfPod describes a pod. Its containers share their access.
func OfPod(pod *marathon.Pod) Workload {
	d := draftOfService(pod.GetId(), pod.GetNetworks(), pod.GetSecrets())
	for _, volume := range pod.GetVolumes() {
		d.mount(volume.GetHost(), volume.GetPersistent().GetName(), "RW")
	}
	all := Workload{Name: d.name, Group: d.group}
	for _, container := range pod.GetContainers() {
		d.image = container.GetImage().GetId()
		one := d.workload()
		all.Access, all.Inputs = cmp.Or(all.Access, one.Access), append(all.Inputs, one.Inputs...)
	}
	return all
}

// OfJob describes a job.
func OfJob(job *chronos.Job) Workload {
	container := job.GetContainer()
	d := &draft{name: "job " + job.GetName(), group: job.Group(), image: container.GetImage(), confined: job.GetConfined()}
	isBridged := container.GetType() == "DOCKER" && container.GetNetwork() != "HOST"
	d.hostNetwork = !isBridged && container.GetNetworkName() == "" && len(container.GetNetworkInfos()) == 0
	for _, use := range job.Secrets() {
		d.secrets = append(d.secrets, use.Source)
	}
	for _, parameter := range container.GetParameters() {
		d.parameters = append(d.parameters, &mesos.Parameter{Key: &parameter.Key})
	}
	for _, volume := range container.GetVolumes() {
		d.mount(volume.GetHostPath(), volume.GetPersistent().GetName(), volume.GetMode())
	}
	return d.workload()
}

// OfBatchJob describes a batch job. One with an image never uses the network of its host.
func OfBatchJob(status *batch.Status) Workload {
	job := status.GetJob()
	d := &draft{name: fmt.Sprint("batch job ", status.GetId()), group: job.GetGroup(), image: job.GetImage(), confined: status.GetConfined()}
	d.secrets = slices.Sorted(maps.Values(job.GetSecretEnv()))
	return d.workload()
}
