package secretapi

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/trouble"
)

// WatchRevisions makes the store follow the revisions in the view.
func (s *Server) WatchRevisions() {
	if s.Store != nil {
		s.Store.Follow(s.publishedByGroup, s.Inputs.CheckUnreservedSecret)
	}
}

func (s *Server) publishedByGroup(ctx context.Context) map[string][]*references.Definition {
	s.View.CatchUp(ctx) // Another framework may already know a commit.
	byGroup := map[string][]*references.Definition{}
	for _, framework := range s.View.References() {
		for _, group := range framework.Groups {
			byGroup[group.Name] = append(byGroup[group.Name], group.Definitions...)
		}
	}
	return byGroup
}

// CommitRevisions makes the values of committed revisions current. After a failure, the next access to the store does that.
func (s *Server) CommitRevisions(ctx context.Context) {
	if s.Store == nil {
		return
	}
	if err := s.Store.Commit(ctx); err != nil {
		s.Log.Warn().Err(err).Msg("failed to commit prepared secrets")
	}
}

// withheld reports the secrets that lack the value of a committed revision.
func (s *Server) withheld(ctx context.Context) (found []*trouble.Trouble, err error) {
	refusals, err := s.Store.Withheld(ctx)
	for _, name := range slices.Sorted(maps.Keys(refusals)) {
		why := refusals[name].Error()
		if refusal, is := errors.AsType[*web.Refusal](refusals[name]); is {
			why = refusal.Text
		}
		found = append(found, &trouble.Trouble{
			Kind: "revision_incomplete", Group: secrets.Owner(name), Affected: []string{"secret " + name}, AffectedCount: 1,
			Text: fmt.Sprintf("the new value of secret %s is held back, and only the apps of its revision get it: %s", name, why),
			Step: reason.Do(reason.SetSecret, name),
		})
	}
	return found, err
}

// prepare stores a value for the revision in the parameters group and revision.
func (s *Server) prepare(r *http.Request, name string, value []byte) (*local.SecretInfo, error) {
	query := web.Query(r)
	return s.Store.Prepare(r.Context(), access.Rights(r), name, value, &local.PreparedValue{
		Group: query.Get("group"), Key: query.Get("revision"), Author: s.Principal(r), KeepPrevious: query.Get("keep_previous") == "true",
	})
}
