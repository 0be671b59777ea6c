package secretapi

import (
	"context"
	"time"

	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

// Missing finds apps and jobs that run with a secret that was deleted since.
func (s *Server) Missing() (found []*trouble.Trouble) {
	demands := s.View.SecretDemands(s.ServicePrincipals)
	if len(demands) == 0 || s.Store == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second) // A busy registrar must not delay the metrics.
	defer cancel()
	stored, err := s.Store.List(ctx)
	if err != nil {
		return nil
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
			Next: text.ShellLine("troupe", "secret", "set", demand.Secret),
		})
	}
	return found
}
