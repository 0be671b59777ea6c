package apps

import (
	"context"
	"slices"
)

// read returns the state of the app or pod. That of a pod has no tasks.
func (r *rollout) read(ctx context.Context) (shownApp, error) {
	if !r.pod {
		return r.rolloutOf(ctx, r.id)
	}
	var status struct {
		Spec struct {
			Version string
			Scaling struct{ Instances int }
		}
		Rollout            progress
		TerminationHistory []struct{ Message string }
	}
	if err := r.Get(ctx, (&Definition{ID: r.id, Pod: true}).path()+"::status?embed=pod.rollout", &status); err != nil {
		return shownApp{}, err
	}
	pod := shownApp{appFields: appFields{ID: r.id, Version: status.Spec.Version, Instances: status.Spec.Scaling.Instances, Rollout: status.Rollout}}
	for _, ended := range status.TerminationHistory {
		pod.LastTaskFailure.Message = ended.Message
	}
	deployments, err := r.Deployments(ctx)
	for _, d := range deployments {
		if slices.Contains(d.AffectedPods, r.id) {
			pod.Deployments = append(pod.Deployments, struct{ ID string }{d.ID})
		}
	}
	return pod, err
}

// podOutcome reports whether the change of a pod is complete, or why it has failed.
func (r *rollout) podOutcome(pod shownApp) (done bool, err error) {
	if len(pod.Deployments) > 0 && pod.Rollout.Failures >= tolerated {
		return false, &rolloutFailure{reason: r.failureText(pod), app: pod}
	}
	return len(pod.Deployments) == 0, nil
}
