package gateway

import (
	"context"
	"net/http"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
)

// SendBackup returns everything that the scheduler has stored. `troupe backup` needs it if the masters don't store it.
func (a *API) SendBackup(w http.ResponseWriter, r *http.Request) {
	if access.Of(r).ReadOnly || access.Rights(r).Level("/") < rights.Admin {
		a.SendError(w, web.Refuse(http.StatusForbidden, "Not authorized: a backup contains all definitions with their values, and requires the level admin for /"))
		return
	}
	if !a.Allowed(w, r, http.MethodGet) {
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
