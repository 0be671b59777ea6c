// Package secretapi serves the stored secrets to users, services and agents. Package secretstore encrypts and stores them. Mesos has none of
// these endpoints.
package secretapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/agentapi"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/exposure"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// Server handles the requests for secrets on the leading master. Its handlers return errors instead of sending them.
type Server struct {
	// Store is nil if this master stores no secrets. Only Missing, WatchRevisions and CommitRevisions may then be called.
	*secretstore.Store
	View *view.OfMaster
	// Messenger reaches Actor, the master's actor.
	Messenger         actors.Messenger
	Actor             actors.PID
	Agents            *agentapi.Client
	Inputs            Inputs
	Access            *access.Guard
	Principal         func(*http.Request) string
	ServicePrincipals []string
	Log               zerolog.Logger

	survey survey
}

// Inputs protects the secrets that workloads use; see workloads.Index.
type Inputs interface {
	MayChange(r *http.Request, kind, name string) error
	CheckUnreservedSecret(ctx context.Context, name string) error
	CheckUnusedSecret(ctx context.Context, name string) error
}

// ServeSecrets handles secretstore.Path.
func (s *Server) ServeSecrets(w http.ResponseWriter, r *http.Request) error {
	name := handler.NameBelow(r, secretstore.Path)
	if name == "" && web.Query(r).Has("login_for") {
		return s.sendLogin(w, r)
	}
	if name == "" {
		return s.list(w, r)
	}
	if err := secrets.CheckName(name); err != nil {
		return web.Refuse(http.StatusUnprocessableEntity, err.Error())
	}
	switch r.Method {
	case http.MethodGet:
		return s.sendToService(w, r, name)
	case http.MethodDelete:
		return s.delete(w, r, name)
	}
	if !secrets.IsInternal(name) {
		if web.Query(r).Get("dry_run") != "true" {
			s.awaitAgents(r.Context()) // The client restarts the outdated tasks in the response.
		}
		s.noticeRestored(r.Context())
	}
	info, err := s.change(r, name)
	if err == nil {
		s.View.AddSecretUsers([]*local.SecretInfo{info}, s.ServicePrincipals)
		handler.SendMessage(w, r, info)
	}
	return err
}

// MayUse returns an error unless the caller may change a secret. One without a group serves only unconfined
// apps, which belong to the admins of /.
func (s *Server) MayUse(r *http.Request) error {
	name := handler.NameBelow(r, secretstore.Path)
	switch owner := secrets.Owner(name); {
	case strings.HasPrefix(name, alerts.SecretPrefix):
		return errors.New("this secret belongs to a receiver of notifications; see `troupe alert`")
	case strings.HasPrefix(name, snapshots.SecretPrefix):
		return errors.New("this secret belongs to the repository of snapshots; see `troupe snapshot setup`")
	case secrets.IsInternal(name) && !s.isService(r):
		return errors.New("names that begin with a dot are for the services in --service_principals")
	case secrets.IsInternal(name), owner == "/":
		return access.Rights(r).Require(rights.Admin, "/")
	default:
		return access.Rights(r).Require(rights.Deployer, owner)
	}
}

// isService reports whether the caller is a service, as far as this cluster can tell.
func (s *Server) isService(r *http.Request) bool {
	return !s.Access.IsClosed() || slices.Contains(s.ServicePrincipals, s.Principal(r))
}

func (s *Server) list(w http.ResponseWriter, r *http.Request) error {
	all, err := s.Current(r.Context())
	if err != nil {
		return err
	}
	prefix, who := web.Query(r).Get("prefix"), access.Rights(r)
	internal := secrets.IsInternal(prefix) && s.isService(r)
	list := &local.SecretList{Resolvers: s.View.MayHaveResolvers()}
	list.Secrets = slices.DeleteFunc(all, func(secret *local.SecretInfo) bool {
		return !strings.HasPrefix(secret.Name, prefix) || secrets.IsInternal(secret.Name) != internal || who.Level(secrets.Owner(secret.Name)) < rights.Viewer
	})
	if web.Query(r).Get("registries") == "true" {
		s.addRegistries(r.Context(), list.Secrets)
	}
	s.View.AddSecretUsers(list.Secrets, s.ServicePrincipals)
	if web.Query(r).Get("definitions") == "true" {
		s.addDefinitions(r.Context(), who, list.Secrets)
	}
	if web.Query(r).Get("storage") == "true" {
		if list.Storage, err = s.storage(r.Context()); err != nil {
			return err
		}
	}
	if err := s.Store.Check(r.Context()); err != nil {
		list.Problem = err.Error()
	}
	handler.SendMessage(w, r, list)
	return nil
}

// addDefinitions adds the apps and jobs without tasks to the users of secrets.
func (s *Server) addDefinitions(ctx context.Context, who rights.Set, list []*local.SecretInfo) {
	users := map[string][]*local.SecretUser{}
	for group, definitions := range s.publishedByGroup(ctx) {
		for _, d := range definitions {
			for _, name := range d.Secrets {
				if (d.Kind == images.App || d.Kind == images.Job) && who.Level(group) >= rights.Viewer {
					users[name] = append(users[name], &local.SecretUser{Kind: d.Kind, Id: d.Id})
				}
			}
		}
	}
	for _, secret := range list {
		all := slices.Concat(secret.Users, users[secret.Name])
		slices.SortStableFunc(all, func(a, b *local.SecretUser) int { return cmp.Compare(a.Id, b.Id) })
		secret.Users = slices.CompactFunc(all, func(a, b *local.SecretUser) bool { return a.Id == b.Id })
	}
}

// change sets a value or rolls it back.
func (s *Server) change(r *http.Request, name string) (*local.SecretInfo, error) {
	if r.Method == http.MethodPost {
		if web.Query(r).Get("rollback") != "true" {
			return nil, errors.New("expected PUT to set a value, or POST with rollback=true")
		}
		if err := s.Inputs.MayChange(r, exposure.Secret, name); err != nil {
			return nil, err
		}
		return s.Store.Rollback(r.Context(), name, s.Principal(r))
	}
	value, err := io.ReadAll(io.LimitReader(r.Body, secretstore.MaxValueBytes+1))
	if err != nil {
		return nil, fmt.Errorf("read the value: %w", err)
	}
	if web.Query(r).Get("dry_run") == "true" {
		if web.Query(r).Get("authorize") == "true" {
			if err := s.Inputs.MayChange(r, exposure.Secret, name); err != nil {
				return nil, err
			}
		}
		return s.Store.Compare(r.Context(), name, value)
	}
	if err := s.Inputs.MayChange(r, exposure.Secret, name); err != nil {
		if info, _ := s.Store.Compare(r.Context(), name, value); info.GetUnchanged() {
			return info, nil
		}
		return nil, err
	}
	if web.Query(r).Has("revision") {
		return s.prepare(r, name, value)
	}
	if web.Query(r).Get("keep_previous") == "true" {
		return s.Store.Correct(r.Context(), access.Rights(r), name, value, s.Principal(r))
	}
	return s.Store.Set(r.Context(), access.Rights(r), name, value, s.Principal(r))
}

func (s *Server) delete(w http.ResponseWriter, r *http.Request, name string) error {
	if err := s.Inputs.MayChange(r, exposure.Secret, name); err != nil {
		return err
	}
	if web.Query(r).Get("force") != "true" {
		if err := s.checkUnused(r.Context(), name); err != nil {
			return err
		}
	}
	if err := s.Store.Delete(r.Context(), name); err != nil {
		return err
	}
	web.Empty(w, http.StatusOK)
	return nil
}

// checkUnused refuses a secret that a task or a stored definition needs. It doesn't search the definitions for an internal secret,
// because the service that owns it knows whether it is needed.
func (s *Server) checkUnused(ctx context.Context, name string) error {
	info := &local.SecretInfo{Name: name}
	s.View.AddSecretUsers([]*local.SecretInfo{info}, s.ServicePrincipals)
	switch {
	case len(info.Users) > 0:
		users := web.Convert(info.Users, (*local.SecretUser).GetId)
		return web.Refuse(http.StatusConflict, fmt.Sprintf("the secret %s is used by tasks of %s", name, strings.Join(users, ", ")))
	case secrets.IsInternal(name):
		return nil
	}
	all, err := s.Current(ctx)
	if err != nil || !slices.ContainsFunc(all, func(stored *local.SecretInfo) bool { return stored.Name == name }) {
		return err // The deletion reports an unknown secret.
	}
	return s.Inputs.CheckUnusedSecret(ctx, name)
}

// ServeKey handles secretstore.KeyPath.
func (s *Server) ServeKey(w http.ResponseWriter, r *http.Request) error {
	if r.Method == http.MethodDelete {
		return s.Store.ResetKey(r.Context())
	}
	if exported := web.Query(r).Get("exported"); exported != "" {
		return s.Store.MarkExported(r.Context(), exported)
	}
	if r.Method == http.MethodPut {
		content, err := io.ReadAll(io.LimitReader(r.Body, secretstore.MaxValueBytes))
		if err != nil {
			return err
		}
		key, err := secretstore.ParseKey(content)
		if err != nil {
			return err
		}
		return s.Store.ImportKey(r.Context(), key)
	}
	wrapped, err := s.Store.WrappedKey(r.Context())
	if err == nil {
		handler.SendMessage(w, r, wrapped)
	}
	return err
}

// DeleteUnused removes a secret that nothing uses. A failure leaves only an encrypted value that no client can read.
func (s *Server) DeleteUnused(ctx context.Context, secret string) {
	if secret == "" {
		return
	}
	if err := s.Store.Delete(context.WithoutCancel(ctx), secret); err != nil {
		s.Log.Warn().Err(err).Msg("failed to delete an unused secret")
	}
}
