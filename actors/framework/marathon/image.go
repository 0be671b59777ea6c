package marathon

import (
	"cmp"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/pattern"
)

// With Config.PinImages, all tasks of a configuration run the same images, even if their tags move. A configuration gets
// the digest of an image from the first of these sources, and keeps it:
//
//   - The request, if the client has asked the registry.
//   - The previous configuration, unless a launch asks the registry for this tag. A Compose service also keeps latest, and
//     an update also keeps a pushed latest.
//   - For a Compose service, its project; see projectimage.go.
//   - The first task that runs. Until then, tasks are launched with the tag.
//
// Tasks are launched with NAME@DIGEST, which agents of all versions understand. Definitions don't change.
//
// pb.PullPolicyLabel makes replacements keep their image also with forcePullImage. With missing or never, updates and restarts
// keep it too. With never, so do requests with digests, unless the app shares the image with a Compose project.

// imageWithDigest matches NAME@DIGEST.
var imageWithDigest = pattern.Of(`^([^@]+)@(sha256:[0-9a-f]{64})$`)

// tag is an image in a definition whose name has no digest.
type tag struct {
	name      string
	forcePull bool
	refreshed bool // Each launch with this name asks the registry.
}

func tagsOf(definition *pb.App) (tags []tag) {
	if docker := definition.GetContainer().GetDocker(); docker != nil && !slices.ContainsFunc(docker.Parameters, func(p *pb.Parameter) bool { return p.GetKey() == "pull" }) {
		_, version, _ := strings.Cut(docker.GetImage()[strings.LastIndexByte(docker.GetImage(), '/')+1:], ":")
		latest := definition.Container.GetType() == typeDocker && (version == "" || version == "latest")
		tags = append(tags, tag{docker.GetImage(), docker.GetForcePullImage(), docker.GetForcePullImage() || latest})
	}
	for _, container := range definition.GetPod().GetContainers() {
		if image := container.Image; image != nil {
			tags = append(tags, tag{image.GetId(), image.GetForcePull(), image.GetForcePull()})
		}
	}
	return slices.DeleteFunc(tags, func(t tag) bool { return strings.Contains(t.name, "@") })
}

// pinned returns the image of a definition's configuration with this name; nil if its digest is unknown.
func pinned(record *pb.AppRecord, definition *pb.App, name string) *pb.ImageRecord {
	for _, image := range record.GetImages() {
		if image.GetConfiguration() == configurationOf(definition) && image.GetName() == name {
			return image
		}
	}
	return nil
}

// imagesOf returns the known images of a stored definition, as NAME@DIGEST.
func (m *Marathon) imagesOf(definition *pb.App) (images []string) {
	if a := m.apps.Get(definition.GetId()); a != nil && m.config.PinImages {
		for _, image := range a.record.Images {
			if image.GetConfiguration() == configurationOf(definition) {
				images = append(images, image.GetName()+"@"+image.GetDigest())
			}
		}
	}
	slices.Sort(images)
	return images
}

// hasOtherImages reports whether a stored definition is known to have images that the base lacks.
func (m *Marathon) hasOtherImages(definition, base *pb.App) bool {
	has := m.imagesOf(base)
	return slices.ContainsFunc(m.imagesOf(definition), func(image string) bool { return !slices.Contains(has, image) })
}

// restoringImages completes a change that may return to a stored definition.
func (m *Marathon) restoringImages(c change) change {
	c.otherImage = c.before != nil && c.after.GetVersionInfo() != nil && m.hasOtherImages(c.after, c.before)
	return c
}

// checkImages refuses the digests in a request if they are invalid, or would have no effect.
func (m *Marathon) checkImages(msg *pb.ChangeApps) *pb.Refused {
	for _, image := range msg.Images {
		if !m.config.PinImages {
			return refuse(invalid, "Digests of images require Marathon's flag --pin_images")
		}
		if !imageWithDigest().MatchString(image) {
			return refuse(invalid, "Invalid image '%s'; expected NAME@sha256:DIGEST", image)
		}
	}
	return nil
}

// withImages completes a change with the digests in its request.
func (m *Marathon) withImages(c change, msg *pb.ChangeApps) change {
	c = m.restoringImages(c)
	c.keepsImages = msg.KeepImages
	if c.after.GetVersionInfo() != nil && !c.restart || c.after.GetLabels()[pb.PullPolicyLabel] == "never" && !isComposeService(c.after) {
		return c
	}
	for _, t := range tagsOf(c.after) {
		if at := slices.IndexFunc(msg.Images, func(image string) bool { return strings.HasPrefix(image, t.name+"@") }); at >= 0 {
			c.images = append(c.images, msg.Images[at])
			c.otherImage = c.otherImage || c.before != nil && !slices.Contains(m.imagesOf(c.before), msg.Images[at])
		}
	}
	return c
}

// pullsNewImage reports whether the client has found another image in the registry.
func (c change) pullsNewImage() bool { return c.otherImage && len(c.images) > 0 }

// hasUntriedImages reports whether a change is based on a version whose new images haven't passed the app's gates.
func (m *Marathon) hasUntriedImages(c change) bool {
	base := c.before
	if c.after.VersionInfo != nil {
		base = c.after
	}
	return m.isUntried(base) && m.hasOtherImages(base, m.running(c.id))
}

// recordImages determines the images of an app's latest definition, which the change has just added.
func (m *Marathon) recordImages(a *app, c change) {
	configuration := configurationOf(c.after)
	if !m.config.PinImages || configuration == configurationOf(c.before) {
		return
	}
	a.record.Images = slices.DeleteFunc(a.record.Images, func(image *pb.ImageRecord) bool {
		return !slices.ContainsFunc(a.record.Versions, func(v *pb.App) bool { return configurationOf(v) == image.GetConfiguration() })
	})
	for _, t := range tagsOf(c.after) {
		previous := pinned(a.record, c.before, t.name)
		at := slices.IndexFunc(c.images, func(image string) bool { return strings.HasPrefix(image, t.name+"@") })
		switch own := pinned(a.record, c.after, t.name); {
		case configuration != c.after.GetVersion(): // a rollback
			if own != nil {
				own.Restored = new(true)
			}
		case own != nil: // Another container of the pod has the same image.
		case at >= 0:
			a.pin(c.after, t.name, c.images[at][len(t.name)+1:])
		case previous == nil:
		case c.keepsImages:
			a.pin(c.after, t.name, previous.GetDigest()).Restored = previous.Restored
		case c.keepsDigest(t):
			a.pin(c.after, t.name, previous.GetDigest())
		}
	}
}

// keepsDigest reports whether only a pull can change the digest of a tag in this change.
func (c change) keepsDigest(t tag) bool {
	policy := c.after.GetLabels()[pb.PullPolicyLabel]
	return !t.refreshed || policy == "missing" || policy == "never" || !t.forcePull && (isComposeService(c.after) || images.IsPushed(t.name) && !c.restart)
}

// undoesPull reports whether an earlier definition lacks an image that was pulled since, and that a change has to keep.
func (m *Marathon) undoesPull(earlier *pb.App, c change) bool {
	record := m.apps.Get(c.id).record
	return slices.ContainsFunc(tagsOf(c.after), func(t tag) bool {
		former, latest := pinned(record, earlier, t.name), pinned(record, c.before, t.name)
		return former != nil && latest != nil && former.GetDigest() != latest.GetDigest() && c.keepsDigest(t)
	})
}

func (a *app) pin(definition *pb.App, name, digest string) *pb.ImageRecord {
	image := &pb.ImageRecord{Configuration: new(configurationOf(definition)), Name: &name, Digest: &digest}
	a.record.Images = append(a.record.Images, image)
	return image
}

// followsTag reports whether each task of a definition gets the current image of a tag.
func followsTag(definition *pb.App, image *pb.ImageRecord) bool {
	_, hasPolicy := definition.GetLabels()[pb.PullPolicyLabel]
	return !hasPolicy && !image.GetRestored() && slices.ContainsFunc(tagsOf(definition), func(t tag) bool { return t.name == image.GetName() && t.forcePull })
}

// deploysRelease reports whether a version is being deployed with its release. Its instances then get the image of that release.
func (m *Marathon) deploysRelease(a *app, version string) bool {
	d := m.locks[a.id()]
	return d != nil && version == a.definition().GetVersion() && hasAction(d.record.GetDeployment().GetSteps(), releaseApplication, a.id())
}

// pinImage gives a task the image of an app's version, and asks its agent to report the digest.
func (m *Marathon) pinImage(task *mesos.TaskInfo, id, version string) {
	a := m.apps.Get(id)
	if !m.config.PinImages || a == nil {
		return
	}
	definition, docker, own := a.at(version), task.GetContainer().GetDocker(), task.GetContainer().GetMesos().GetImage()
	name := docker.GetImage()
	if docker == nil {
		name = own.GetDocker().GetName()
	}
	if !slices.ContainsFunc(tagsOf(definition), func(t tag) bool { return t.name == name }) {
		return
	}
	task.Labels = &mesos.Labels{Labels: append(task.GetLabels().GetLabels(), &mesos.Label{Key: new(local.ImageLabel), Value: &name})}
	image := pinned(a.record, definition, name)
	if image == nil {
		image = m.projectImage(definition, name)
	}
	if image == nil || followsTag(definition, image) && !m.deploysRelease(a, version) {
		return
	}
	full := name + "@" + image.GetDigest()
	if docker != nil {
		docker.Image, docker.ForcePullImage = &full, new(false)
	}
	if own != nil {
		own.Docker.Name, own.Cached = &full, new(true)
	}
}

// noteImage records the digest in the status of a task, and reports whether the version has another one. Tasks that were
// launched at the same time can find different images, if the tag moves or their agents have stored an older one.
func (m *Marathon) noteImage(id, version string, status *mesos.TaskStatus) (differs bool) {
	for _, label := range status.GetLabels().GetLabels() {
		a, parts := m.apps.Get(id), imageWithDigest().FindStringSubmatch(label.GetValue())
		if !m.config.PinImages || label.GetKey() != local.ImageLabel || a == nil || parts == nil {
			continue
		}
		definition, name, digest := a.at(version), parts[1], parts[2]
		if image := pinned(a.record, definition, name); image != nil {
			return image.GetDigest() != digest && !followsTag(definition, image)
		}
		if slices.ContainsFunc(tagsOf(definition), func(t tag) bool { return t.name == name }) {
			image := a.pin(definition, name, cmp.Or(m.projectImage(definition, name).GetDigest(), digest))
			m.keep(a)
			return image.GetDigest() != digest
		}
	}
	return false
}

// checkImage replaces the task of an instance if it has another image than its version.
func (m *Marathon) checkImage(s *framework.Session, i *instance, status *mesos.TaskStatus) {
	if !m.noteImage(i.app.id(), i.made.version, status) || status.GetState() != mesos.TaskState_TASK_RUNNING || i.record.GetKilling() || m.instances[i.taskID] != i {
		return
	}
	s.Log().Info().Str("task", i.taskID).Msg("replacing a task that has another image than its version")
	if i.continues() {
		i.change().Restarts = new(true)
	}
	m.kill(s, i)
	m.markDirty(i.app.id())
}
