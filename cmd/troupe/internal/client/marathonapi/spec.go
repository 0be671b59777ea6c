package marathonapi

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/routing"
)

// SpecOf reads a definition in its JSON form. Invalid fields stay zero, because Marathon reports them. A pod keeps its containers, and the
// fields that apps also have. A definition that a command sends stays a map, so that the fields of later versions pass through.
func SpecOf(definition map[string]any) *pb.App {
	spec := struct {
		*pb.App
		Containers []*pb.PodContainer
	}{App: &pb.App{}}
	encoded, _ := json.Marshal(definition)
	builtin.Decode(encoded, &spec)
	if spec.Containers != nil {
		spec.Pod = &pb.Pod{Containers: spec.Containers}
	}
	return spec.App
}

// HasWritableMount reports whether an app can write to a volume or a path of its host.
func HasWritableMount(app *pb.App) bool {
	return slices.ContainsFunc(app.GetContainer().GetVolumes(), func(v *pb.Volume) bool { return v.GetMode() == "RW" })
}

// Tags returns the names of the images of an app or a pod that have no digest.
func Tags(app *pb.App) (tags []string) {
	names := []string{app.GetContainer().GetDocker().GetImage()}
	for _, container := range app.GetPod().GetContainers() {
		names = append(names, container.GetImage().GetId())
	}
	for _, name := range names {
		if name != "" && !strings.Contains(name, "@") {
			tags = append(tags, name)
		}
	}
	return tags
}

// NetworkOwner returns the app whose network this one uses; empty if there is none.
func (a App) NetworkOwner() string {
	for _, network := range a.Networks {
		if id, isShared := strings.CutPrefix(network.GetName(), routing.SharedPrefix); isShared {
			return id
		}
	}
	return ""
}
