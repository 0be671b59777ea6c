package marathon

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// The services of a Compose project that name the same image run the same digest, as they do on one Docker host. A project is
// a group. Clients that pull send the new digest for all of these services; a version without a digest gets that of its project.

func isComposeService(definition *pb.App) bool { return definition.GetLabels()[labelCompose] != "" }

// Ranks of the versions from which a Compose service can get a digest.
const (
	rankNone    = iota
	rankFormer  // It was replaced or deleted.
	rankPending // It waits for its step in a deployment.
	rankRunning
)

// projectImage returns the image with this name that the project of a Compose service has deployed; nil if there is none. Former
// versions count only for tags that a launch takes from the agent's store, which may have an older image.
func (m *Marathon) projectImage(definition *pb.App, name string) (found *pb.ImageRecord) {
	tags := tagsOf(definition)
	at := slices.IndexFunc(tags, func(t tag) bool { return t.name == name })
	if at < 0 || !isComposeService(definition) || tags[at].forcePull && definition.GetLabels()[labelPullPolicy] == "" {
		return nil
	}
	project, bestRank, bestVersion := appid.Parent(definition.GetId()), rankNone, ""
	for _, record := range m.histories(project) {
		if appid.Parent(record.GetId()) != project || tags[at].forcePull && record.GetId() == definition.GetId() {
			continue
		}
		for _, other := range record.GetVersions() {
			image, rank := pinned(record, other, name), rankOf(record, other)
			if image == nil || !isComposeService(other) || rank == rankNone || rank == rankFormer && tags[at].refreshed {
				continue
			}
			if cmp.Or(cmp.Compare(rank, bestRank), cmp.Compare(other.GetVersion(), bestVersion)) > 0 {
				found, bestRank, bestVersion = image, rank, other.GetVersion()
			}
		}
	}
	return found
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
func (m *Marathon) withdrawImage(s *framework.Session, c change, next []change) {
	if !c.otherImage || c.pullsNewImage() || !isComposeService(c.after) || runsItself(c.after) {
		return
	}
	withdrawn, restored := m.imagesOf(c.before), m.imagesOf(c.after)
	if restored == nil || c.before.GetContainer().GetDocker().GetImage() != c.after.GetContainer().GetDocker().GetImage() {
		return // Another name is part of the definition, which `troupe plan` compares.
	}
	for a := range m.apps.Below(appid.Parent(c.id)) {
		step := a.definition()
		if appid.Parent(a.id()) == appid.Parent(c.id) && isComposeService(step) && runsItself(step) && slices.Equal(m.imagesOf(step), withdrawn) &&
			!m.runsFor(a.id(), withdrawn) && m.locks[a.id()] == nil && !slices.ContainsFunc(next, func(other change) bool { return other.id == a.id() && !other.unchanged() }) {
			m.apply(change{id: a.id(), before: step, after: proto.CloneOf(step), images: restored, otherImage: true}, m.version(s))
			m.makeCurrent(s, a)
		}
	}
}

// runsFor reports whether a service with these images depends on a release step.
func (m *Marathon) runsFor(step string, images []string) bool {
	for a := range m.apps.Below(appid.Parent(step)) {
		if service := a.definition(); !runsItself(service) && slices.Contains(service.GetDependencies(), step) && slices.Equal(m.imagesOf(service), images) {
			return true
		}
	}
	return false
}
