package definition

import (
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/images"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// ImageOf returns the image of an app; empty if it has none.
func ImageOf(definition *pb.App) string { return definition.GetContainer().GetDocker().GetImage() }

// Tag is an image in a definition whose name has no digest.
type Tag struct {
	Name      string
	ForcePull bool
	refreshed bool // Each launch with this name asks the registry.
}

// TagsOf returns the images of an app or a pod whose digests Marathon can choose.
func TagsOf(definition *pb.App) (tags []Tag) {
	if docker := definition.GetContainer().GetDocker(); docker != nil && !slices.ContainsFunc(docker.Parameters, func(p *pb.Parameter) bool { return p.GetKey() == "pull" }) {
		_, version, _ := strings.Cut(docker.GetImage()[strings.LastIndexByte(docker.GetImage(), '/')+1:], ":")
		latest := definition.Container.GetType() == TypeDocker && (version == "" || version == "latest")
		tags = append(tags, Tag{docker.GetImage(), docker.GetForcePullImage(), docker.GetForcePullImage() || latest})
	}
	for _, container := range definition.GetPod().GetContainers() {
		if image := container.Image; image != nil {
			tags = append(tags, Tag{image.GetId(), image.GetForcePull(), image.GetForcePull()})
		}
	}
	return slices.DeleteFunc(tags, func(t Tag) bool { return strings.Contains(t.Name, "@") })
}

// PullsNewImage reports whether the client has found another image in the registry.
func (c Change) PullsNewImage() bool { return c.OtherImage && len(c.Images) > 0 }

// KeepsDigest reports whether only a pull can change the digest of a tag in this change.
func (c Change) KeepsDigest(t Tag) bool {
	policy := c.After.GetLabels()[pb.PullPolicyLabel]
	return !t.refreshed || policy == "missing" || policy == "never" || !t.ForcePull && (c.After.IsComposeService() || images.IsPushed(t.Name) && !c.Restart)
}
