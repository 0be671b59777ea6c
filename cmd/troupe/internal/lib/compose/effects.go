package compose

import (
	"slices"

	"github.com/troupe-project/troupe/messages/consequence"
)

// VolumeEffect is an effect of an app's change on its data, as in Marathon's plan.
type VolumeEffect struct {
	Name, Text, Kind string
	Warning, Empty   bool
}

// AdjustEffects corrects the effects that Marathon has planned for an app's definition. Marathon doesn't know the folders of the
// project, or the volumes that PlanVolumes has returned.
func (p *Project) AdjustEffects(id string, planned []VolumeEffect) (effects []VolumeEffect) {
	if slices.Contains(p.renamedHosts, id) {
		effects = append(effects, VolumeEffect{Warning: true,
			Text: "gets another host name a last time; if it finds its files by that name, as RabbitMQ does, set hostname to the present one"})
	}
	for _, warning := range p.moves[id] {
		effects = append(effects, VolumeEffect{Text: warning, Kind: consequence.LeaveData, Warning: true})
	}
	for _, effect := range planned {
		switch folder, fixedName := p.folders[effect.Name], p.fixedNameOf(effect.Name); {
		case folder != "" && effect.Empty: // It is filled first.
			continue
		case slices.Contains(p.filled, effect.Name) && !effect.Warning: // This replaces an interrupted fill.
			continue
		case folder != "" && !effect.Warning: // The folder may never have filled it.
			effect.Warning = true
			effect.Text += ", not the files of " + p.relative(folder)
		case fixedName != "" && effect.Empty:
			effect.Warning = true
			effect.Text += "; unlike in Docker, its name " + fixedName + " doesn't give it the data of another project's volume"
		}
		effects = append(effects, effect)
	}
	return effects
}
