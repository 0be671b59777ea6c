package api

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/imagestore"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/exposure"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/wire"
)

// This file takes the steps of Marathon's operations that move the tags of pushed images.

// tagTimeout limits the retries while the masters lack a majority, or the references of a service.
const tagTimeout = 5 * time.Minute

// tagSteps contains the IDs of the published steps that this master has taken.
type tagSteps struct {
	mu    sync.Mutex
	taken map[string]bool
}

// published is called after a framework has published references.
func (m *Master) published(ctx context.Context, request *wire.PublishReferences) {
	m.secrets.CommitRevisions(ctx)
	if len(dueTags(request.GetGroups())) > 0 {
		go m.moveTags(context.WithoutCancel(ctx))
	}
}

func dueTags(groups []*references.Group) []*references.Step {
	var all references.Project
	for _, group := range groups {
		all.Add(group.GetDefinitions())
	}
	return slices.DeleteFunc(all.Steps, func(step *references.Step) bool { return !step.Due || step.Kind != references.Step_MOVE_TAG })
}

// moveTags takes the due steps in the view, which contains only the references that the master has accepted.
func (m *Master) moveTags(ctx context.Context) {
	m.tagSteps.mu.Lock()
	defer m.tagSteps.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, tagTimeout)
	defer cancel()
	m.view.CatchUp(ctx)
	taken := map[string]bool{}
	for _, publisher := range m.view.References() {
		for _, step := range dueTags(publisher.Groups) {
			if taken[step.Id] = true; m.tagSteps.taken[step.Id] {
				continue
			}
			result := &references.StepResult{NoServer: m.config.Images == nil || m.services.KindOf(publisher.Fact.Framework) == ""}
			if !result.NoServer {
				result.Refusal = m.moveTag(ctx, step)
			}
			if !m.view.Leads() { // The next master takes the step.
				return
			}
			m.config.Messenger.Send(m.config.Actor, &local.StepTaken{Step: step.WithResult(result)})
		}
	}
	m.tagSteps.taken = taken
}

// moveTag returns why the tag hasn't moved; empty if it has.
func (m *Master) moveTag(ctx context.Context, step *references.Step) (refusal string) {
	name, err := images.Parse(step.Subject)
	if err != nil || !images.IsTag(name.Tag) {
		return "invalid name of an image"
	}
	checkTag := func(tag string) (int, string) {
		if step.ByAdmin {
			return 0, ""
		}
		return statusAndText(m.workloads.CheckUnreserved(ctx, exposure.Image, tag))
	}
	for {
		if err = m.config.Images.MoveTag(ctx, name, checkTag); err == nil {
			return ""
		}
		isTemporary := imagestore.StatusOf(err) == http.StatusServiceUnavailable && m.view.Leads()
		if !isTemporary || !sleep.For(ctx, time.Second) {
			return err.Error()
		}
	}
}

// statusAndText converts a *web.Refusal to the results of imagestore.Caller.CheckTag.
func statusAndText(err error) (int, string) {
	if refusal, is := errors.AsType[*web.Refusal](err); is {
		return refusal.Status, refusal.Text
	}
	return 0, ""
}
