package marathon

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// The services of a Compose project that name the same image run the same digest, as they do on one Docker host. A project is
// a group. Clients that pull send the new digest for all of these services; a version without a digest gets that of its project.

// Ranks of the versions from which a Compose service can get a digest.
const (
	rankNone    = iota
	rankFormer  // It was replaced or deleted.
	rankPending // It waits for its step in a deployment.
	rankRunning
)

// projectImage returns the image with this name that the project of a Compose service has deployed; nil if there is none. Former
// versions count unless the service always pulls: as with Compose, deleting and creating a project needs no registry and upgrades nothing.
func (m *Marathon) projectImage(def *pb.App, name string) *pb.ImageRecord {
	tags := definition.TagsOf(def)
	at := slices.IndexFunc(tags, func(t definition.Tag) bool { return t.Name == name })
	if at < 0 || !def.IsComposeService() || tags[at].ForcePull && def.GetLabels()[pb.PullPolicyLabel] == "" {
		return nil
	}
	return m.deployedImage(appid.Parent(def.GetId()), tags[at], def.GetId())
}

// projectImages returns the images that new services of a project get, as NAME@DIGEST; nil if images aren't pinned.
func (m *Marathon) projectImages(project string) *pb.Images {
	if !m.config.PinImages {
		return nil
	}
	names := map[string]bool{}
	for _, record := range m.histories(project) {
		for _, image := range record.GetImages() {
			names[image.GetName()] = true
		}
	}
	images := &pb.Images{}
	for _, name := range values.SortedKeys(names) {
		if image := m.deployedImage(project, definition.Tag{Name: name}, ""); image != nil {
			images.Names = append(images.Names, name+"@"+image.GetDigest())
		}
	}
	return images
}

// builtImages returns the last build of each image of a project, also of deleted services, unless the image was pulled afterwards.
func (m *Marathon) builtImages(project string) map[string]string {
	built := map[string]string{}
	for _, v := range slices.Backward(m.serviceVersions(project)) {
		label := v.definition.GetLabels()[pb.BuiltImageLabel]
		name := strings.TrimSuffix(cmp.Or(label, definition.ImageOf(v.definition)), ":latest")
		if delete(built, name); label != "" && builtDigest(v.definition) != "" {
			built[name] = definition.ImageOf(v.definition)
		}
	}
	return built
}

// deployedImage implements projectImage for the service with this ID.
func (m *Marathon) deployedImage(project string, t definition.Tag, id string) *pb.ImageRecord {
	for _, v := range m.serviceVersions(project) {
		if t.ForcePull && (v.record.GetId() == id || v.rank == rankFormer) {
			continue
		}
		if image := pinned(v.record, v.definition, t.Name); image != nil {
			return image
		}
	}
	return nil
}

// serviceVersion is a version from which a Compose service can get an image.
type serviceVersion struct {
	record     *pb.AppRecord
	definition *pb.App
	rank       int
}

// serviceVersions returns the versions of a project's services by descending rank, and within a rank, the latest first.
func (m *Marathon) serviceVersions(project string) (versions []serviceVersion) {
	for _, record := range m.histories(project) {
		for _, def := range record.GetVersions() {
			if rank := rankOf(record, def); rank != rankNone && appid.Parent(record.GetId()) == project && def.IsComposeService() {
				versions = append(versions, serviceVersion{record, def, rank})
			}
		}
	}
	slices.SortStableFunc(versions, func(a, b serviceVersion) int {
		return cmp.Or(cmp.Compare(b.rank, a.rank), cmp.Compare(b.definition.GetVersion(), a.definition.GetVersion()))
	})
	return versions
}

func rankOf(record *pb.AppRecord, definition *pb.App) int {
	switch exists := !record.GetDeleted(); {
	case exists && definition.GetVersion() == record.GetRunning():
		return rankRunning
	case exists && definition == record.Versions[len(record.Versions)-1]:
		return rankPending
	case slices.Contains(record.GetUntried(), definition.GetVersion()):
		return rankNone
	}
	return rankFormer
}

// withdrawImage gives the release steps of a project the image to which a change has returned one of its services. They would
// otherwise run the withdrawn one before later changes. It skips the steps that are being deployed, or are about to be.
func (m *Marathon) withdrawImage(s *framework.Session, c definition.Change, next []definition.Change) {
	if !c.After.IsComposeService() || c.After.RunsItself() {
		return
	}
	// The name of another image is part of the file, which `troupe plan` compares. That of a build is not.
	withdrawn, restored := m.contentOf(c.Before), m.contentOf(c.After)
	restoresTag := c.OtherImage && !c.PullsNewImage() && restored != nil && definition.ImageOf(c.Before) == definition.ImageOf(c.After)
	restoresBuild := builtDigest(c.Before) != "" && builtDigest(c.After) != "" && !slices.Equal(withdrawn, restored) &&
		definition.ConfigurationOf(c.After) != c.After.GetVersion()
	if !restoresTag && !restoresBuild {
		return
	}
	for a := range m.apps.Below(appid.Parent(c.ID)) {
		step := a.definition()
		if appid.Parent(a.id()) == appid.Parent(c.ID) && step.IsComposeService() && step.RunsItself() && slices.Equal(m.contentOf(step), withdrawn) &&
			!m.runsFor(a.id(), withdrawn) && m.locks[a.id()] == nil && !slices.ContainsFunc(next, func(other definition.Change) bool { return other.ID == a.id() && !other.Unchanged() }) {
			after := proto.CloneOf(step)
			if restoresBuild {
				after.Container.Docker.Image = new(a.nameOfBuild(c.After))
			}
			m.apply(s, definition.Change{ID: a.id(), Before: step, After: after, Images: restored, OtherImage: true}, m.version(s))
			m.makeCurrent(s, a)
		}
	}
}

// contentOf is like imagesOf, but identifies a built image by its digest: each of its services has its own repository.
func (m *Marathon) contentOf(definition *pb.App) []string {
	if digest := builtDigest(definition); digest != "" {
		return []string{digest}
	}
	return m.imagesOf(definition)
}

// nameOfBuild returns the name under which an app has had the built image of another service, or else that service's name for it.
func (a *app) nameOfBuild(service *pb.App) string {
	for _, version := range slices.Backward(a.record.Versions) {
		if builtDigest(version) == builtDigest(service) {
			return definition.ImageOf(version)
		}
	}
	return definition.ImageOf(service)
}

// runsFor reports whether a service with these images depends on a release step.
func (m *Marathon) runsFor(step string, images []string) bool {
	for a := range m.apps.Below(appid.Parent(step)) {
		if service := a.definition(); !service.RunsItself() && slices.Contains(service.GetDependencies(), step) && slices.Equal(m.contentOf(service), images) {
			return true
		}
	}
	return false
}
