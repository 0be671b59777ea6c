package api

import (
	"net/http"
	"slices"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/rights"
)

// Observer shows and records the actors of a node. It handles the authorized requests for /actors.
type Observer interface {
	http.Handler
	// Names returns the names of the running actors.
	Names() []string
}

const actorsPath = "/actors"

// actorsEndpoint is only for admins of / from whom the ACLs hide nothing, because a recording contains the daemon's whole state.
func (c *common) actorsEndpoint() endpoint {
	return endpoint{
		actorsPath, access.Rule{Realm: access.ReadWrite, Identify: true}.And(access.Cluster...).And(rights.ViewFlags),
		"The supervision tree of the daemon. POST /actors/recording records its actors: duration=30secs and size=256MB.", c.serveActors,
	}
}

func (c *common) serveActors(w http.ResponseWriter, r *http.Request) {
	if !c.guard.Require(w, r) || !handler.SameOrigin(w, r) || !handler.Permitted(w, adminOfRoot(r)) {
		return
	}
	if c.observer == nil {
		web.NotFound().Send(w)
		return
	}
	c.observer.ServeHTTP(w, r)
}

// serveProcesses lists the processes of Mesos with empty mailboxes, as Mesos usually reports them. It requires no
// authentication, so it adds the real actors only for clients that may read /actors.
func (c *common) serveProcesses(w http.ResponseWriter, r *http.Request) {
	names := c.processes
	if c.observer != nil && c.guard.AdmitsAdmin(r, actorsPath) {
		names = append(c.observer.Names(), names...)
		slices.Sort(names)
		names = slices.Compact(names)
	}
	list := []byte{'['}
	for _, name := range names {
		list = append(state.Text(append(state.Separate(list), `{"events":[]`...), "id", name), '}')
	}
	web.JSON(w, r, web.NewBody(append(list, ']')))
}
