// Package actorapi shows and records the actors of a framework. It passes the requests of clients on to the observers of the
// framework's processes (cmd/internal/observer).
package actorapi

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"sync"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/observation"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

// Server handles observation.Path and observation.RecordingPath.
type Server struct {
	View      *view.OfMaster
	Messenger actors.Messenger
	// Actor is the master's actor.
	Actor actors.PID
}

// ServeHTTP implements http.Handler. The caller has authenticated the client, and admits only POST below the path.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	id, who := web.Query(r).Get("framework_id"), access.Rights(r)
	info := s.View.FrameworkInfo(id)
	switch {
	case id == "":
		web.BadRequest("the parameter framework_id is required").Send(w)
	case info == nil || !who.SeesFramework(info):
		web.Refuse(http.StatusNotFound, fmt.Sprintf("framework %.100q is not registered", id)).Send(w)
	case !handler.Permitted(w, mayObserve(who, info)):
	case handler.NameBelow(r, observation.Path) == "":
		if web.Allow(w, r, http.MethodGet) {
			s.serveTrees(w, r, id)
		}
	case handler.NameBelow(r, observation.Path) == "recording":
		s.serveRecording(w, r, id)
	default:
		web.NotFound().Send(w)
	}
}

// mayObserve admits those who may take over the framework, since a recording contains its whole state.
func mayObserve(who rights.Set, info *mesos.FrameworkInfo) error {
	if group := secrets.FrameworkGroup(info); group != "" && secrets.IsConfined(info.Labels) {
		return who.Require(rights.Deployer, group)
	}
	if err := who.Require(rights.Admin, "/"); err != nil {
		return err
	}
	return who.CheckControl(info.GetPrincipal())
}

// tree is a process with the response of its observer.
type tree struct {
	view.Process
	observed
	// Error is the reason why the actors are missing.
	Error string `json:"error,omitempty"`
}

type observed struct {
	Actors   []json.RawMessage `json:"actors"`
	Omitted  int               `json:"omitted,omitempty"`
	Counters map[string]int64  `json:"counters,omitempty"`
}

// The processes of a framework share a number of actors, so that its programs don't determine the master's memory.
const (
	sharedActors  = 2000
	minActors     = 10
	bytesPerActor = 4 << 10
)

func (s *Server) serveTrees(w http.ResponseWriter, r *http.Request, framework string) {
	processes := s.View.Processes(framework)
	trees, limit := make([]tree, len(processes)), max(minActors, sharedActors/max(1, len(processes)))
	var requests sync.WaitGroup
	for i, process := range processes {
		requests.Go(func() {
			trees[i].Process = process
			if err := s.readTree(r, framework, &trees[i], limit); err != nil {
				trees[i].observed, trees[i].Error = observed{Actors: []json.RawMessage{}}, err.Error()
			}
		})
	}
	requests.Wait()
	web.Value(w, http.StatusOK, map[string]any{"processes": trees})
}

func (s *Server) readTree(r *http.Request, framework string, into *tree, limit int) error {
	response, err := s.open(r.Context(), framework, into.Process, http.MethodGet, fmt.Sprint("/actors?limit=", limit))
	if err != nil {
		return err
	}
	defer response.close()
	if err := json.NewDecoder(io.LimitReader(response, int64(limit)*bytesPerActor)).Decode(&into.observed); err != nil {
		return fmt.Errorf("read the response: %w", err)
	}
	return nil
}

func (s *Server) serveRecording(w http.ResponseWriter, r *http.Request, framework string) {
	query, processes := web.Query(r), s.View.Processes(framework)
	at := slices.IndexFunc(processes, func(p view.Process) bool {
		return p.AgentID == query.Get("agent_id") && p.ExecutorID == query.Get("executor_id")
	})
	if at < 0 {
		web.Refuse(http.StatusNotFound, "the framework has no such process that can be recorded").Send(w)
		return
	}
	limits := url.Values{"duration": {query.Get("duration")}, "size": {query.Get("size")}}
	response, err := s.open(r.Context(), framework, processes[at], http.MethodPost, "/actors/recording?"+limits.Encode())
	if err != nil {
		web.Refuse(http.StatusGatewayTimeout, err.Error()).Send(w)
		return
	}
	defer response.close()
	if status := int(response.part.Status); status != http.StatusOK {
		if status != http.StatusConflict && status != http.StatusBadRequest { // A process must not choose a redirect or a login.
			status = http.StatusBadGateway
		}
		web.Refuse(status, fmt.Sprintf("%.1000s", response.part.Data)).Send(w)
		return
	}
	web.Long(w, r)
	w.Header().Set("Content-Type", "application/x-ndjson")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	_ = web.CopyLive(w, response) // The client notices that the last event is missing.
}
