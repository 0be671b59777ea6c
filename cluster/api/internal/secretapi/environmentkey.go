package secretapi

import (
	"errors"
	"net/http"

	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/messages/hosttask"
	"github.com/troupe-project/troupe/messages/version"
)

// provideEnvironmentKey creates the secret for the environments of package hosttask when a service first asks for it.
func (s *Server) provideEnvironmentKey(r *http.Request) error {
	if _, err := s.Store.Get(r.Context(), hosttask.KeySecret); !errors.Is(err, secretstore.ErrNotFound) {
		return err
	}
	if err := s.Versions.Require(r.Context(), version.StoredSecrets); err != nil {
		return err
	}
	return s.Store.Generate(r.Context(), hosttask.KeySecret)
}

// sendEnvironmentKey sends the key of a submitter to the agent of its task.
func (s *Server) sendEnvironmentKey(w http.ResponseWriter, r *http.Request, submitter string) error {
	value, err := s.Store.Get(r.Context(), hosttask.KeySecret)
	if errors.Is(err, secretstore.ErrNotFound) {
		return web.Refuse(http.StatusNotFound, "the masters no longer have the key of the environment; submit the job again")
	} else if err != nil {
		return err
	}
	return sendValue(w, r, hosttask.Key(value, submitter))
}
