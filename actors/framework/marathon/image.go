package marathon

import (
	"cmp"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/messages/calls"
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

// pinned returns the image of a definition's configuration with this name; nil if its digest is unknown.
func pinned(record *pb.AppRecord, def *pb.App, name string) *pb.ImageRecord {
	for _, image := range record.GetImages() {
		if image.GetConfiguration() == definition.ConfigurationOf(def) && image.GetName() == name {
			return image
		}
	}
	return nil
}

// imagesOf returns the known images of a stored definition, as NAME@DIGEST.
func (m *Marathon) imagesOf(def *pb.App) (images []string) {
	if a := m.apps.Get(def.GetId()); a != nil && m.config.PinImages {
		for _, image := range a.record.Images {
			if image.GetConfiguration() == definition.ConfigurationOf(def) {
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
func (m *Marathon) restoringImages(c definition.Change) definition.Change {
	c.OtherImage = c.Before != nil && c.After.GetVersionInfo() != nil && m.hasOtherImages(c.After, c.Before)
	return c
}

// checkImages refuses the digests in a request if they are invalid, or would have no effect.
func (m *Marathon) checkImages(msg *pb.ChangeApps) *pb.Refused {
	for _, image := range msg.Images {
		if !m.config.PinImages {
			refused := refusal.Invalid("Digests of images require Marathon's flag --pin_images")
			refused.Code = calls.CodeUnpinned
			return refused
		}
		if !imageWithDigest().MatchString(image) {
			return refusal.Invalid("Invalid image '%s'; expected NAME@sha256:DIGEST", image)
		}
	}
	return nil
}

// withImages completes a change with the digests in its request.
func (m *Marathon) withImages(c definition.Change, msg *pb.ChangeApps) definition.Change {
	c = m.restoringImages(c)
	editsWriter := c.Asked.GetBaseVersion() != "" && len(appdata.Mounts(c.After)) > 0 // A moved tag could keep its data elsewhere.
	c.KeepsImages = msg.KeepImages || editsWriter
	if c.After.GetVersionInfo() != nil && !c.Restart || c.After.GetLabels()[pb.PullPolicyLabel] == "never" && !c.After.IsComposeService() {
		return c
	}
	for _, t := range definition.TagsOf(c.After) {
		if at := slices.IndexFunc(msg.Images, func(image string) bool { return strings.HasPrefix(image, t.Name+"@") }); at >= 0 {
			c.Images = append(c.Images, msg.Images[at])
			c.OtherImage = c.OtherImage || c.Before != nil && !slices.Contains(m.imagesOf(c.Before), msg.Images[at])
		}
	}
	return c
}

// hasUntriedImages reports whether a change is based on a version whose new images haven't passed the app's gates.
func (m *Marathon) hasUntriedImages(c definition.Change) bool {
	base := c.Before
	if c.After.VersionInfo != nil {
		base = c.After
	}
	return m.isUntried(base) && m.hasOtherImages(base, m.running(c.ID))
}

// recordImages determines the images of an app's latest definition, which the change has just added.
func (m *Marathon) recordImages(a *app, c definition.Change) {
	configuration := definition.ConfigurationOf(c.After)
	if !m.config.PinImages || configuration == definition.ConfigurationOf(c.Before) {
		return
	}
	a.record.Images = slices.DeleteFunc(a.record.Images, func(image *pb.ImageRecord) bool {
		return !slices.ContainsFunc(a.record.Versions, func(v *pb.App) bool { return definition.ConfigurationOf(v) == image.GetConfiguration() })
	})
	for _, t := range definition.TagsOf(c.After) {
		previous := pinned(a.record, c.Before, t.Name)
		at := slices.IndexFunc(c.Images, func(image string) bool { return strings.HasPrefix(image, t.Name+"@") })
		switch own := pinned(a.record, c.After, t.Name); {
		case configuration != c.After.GetVersion(): // a rollback
			if own != nil {
				own.Restored = new(true)
			}
		case own != nil: // Another container of the pod has the same image.
		case at >= 0:
			a.pin(c.After, t.Name, c.Images[at][len(t.Name)+1:])
		case previous == nil:
		case c.KeepsImages:
			a.pin(c.After, t.Name, previous.GetDigest()).Restored = previous.Restored
		case c.KeepsDigest(t):
			a.pin(c.After, t.Name, previous.GetDigest())
		}
	}
}

// undoesPull reports whether an earlier definition lacks an image that was pulled since, and that a change has to keep.
func (m *Marathon) undoesPull(earlier *pb.App, c definition.Change) bool {
	record := m.apps.Get(c.ID).record
	return slices.ContainsFunc(definition.TagsOf(c.After), func(t definition.Tag) bool {
		former, latest := pinned(record, earlier, t.Name), pinned(record, c.Before, t.Name)
		return former != nil && latest != nil && former.GetDigest() != latest.GetDigest() && c.KeepsDigest(t)
	})
}

func (a *app) pin(def *pb.App, name, digest string) *pb.ImageRecord {
	image := &pb.ImageRecord{Configuration: new(definition.ConfigurationOf(def)), Name: &name, Digest: &digest}
	a.record.Images = append(a.record.Images, image)
	return image
}

// followsTag reports whether each task of a definition gets the current image of a tag.
func followsTag(def *pb.App, image *pb.ImageRecord) bool {
	_, hasPolicy := def.GetLabels()[pb.PullPolicyLabel]
	return !hasPolicy && !image.GetRestored() && slices.ContainsFunc(definition.TagsOf(def), func(t definition.Tag) bool { return t.Name == image.GetName() && t.ForcePull })
}

// deploysRelease reports whether a version is being deployed with its release. Its instances then get the image of that release.
func (m *Marathon) deploysRelease(a *app, version string) bool {
	d := m.locks[a.id()]
	return d != nil && version == a.definition().GetVersion() && hasAction(d.record.GetDeployment().GetSteps(), releaseApplication, a.id())
}

// pinnedImages returns NAME@DIGEST for each tag in a version of an app. The value is empty if the agent resolves the tag.
func (m *Marathon) pinnedImages(id, version string) map[string]string {
	a := m.apps.Get(id)
	if !m.config.PinImages || a == nil {
		return nil
	}
	def, byTag := a.at(version), map[string]string{}
	for _, t := range definition.TagsOf(def) {
		image := pinned(a.record, def, t.Name)
		if image == nil {
			image = m.projectImage(def, t.Name)
		}
		isPinned := image != nil && (!followsTag(def, image) || m.deploysRelease(a, version))
		byTag[t.Name] = values.IfText(isPinned, t.Name+"@"+image.GetDigest())
	}
	return byTag
}

// noteImage records the digest in the status of a task, and reports whether the version has another one. Tasks that were
// launched at the same time can find different images, if the tag moves or their agents have stored an older one.
func (m *Marathon) noteImage(id, version string, status *mesos.TaskStatus) (differs bool) {
	for _, label := range status.GetLabels().GetLabels() {
		a, parts := m.apps.Get(id), imageWithDigest().FindStringSubmatch(label.GetValue())
		if !m.config.PinImages || label.GetKey() != local.ImageLabel || a == nil || parts == nil {
			continue
		}
		def, name, digest := a.at(version), parts[1], parts[2]
		if image := pinned(a.record, def, name); image != nil {
			return image.GetDigest() != digest && !followsTag(def, image)
		}
		if slices.ContainsFunc(definition.TagsOf(def), func(t definition.Tag) bool { return t.Name == name }) {
			image := a.pin(def, name, cmp.Or(m.projectImage(def, name).GetDigest(), digest))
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
