package secretapi

import (
	"context"

	"github.com/troupe-project/troupe/cluster/internal/lookup"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/trouble"
)

// Missing finds apps and jobs that run with a secret that was deleted since, and the secrets that lack the value of a revision.
func (s *Server) Missing(ctx context.Context) (found []*trouble.Trouble, err error) {
	demands := s.View.SecretDemands(s.ServicePrincipals)
	if len(demands) == 0 || s.Store == nil {
		return nil, lookup.ErrSkipped
	}
	stored, err := s.Store.List(ctx)
	if err == nil {
		found, err = s.withheld(ctx)
	}
	if err != nil {
		return nil, err
	}
	exists := map[string]bool{}
	for _, secret := range stored {
		exists[secret.Name] = true
	}
	for _, demand := range demands {
		if exists[demand.Secret] {
			continue
		}
		user := "app " + demand.ID // Marathon's problems also call a pod an app.
		if demand.Kind == "job" {
			user = "job " + demand.ID
		}
		found = append(found, &trouble.Trouble{
			Kind: "secret_missing", Reason: demand.Secret, Group: demand.Group, Affected: []string{user}, AffectedCount: 1,
			Text: user + " uses the secret " + demand.Secret + ", which no longer exists, so its next task can't start",
			Step: reason.Do(reason.SetSecret, demand.Secret),
		})
	}
	return found, nil
}
