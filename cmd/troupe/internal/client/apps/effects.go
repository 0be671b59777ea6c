package apps

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/troupe-project/troupe/actors/framework/marathon/effects"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// withEffects adds the effects on unlisted apps to a plan whose request couldn't name them, as Marathon would have done.
func (p GroupPlan) withEffects(existing Existing, unlisted Unlisted) (_ GroupPlan, err error) {
	stored := make([]*pb.App, len(existing.Services))
	for i, service := range existing.Services {
		if stored[i], err = typedApp(service.Fields); err != nil {
			return GroupPlan{}, err
		}
	}
	slices.SortFunc(stored, func(a, b *pb.App) int { return cmp.Compare(a.GetId(), b.GetId()) })
	planned := &pb.AppsPlanned{}
	for _, service := range p.Services {
		change := &pb.PlannedChange{Same: service.Same}
		if change.Before, err = typedApp(service.Before); err != nil {
			return GroupPlan{}, err
		}
		if change.After, err = typedApp(service.After); err != nil {
			return GroupPlan{}, err
		}
		for _, effect := range service.Volumes {
			change.Volumes = append(change.Volumes, &pb.VolumeEffect{Name: effect.Name, Empty: effect.Empty})
		}
		planned.Changes = append(planned.Changes, change)
	}
	for _, refusal := range effects.Add(planned, stored, unlisted.Remove, unlisted.Keep) {
		p.Invalid = append(p.Invalid, Invalid{refusal.Index, refusal.Path, refusal.Text})
	}
	if p.Invalid != nil {
		return GroupPlan{Invalid: p.Invalid}, nil
	}
	for i, change := range planned.Changes {
		p.Services[i].Warnings = nil
		for _, effect := range change.Warnings {
			warning := VolumeEffect{effect.Name, effect.Text, effect.Kind, effect.Warning, effect.Empty}
			p.Services[i].Warnings = append(p.Services[i].Warnings, warning)
		}
	}
	p.Unlisted = planned.Unlisted
	return p, nil
}

// typedApp converts a definition that Marathon has sent; nil stays nil. A pod keeps only its ID.
func typedApp(fields map[string]any) (*pb.App, error) {
	if fields == nil {
		return nil, nil
	}
	app := &pb.App{}
	if fields["containers"] != nil {
		app.Id, app.Pod = new(fmt.Sprint(fields["id"])), &pb.Pod{}
		return app, nil
	}
	text, _ := json.Marshal(fields) // It was decoded from JSON.
	if err := builtin.Decode(text, app); err != nil {
		return nil, fmt.Errorf("read the definition of %s: %w", fields["id"], err)
	}
	return app, nil
}
