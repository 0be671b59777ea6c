package api

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/stream"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/exposure"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/wire"
)

// publishReferences passes the request of a subscribed framework to the master's actor.
func (m *Master) publishReferences(w http.ResponseWriter, r *http.Request, media web.MediaType, request *wire.PublishReferences) {
	if !m.ready(w, r) {
		return
	}
	const registryTimeout = 20 * time.Second
	response, err := handler.Ask[*wire.ReferencesPublished](r.Context(), m.config.Messenger, m.config.Actor, &local.HandlePublishReferences{
		Request: request, Principal: m.config.Principal(r), StreamId: r.Header.Get(stream.IDHeader),
	}, registryTimeout)
	if err != nil {
		web.Unavailable("the master doesn't respond: " + err.Error()).Send(w)
		return
	}
	web.Message(w, r, media, &local.InstanceResponse{Answer: &local.InstanceResponse_ReferencesPublished{ReferencesPublished: response}})
}

// publicationWait is how long a request waits for a service that has just subscribed.
const publicationWait = 3 * time.Second

// awaitReferences returns the registered frameworks with their references.
func (m *Master) awaitReferences(ctx context.Context) []view.Published {
	ctx, cancel := context.WithTimeout(ctx, publicationWait)
	defer cancel()
	for {
		all := m.view.References()
		if !slices.ContainsFunc(all, func(one view.Published) bool {
			return isMissing(one) && one.Fact.Connected && one.Fact.ReferencesRejection == "" && m.kindOf(one.Fact.Framework) != ""
		}) || !sleep.For(ctx, 20*time.Millisecond) {
			return all
		}
	}
}

func isMissing(one view.Published) bool { return one.Fact.References == references.State_MISSING }

func missingError(one view.Published) error {
	return fmt.Errorf("the references of framework %s are unknown; see `troupe trouble`", text.FirstLine(one.Fact.Framework.GetName()))
}

func workloadsOf(one view.Published) (all []exposure.Workload) {
	for _, group := range one.Groups {
		for _, definition := range group.Definitions {
			all = append(all, exposure.OfDefinition(group.Name, definition))
		}
	}
	return all
}

// mayExpose reports whether a framework could have a definition with access to its host that uses an input.
func mayExpose(one view.Published, input exposure.Input) bool {
	group := secrets.FrameworkGroup(one.Fact.Framework)
	return group == "" || !secrets.IsConfined(one.Fact.Framework.Labels) && rights.Share{Group: input.Group()}.Contains(group)
}
