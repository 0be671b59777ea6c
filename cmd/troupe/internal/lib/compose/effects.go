package compose

import "slices"

// VolumeEffect is an effect of an app's change on its data, as in Marathon's plan.
type VolumeEffect struct {
	Name, Text string
	// Warning means that the user should confirm the change. Empty means that the volume has no data.
	Warning, Empty bool
}

// AdjustEffects corrects the effects that Marathon has planned for an app's definition. Marathon doesn't know the folders of the
// project, the volumes that PlanVolumes has returned, or the purpose of anchors.
func (p *Project) AdjustEffects(id string, fields map[string]any, planned []VolumeEffect) (effects []VolumeEffect) {
	if slices.Contains(p.renamedHosts, id) {
		effects = append(effects, VolumeEffect{Warning: true,
			Text: "gets another host name a last time; if it finds its files by that name, as RabbitMQ does, set hostname to the present one"})
	}
	for _, warning := range p.moves[id] {
		effects = append(effects, VolumeEffect{Text: warning, Warning: true})
	}
	for _, effect := range planned {
		switch folder, fixedName := p.folders[effect.Name], p.fixedNameOf(effect.Name); {
		case p.exchangesAnchor(id, fields, effect.Name):
			continue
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
