package secretapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/nodekey"
	"github.com/troupe-project/troupe/cluster/secretstore"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

// This file decides who can connect to the nodes of a framework; see package nodekey.

// ReadProofRequest returns the valid body of a request to nodekey.Path.
func ReadProofRequest(r *http.Request) (request nodekey.Request, err error) {
	if err := json.NewDecoder(io.LimitReader(r.Body, nodekey.MaxRequest)).Decode(&request); err != nil {
		return request, fmt.Errorf("expected framework_id, role, peer and connection in JSON: %w", err)
	}
	return request, request.Validate()
}

// ServeProof handles nodekey.Path at a master, for schedulers.
func (s *Server) ServeProof(w http.ResponseWriter, r *http.Request) error {
	if !web.Allow(w, r, http.MethodPost) {
		return nil
	}
	request, err := ReadProofRequest(r)
	if err != nil {
		return err
	}
	if !s.maySubscribeAs(r, s.View.FrameworkInfo(request.Framework)) {
		return handler.Forbid(errors.New("the framework doesn't exist, or this credential can't run its scheduler"))
	}
	key, err := s.Store.NodeKey(r.Context(), request.Framework)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/json")
	return json.NewEncoder(w).Encode(key.Prove(request))
}

// maySubscribeAs reports whether the caller could replace the scheduler of a framework, which can be nil.
func (s *Server) maySubscribeAs(r *http.Request, info *mesos.FrameworkInfo) bool {
	switch principal := s.Principal(r); {
	case info == nil:
		return false
	case secrets.IsConfined(info.Labels):
		return access.Rights(r).Level(secrets.FrameworkGroup(info)) >= rights.Deployer
	default:
		return principal == "" || principal == info.GetPrincipal() // It is empty if the masters don't authenticate schedulers.
	}
}

// sendNodeKey sends the key of a framework to the agent of an active task. Unlike a stored secret, it is also sent without TLS, because
// a cluster without TLS doesn't protect the launches of the framework either.
func (s *Server) sendNodeKey(w http.ResponseWriter, r *http.Request, request secretstore.TaskRequest, task *mesos.Task) error {
	if !request.AsClient && request.NodesOf != request.FrameworkID {
		return handler.Forbid(errors.New("the task belongs to another framework"))
	}
	if request.AsClient && !s.isInGroupOf(task, s.View.FrameworkInfo(request.NodesOf)) {
		return handler.Forbid(errors.New("only the tasks of a framework's group can be its clients"))
	}
	key, err := s.Store.NodeKey(r.Context(), request.NodesOf)
	if err != nil {
		return err
	}
	return sendBytes(w, key)
}

func (s *Server) isInGroupOf(task *mesos.Task, framework *mesos.FrameworkInfo) bool {
	return s.groupOf(task) != "/" && s.groupOf(task) == secrets.FrameworkGroup(framework)
}

// groupOf returns the group in the labels of a task; / if there is none, or if its framework could have chosen any.
func (s *Server) groupOf(task *mesos.Task) string {
	launcher := s.View.FrameworkInfo(task.FrameworkId.GetValue())
	if s.Access.IsClosed() && !secrets.AreProvidedTo(launcher, s.ServicePrincipals) {
		return "/"
	}
	return secrets.GroupOf(task.Labels)
}
