package compose

import (
	"cmp"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

// relations answer questions about all services, so that the conversion of one service doesn't visit the others. Unless noted otherwise,
// the keys are names of services, and lists are sorted.
type relations struct {
	// ids contains the ID of each service's app.
	ids map[string]string
	// imageUsers and imageBuilders contain services by the name of their image, without the tag latest.
	imageUsers, imageBuilders map[string][]string
	// linkNames are the aliases in the links of other services.
	linkNames  map[string][]string
	dependents map[string][]types.ServiceDependency
	// isOwner means that another service uses the network of a service.
	isOwner map[string]bool
}

func withoutLatest(image string) string { return strings.TrimSuffix(image, ":latest") }

func (p *Project) findRelations() relations {
	r := relations{
		ids: map[string]string{}, imageUsers: map[string][]string{}, imageBuilders: map[string][]string{}, linkNames: map[string][]string{},
		dependents: map[string][]types.ServiceDependency{}, isOwner: map[string]bool{},
	}
	for _, name := range sortedKeys(p.model.Services) {
		service := p.model.Services[name]
		image := withoutLatest(service.Image)
		r.ids[name], r.imageUsers[image] = p.idOf(name), append(r.imageUsers[image], name)
		if service.Build != nil {
			built := cmp.Or(image, p.model.Name+"-"+name) // Compose's default
			r.imageBuilders[built] = append(r.imageBuilders[built], name)
		}
		for _, link := range service.Links {
			target, alias, _ := strings.Cut(link, ":")
			r.linkNames[target] = append(r.linkNames[target], alias)
		}
		for target, dependency := range service.DependsOn {
			r.dependents[target] = append(r.dependents[target], dependency)
		}
		if owner, found := p.ownerOf(service); found {
			r.isOwner[owner.Name] = true
		}
	}
	return r
}
