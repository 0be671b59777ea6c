package terminal

import (
	"context"
	"net/http"
	"net/url"
	"path"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/web"
)

// ServeFile handles /task-file. It needs the permissions for a terminal, which could show the same file.
func (s *Server) ServeFile(w http.ResponseWriter, r *http.Request) {
	if !web.Allow(w, r, http.MethodGet) {
		return
	}
	file := web.Query(r).Get("path")
	if file == "" || web.Query(r).Get("task_id") == "" {
		web.BadRequest("Expecting 'task_id' and 'path' in the query").Send(w)
		return
	}
	if opened := s.findTarget(w, r); opened != nil {
		id := opened.container.GetValue()
		for parent := opened.container.Parent; parent != nil; parent = parent.Parent {
			id = parent.GetValue() + "." + id
		}
		s.Agents.Relay(w, r, opened.agent, "/container-file?"+url.Values{"container_id": {id}, "path": {file}}.Encode(), path.Base(file))
	}
}

// findTarget returns the container of the task in a request, if the client may enter it. Otherwise it responds, and returns nil.
func (s *Server) findTarget(w http.ResponseWriter, r *http.Request) *target {
	if !s.Access.Require(w, r) {
		return nil
	}
	if access.Of(r).ReadOnly {
		web.Refuse(http.StatusForbidden, access.Name(r)+" may only read").Send(w)
		return nil
	}
	query, who := web.Query(r), access.Rights(r)
	task, owner := s.View.OwnedTask(who, query.Get("framework_id"), query.Get("task_id"))
	container := containerOf(task)
	if container == nil {
		web.Refuse(http.StatusNotFound, "There is no running task '"+query.Get("task_id")+"'").Send(w)
		return nil
	}
	agent := s.Agents.Address(task.GetAgentId().GetValue())
	if agent == "" {
		web.Unavailable("The agent of the task is not connected at the moment").Send(w)
		return nil
	}
	opened := &target{r.Clone(context.Background()), agent, container, owner}
	if err := opened.check(who); err != nil {
		web.Refuse(http.StatusForbidden, err.Error()).Send(w)
		return nil
	}
	w.Header().Set("Cache-Control", "no-store")
	return opened
}
