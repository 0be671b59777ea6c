package marathonapi

import (
	"context"
	"slices"
)

// Deployment is a change in progress.
type Deployment struct {
	ID                         string
	AffectedApps, AffectedPods []string
	CurrentStep, TotalSteps    int
	CurrentActions             []struct{ Action, App string }
	Steps                      []struct {
		Actions []struct{ Action, App, Pod string }
	}
}

// IsAtGate reports whether the deployment waits for a release or canaries.
func (d Deployment) IsAtGate() bool {
	return len(d.CurrentActions) > 0 && slices.Contains([]string{"ReleaseApplication", "CanaryApplication"}, d.CurrentActions[0].Action)
}

// IsUpdating reports whether the current step launches or kills instances of an app.
func (d Deployment) IsUpdating(id string) bool {
	return !d.IsAtGate() && slices.ContainsFunc(d.CurrentActions, func(action struct{ Action, App string }) bool { return action.App == id })
}

// Affects reports whether the deployment changes an app or a pod.
func (d Deployment) Affects(id string) bool {
	return slices.Contains(d.AffectedApps, id) || slices.Contains(d.AffectedPods, id)
}

// StepOf returns the number of the first step for an app or a pod, counted like CurrentStep; 0 if there is none.
func (d Deployment) StepOf(id string) int {
	for i, step := range d.Steps {
		for _, action := range step.Actions {
			if action.App == id || action.Pod == id {
				return i + 1
			}
		}
	}
	return 0
}

// Deployments returns the changes in progress.
func (c Client) Deployments(ctx context.Context) (all []Deployment, err error) {
	err = c.Get(ctx, "/v2/deployments", &all)
	return all, err
}

// Deployment returns a deployment in progress; zero if it has ended.
func (c Client) Deployment(ctx context.Context, id string) (Deployment, error) {
	all, err := c.Deployments(ctx)
	if at := slices.IndexFunc(all, func(d Deployment) bool { return d.ID == id }); at >= 0 {
		return all[at], nil
	}
	return Deployment{}, err
}
