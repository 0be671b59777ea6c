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

// publicationTimeout is the default time that the master waits for its registry.
const publicationTimeout = 20 * time.Second

// publishReferences sends a request in the background. The request carries the ID of the current stream, even if the framework
// subscribes again in the meantime.
func (s *Scheduler) publishReferences(messenger actors.Messenger, from actors.PID, request *wire.PublishReferences) {
	stream, master := s.subscription()
	go func() {
		call := &local.InstanceCall{Call: &local.InstanceCall_PublishReferences{PublishReferences: request}}
		answer, _, err := s.askInstances(call, "", stream, publicationTimeout)
		response := answer.GetReferencesPublished()
		switch {
		case err == nil && response != nil:
		case err == nil:
			response = &wire.ReferencesPublished{Revision: request.Revision, Error: new("unexpected response")}
		case statusOf(err) < http.StatusInternalServerError && s.isBelow(master, version.References.Level):
			response = &wire.ReferencesPublished{Revision: request.Revision, Unsupported: new(true)}
		default:
			response = &wire.ReferencesPublished{Revision: request.Revision, Error: new(err.Error())}
		}
		messenger.Send(from, response)
	}()
}

// subscription returns the ID of the current stream, and the address of its master. Both are empty without a subscription.
func (s *Scheduler) subscription() (stream, master string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stream == nil {
		return "", ""
	}
	return s.stream.id, s.stream.at
}

// isBelow reports whether a master's version is known to be below a level of version.Features. A refused call doesn't prove this,
// because an outdated standby may have sent the refusal.
func (s *Scheduler) isBelow(master string, level int) bool {
	e := s.send(askFor)
	defer s.end(e)
	node := rest.Client{HTTP: s.http, URL: s.config.Scheme + "://" + master, Header: http.Header{version.Header: {version.Reported()}}}
	header, err := node.Call(e, http.MethodGet, "/health", nil, nil)
	return err == nil && version.Level(header.Get(version.Header)) < level
}
