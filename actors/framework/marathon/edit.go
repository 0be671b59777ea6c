package marathon

import (
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/rights"
)

// edit completes a change whose definition was made from a stored version, in a form or an editor. Others may have changed the app since.
func (m *Marathon) edit(c definition.Change) (definition.Change, *pb.Refused) {
	if refused := m.requireFor(rights.Deployer, c.ID); refused != nil { // Even in a plan, conflicts tell about hidden values.
		return c, refused
	}
	if c.Before == nil {
		return c, refusal.Outdated("%s was deleted during your edit", c.ID)
	}
	a, version := m.apps.Get(c.ID), c.Asked.BaseVersion
	base := a.at(version)
	if base == nil {
		return c, refusal.Outdated("%s has no stored version %s, from which your edit was made; edit it again", c.ID, version)
	}
	if m.historyOf(a).DeletedAt > version { // Versions are times.
		return c, refusal.Outdated("%s was deleted and created again during your edit; edit it again", c.ID)
	}
	merged, err := m.settingsForChanges().Merge(c, base, m.newRole(c.ID, m.groups))
	if err != nil {
		return c, refusal.Outdated("%s %v", c.ID, err)
	}
	return merged, nil
}
