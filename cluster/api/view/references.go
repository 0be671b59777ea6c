package view

import (
	"slices"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/references"
)

// Published is a registered framework with its references.
type Published struct {
	Fact   *local.FrameworkChanged
	Groups []*references.Group
}

func (v *OfMaster) referencesChanged(fact *local.ReferencesChanged) {
	node := v.frameworkNode(fact.FrameworkId)
	hadSet := declaresSet(node.references.Get(fact.Group.Name))
	if node.references.Set(fact.Group.Name, fact.Group); len(fact.Group.Definitions) == 0 {
		node.references.Delete(fact.Group.Name)
	}
	if hadSet || declaresSet(fact.Group) {
		node.declareSets(v.now())
	}
}

// References returns all registered frameworks with their last references.
func (v *OfMaster) References() (all []Published) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for node := range v.frameworks.Read {
		if node.fact != nil {
			all = append(all, Published{node.fact, slices.Collect(node.references.Read)})
		}
	}
	return all
}
