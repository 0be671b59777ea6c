package gateway

import (
	"context"
	"net/http"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
)

// SendBackup returns everything that the scheduler has stored. `troupe backup` needs it if the masters don't store it.
func (a *API) SendBackup(w http.ResponseWriter, r *http.Request) {
	if !a.requireAdmin(w, r, "a backup contains all definitions with their values, and requires the level admin for /") || !a.Allowed(w, r, http.MethodGet) {
		return
	}
	store := a.Scheduler
	store.Name += "-store" // see spawn in cmd/driver
	ctx, cancel := context.WithTimeout(r.Context(), Timeout)
	defer cancel()
	answer, err := a.Messenger.Ask(ctx, store, &local.CopyRegistry{})
	copied, _ := answer.(*local.RegistryCopied)
	switch {
	case err != nil:
		a.SendError(w, web.Unavailable("The storage doesn't respond: "+err.Error()))
	case copied.GetError() != "":
		a.SendError(w, web.Unavailable(copied.Error))
	default:
		web.JSON(w, r, web.NewBody(codec.AppendJSON(nil, &local.FrameworkData{Framework: a.Service.Name, Entries: copied.GetEntries()})))
	}
}

// ServeActors passes the requests for /actors to the Observer.
func (a *API) ServeActors(w http.ResponseWriter, r *http.Request) {
	if !a.requireAdmin(w, r, "showing and recording actors requires the level admin for /") || !handler.SameOrigin(w, r) {
		return
	}
	if a.Observer == nil {
		web.NotFound().Send(w)
		return
	}
	a.Observer.ServeHTTP(w, r)
}

// requireAdmin reports whether the client is an admin of /. Otherwise it responds with the reason.
func (a *API) requireAdmin(w http.ResponseWriter, r *http.Request, reason string) bool {
	if access.Of(r).ReadOnly || access.Rights(r).Level("/") < rights.Admin {
		a.SendError(w, web.Refuse(http.StatusForbidden, "Not authorized: "+reason))
		return false
	}
	return true
}
