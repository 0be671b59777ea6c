// Package grantapi serves the grants and tokens, and reports tokens that expire. Package access checks and stores their changes. Mesos has
// none of these endpoints.
package grantapi

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
)

// Server handles the requests for grants and tokens.
type Server struct {
	// Store is nil if this master doesn't lead.
	Store  *access.Store
	Access *access.Guard
	View   *view.OfMaster
	// Inputs handles gateway.InputsPath, which is below /access.
	Inputs http.HandlerFunc
	Now    func() time.Time
	// Joined returns the hosts and clients that have joined. It can be nil.
	Joined func() []*local.JoinedHost
}

// ServeGrants handles /access. Viewers of a group see its grants, so that they can plan its file.
func (s *Server) ServeGrants(w http.ResponseWriter, r *http.Request) {
	if name := handler.NameBelow(r, "/access"); "/access/"+name == gateway.InputsPath {
		s.Inputs(w, r)
		return
	} else if name != "" {
		web.NotFound().Send(w)
		return
	}
	if r.Method == http.MethodPost {
		s.changeGrants(w, r)
		return
	}
	grantees, enforced, err := s.Store.List(r.Context())
	if err != nil {
		sendChangeError(w, err)
		return
	}
	grants := []access.Grant{}
	for _, grantee := range grantees {
		grants = append(grants, visibleGrants(access.Rights(r), grantee)...)
	}
	if web.Query(r).Get("clients") == "true" && s.Joined != nil && access.Rights(r).Level("/") == rights.Admin {
		grants = append(grants, clientLevels(s.Joined(), grantees)...)
	}
	web.Value(w, http.StatusOK, map[string]any{"enforced": enforced, "grants": grants})
}

// clientLevels describes the permissions that clients such as laptops have without a grant.
func clientLevels(joined []*local.JoinedHost, grantees []*local.Grantee) (levels []access.Grant) {
	for _, client := range joined {
		level := access.Grant{Principal: "root@" + client.Name + ".troupe", Level: rights.Admin, Group: "/"}
		if client.Kind == local.JoinedHost_READ_ONLY_CLIENT {
			level.Principal, level.Level = "reader@"+client.Name+".troupe", rights.Viewer
		} else if client.Kind != local.JoinedHost_CLIENT {
			continue
		}
		if client.Joined > client.Revoked && !slices.ContainsFunc(grantees, func(g *local.Grantee) bool { return g.Principal == level.Principal }) {
			levels = append(levels, level)
		}
	}
	return levels
}

func visibleGrants(who rights.Set, of *local.Grantee) []access.Grant {
	grants := []access.Grant{}
	for _, grant := range of.Grants {
		if level, _ := rights.ParseLevel(grant.Level); who.Level(grant.Group) >= rights.Viewer {
			grants = append(grants, access.Grant{Principal: of.Principal, Level: level, Group: grant.Group, User: grant.User})
		}
	}
	return grants
}

func (s *Server) changeGrants(w http.ResponseWriter, r *http.Request) {
	var asked []struct {
		Principal, Group, User string
		Level                  *rights.Level
	}
	if !s.readChange(w, r, &asked) {
		return
	}
	changes := make([]access.Grant, len(asked))
	for i, one := range asked {
		if one.Level == nil { // It must not revoke a grant by accident.
			web.BadRequest("Expecting 'level' in each change: viewer, deployer, admin or none").Send(w)
			return
		}
		changes[i] = access.Grant{Principal: one.Principal, Level: *one.Level, Group: one.Group, User: one.User}
	}
	dryRun := web.Query(r).Get("dry_run") == "true"
	access.NoteChange(r, !dryRun)
	access.Note(r, web.Convert(changes, describeGrant)...)
	if err := s.Access.ChangeGrants(r, s.Store, changes, dryRun); err != nil {
		sendChangeError(w, err)
		return
	}
	web.Value(w, http.StatusOK, s.reportOf(r, changes))
}

func describeGrant(grant access.Grant) string {
	text := grant.Principal + " " + grant.Level.String() + " " + grant.Group
	if grant.User != "" {
		text += " as " + grant.User
	}
	return text
}

// readChange decodes the body of a change. If that fails, it responds.
func (s *Server) readChange(w http.ResponseWriter, r *http.Request, into any) bool {
	const largest = 1 << 20
	decoder := json.NewDecoder(http.MaxBytesReader(w, r.Body, largest))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(into); err != nil {
		web.BadRequest("Invalid request: %v", err).Send(w)
		return false
	}
	return true
}

func sendChangeError(w http.ResponseWriter, err error) {
	status := http.StatusServiceUnavailable
	if refused, is := errors.AsType[*access.ChangeError](err); is {
		status = refused.Status
	}
	web.Refuse(status, err.Error()).Send(w)
}

// ServeTokens handles /tokens.
func (s *Server) ServeTokens(w http.ResponseWriter, r *http.Request) {
	switch r.Method {
	case http.MethodPost:
		s.createToken(w, r)
	case http.MethodDelete:
		name := strings.Trim(handler.NameBelow(r, "/tokens"), "/")
		if err := s.Access.RevokeToken(r, s.Store, name); err != nil {
			sendChangeError(w, err)
			return
		}
		web.Value(w, http.StatusOK, s.reportOf(r, []access.Grant{{Principal: "token:" + name}}))
	default:
		s.listTokens(w, r)
	}
}

func (s *Server) listTokens(w http.ResponseWriter, r *http.Request) {
	grantees, _, err := s.Store.List(r.Context())
	if err != nil {
		sendChangeError(w, err)
		return
	}
	web.Value(w, http.StatusOK, map[string]any{"tokens": s.tokensOf(r, grantees)})
}

func (s *Server) createToken(w http.ResponseWriter, r *http.Request) {
	var asked struct {
		Name   string
		Grants []access.Grant
		// Validity is in seconds; 0: the token doesn't expire.
		Validity uint32
		// Metrics asks for a token that only reads metrics.
		Metrics bool
	}
	if !s.readChange(w, r, &asked) {
		return
	}
	access.Note(r, web.Convert(asked.Grants, func(grant access.Grant) string {
		grant.Principal = "token:" + asked.Name
		return describeGrant(grant)
	})...)
	var credential access.Credential
	var err error
	switch {
	case !asked.Metrics:
		credential, err = s.Access.CreateToken(r, s.Store, asked.Name, asked.Grants, time.Duration(asked.Validity)*time.Second)
	case len(asked.Grants) > 0 || asked.Validity > 0:
		web.BadRequest("A token with 'metrics' can't have 'grants' or 'validity'").Send(w)
		return
	default:
		access.Note(r, "token:"+asked.Name+" metrics")
		credential, err = s.Access.CreateMetricsToken(r, s.Store, asked.Name)
	}
	if err != nil {
		sendChangeError(w, err)
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	web.Value(w, http.StatusOK, credential)
}

// Grantees returns all users and tokens with grants. known is false if the registry doesn't provide them within a second.
func (s *Server) Grantees() (all []*local.Grantee, known bool) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	all, _, err := s.Store.List(ctx)
	return all, err == nil
}
