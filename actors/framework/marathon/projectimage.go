package marathon

import (
	"cmp"
	"slices"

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
