package exposure

import (
	"cmp"
	"path"
	"slices"

	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/secrets"
)

// A deployer can stop the tasks of any app or job in the group, and start them again, so definitions count like tasks.

// draft contains the parts of a definition's tasks that HostAccess reads, and its references.
type draft struct {
	kind, id, group, image            string
	confined, privileged, hostNetwork bool
	secrets, mountedImages            []string
	parameters                        []*mesos.Parameter
	hostPaths                         []*mesos.Volume
	volumes                           []*references.Volume
}

// mount adds a path of the host, or a named volume.
func (d *draft) mount(hostPath, name, mode string) {
	if name == "" {
		d.hostPaths = append(d.hostPaths, &mesos.Volume{HostPath: &hostPath, Mode: mesos.Volume_Mode(mesos.Volume_Mode_value[mode]).Enum()})
		return
	}
	d.volumes = append(d.volumes, &references.Volume{Name: appid.Under(d.group, name), Writable: mode != "RO"})
}

func (d *draft) references() *references.Definition {
	found := &references.Definition{Kind: d.kind, Id: d.id, Secrets: secrets.UsedBy(secrets.Scope{Sources: d.secrets}.AddTo(nil)), Volumes: d.volumes}
	for _, image := range append([]string{d.image}, d.mountedImages...) {
		if images.IsPushed(image) {
			found.Images = append(found.Images, image)
		}
	}
	for _, volume := range d.hostPaths {
		written := namedvolume.WrittenHostPath(volume.GetHostPath(), volume.GetMode().String())
		if path.IsAbs(written) && !slices.Contains(found.HostPaths, written) {
			found.HostPaths = append(found.HostPaths, written)
		}
	}
	docker := &mesos.ContainerInfo_DockerInfo{Image: &d.image, Privileged: &d.privileged, Parameters: d.parameters}
	if !d.hostNetwork {
		docker.Network = mesos.ContainerInfo_DockerInfo_BRIDGE.Enum()
	}
	if !d.confined {
		found.HostAccess = HostAccess(&mesos.Task{Container: &mesos.ContainerInfo{Docker: docker, Volumes: d.hostPaths}})
	}
	return found
}

// OfDefinition describes a definition in a group.
func OfDefinition(group string, definition *references.Definition) Workload {
	w := Workload{Name: cmp.Or(definition.Name, definition.Kind+" "+definition.Id), Group: group, Access: definition.HostAccess}
	w.Inputs = append(secretInputs(definition.Secrets), imageInputs(definition.Images...)...)
	for _, volume := range definition.Volumes {
		input := Input{Volume, volume.Name}
		if w.Inputs = append(w.Inputs, input); volume.Writable {
			w.Writes = append(w.Writes, Change{input, w.Name})
		}
	}
	return w
}

func draftOfService(id string, networks []*marathon.Network, sources map[string]*marathon.SecretSource) *draft {
	d := &draft{kind: images.App, id: id, group: appid.Parent(id), hostNetwork: len(networks) == 0 || networks[0].GetMode() == "host"}
	for _, secret := range sources {
		d.secrets = append(d.secrets, secret.GetSource())
	}
	return d
}

// OfApp describes an app.
func OfApp(app *marathon.App) Workload { return ofAppIn("/", app) }

func ofAppIn(group string, app *marathon.App) Workload {
	d := draftOfApp(group, app)
	return OfDefinition(d.group, d.references())
}

// ReferencesOfApp returns the references of an app, whose ID must be absolute.
func ReferencesOfApp(app *marathon.App) *references.Definition {
	return draftOfApp("/", app).references()
}

func draftOfApp(group string, app *marathon.App) *draft {
	d, docker := draftOfService(appid.Under(group, app.GetId()), app.GetNetworks(), app.GetSecrets()), app.GetContainer().GetDocker()
	d.image, d.privileged, d.confined = docker.GetImage(), docker.GetPrivileged(), app.GetConfined()
	for _, parameter := range docker.GetParameters() {
		d.parameters = append(d.parameters, &mesos.Parameter{Key: parameter.Key})
	}
	for _, volume := range app.GetContainer().GetVolumes() {
		d.mountedImages = append(d.mountedImages, volume.GetImage())
		names := []string{""}
		if name := volume.GetPersistent().GetName(); name != "" {
			names = appid.Volumes(d.id, name, app.GetMembers())
		}
		for _, name := range names {
			d.mount(volume.GetHostPath(), name, volume.GetMode())
		}
	}
	return d
}

// OfPod describes a pod.
func OfPod(pod *marathon.Pod) Workload {
	return OfDefinition(appid.Parent(pod.GetId()), ReferencesOfPod(pod))
}

// ReferencesOfPod returns the references of a pod. If one of its containers has access to the host, the whole pod has.
func ReferencesOfPod(pod *marathon.Pod) *references.Definition {
	d := draftOfService(pod.GetId(), pod.GetNetworks(), pod.GetSecrets())
	for _, volume := range pod.GetVolumes() {
		d.mount(volume.GetHost(), volume.GetPersistent().GetName(), "RW")
	}
	all := d.references()
	all.HostAccess = ""
	for _, container := range pod.GetContainers() {
		d.image = container.GetImage().GetId()
		one := d.references()
		all.HostAccess, all.Images = cmp.Or(all.HostAccess, one.HostAccess), append(all.Images, one.Images...)
	}
	return all
}

// OfJob describes a job.
func OfJob(job *chronos.Job) Workload { return OfDefinition(job.Group(), ReferencesOfJob(job)) }

// ReferencesOfJob returns the references of a job.
func ReferencesOfJob(job *chronos.Job) *references.Definition {
	container := job.GetContainer()
	d := &draft{kind: images.Job, id: job.GetName(), group: job.Group(), image: container.GetImage(), confined: job.GetConfined()}
	isBridged := container.GetType() == "DOCKER" && container.GetNetwork() != "HOST"
	d.hostNetwork = !isBridged && container.GetNetworkName() == "" && len(container.GetNetworkInfos()) == 0
	for _, use := range job.Secrets() {
		d.secrets = append(d.secrets, use.Source)
	}
	for _, parameter := range container.GetParameters() {
		d.parameters = append(d.parameters, &mesos.Parameter{Key: &parameter.Key})
	}
	for _, volume := range container.GetVolumes() {
		d.mountedImages = append(d.mountedImages, volume.GetImage())
		d.mount(volume.GetHostPath(), volume.GetPersistent().GetName(), volume.GetMode())
	}
	found := d.references()
	if d.image != "" && !images.IsPushed(d.image) {
		found.CachedImages = []string{d.image}
	}
	return found
}
