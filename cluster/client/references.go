package client

import (
	"net/http"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/version"
	"github.com/troupe-project/troupe/messages/wire"
)

// registryTimeout is the default time that the master waits for its registry.
const registryTimeout = 20 * time.Second

// publishReferences sends a request in the background. The request carries the ID of the current stream, even if the framework
// subscribes again in the meantime.
func (s *Scheduler) publishReferences(messenger actors.Messenger, from actors.PID, request *wire.PublishReferences) {
	stream, master := s.subscription()
	go func() {
		call := &local.InstanceCall{Call: &local.InstanceCall_PublishReferences{PublishReferences: request}}
		answer, _, err := s.askInstances(call, "", stream, registryTimeout)
		response := answer.GetReferencesPublished()
		switch {
		case err == nil && response != nil:
		case err == nil:
			response = &wire.ReferencesPublished{Revision: request.Revision, Error: new("unexpected response")}
		case statusOf(err) < http.StatusInternalServerError && s.isMesos(master):
			response = &wire.ReferencesPublished{Revision: request.Revision, Unsupported: new(true)}
		default:
			response = &wire.ReferencesPublished{Revision: request.Revision, Error: new(err.Error())}
		}
		messenger.Send(from, response)
	}()
}

// isMesos reports whether a master is known to be one of Apache Mesos. A refused call doesn't prove this, because a standby may have
// sent the refusal.
func (s *Scheduler) isMesos(master string) bool {
	e := s.send(askFor)
	defer s.end(e)
	node := rest.Client{HTTP: s.http, URL: s.config.Scheme + "://" + master, Header: http.Header{version.Header: {version.Reported()}}}
	header, err := node.Call(e, http.MethodGet, "/health", nil, nil)
	return err == nil && header.Get(version.Header) == ""
}

// stopMembers sends a request in the background, like publishReferences.
func (s *Scheduler) stopMembers(messenger actors.Messenger, from actors.PID, request *wire.StopMembers) {
	stream, master := s.subscription()
	go func() {
		call := &local.InstanceCall{Call: &local.InstanceCall_StopMembers{StopMembers: request}}
		answer, _, err := s.askInstances(call, "", stream, registryTimeout)
		response := &wire.StopsDecided{Sequence: request.Sequence, Error: "unexpected response"}
		switch {
		case err == nil && answer.GetStopsDecided() != nil:
			response = answer.GetStopsDecided()
		case err == nil:
		case statusOf(err) < http.StatusInternalServerError && s.isMesos(master):
			response.Error = "sets of tasks can't be used until the cluster is upgraded; upgrade the master at " + master
		default:
			response.Error = err.Error()
		}
		messenger.Send(from, response)
	}()
}

// revisionsTimeout is longer than the time after which a framework replaces its request.
const revisionsTimeout = time.Minute

// watchRevisions sends a request in the background, like publishReferences.
func (s *Scheduler) watchRevisions(messenger actors.Messenger, from actors.PID, request *wire.WatchRevisions) {
	stream, _ := s.subscription()
	go func() {
		call := &local.InstanceCall{Call: &local.InstanceCall_WatchRevisions{WatchRevisions: request}}
		answer, _, err := s.askInstances(call, "", stream, revisionsTimeout)
		response := &wire.RevisionsChanged{Sequence: request.Sequence, Error: new("unexpected response")}
		if err != nil {
			response.Error = new(err.Error())
		} else if answer.GetRevisionsChanged() != nil {
			response = answer.GetRevisionsChanged()
		}
		messenger.Send(from, response)
	}()
}
