package secretapi

import (
	"context"
	"encoding/json"
	"net/url"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/local"
)

// addRegistries names the registries of the secrets that are logins in Docker's format, which `troupe secret set --registry` stores.
func (s *Server) addRegistries(ctx context.Context, list []*local.SecretInfo) {
	for _, secret := range list {
		var config struct{ Auths map[string]struct{} }
		if value, err := s.Store.Get(ctx, secret.Name); err != nil || json.Unmarshal(value, &config) != nil {
			continue // The list has its own field for a missing key.
		}
		for key := range config.Auths {
			if !strings.Contains(key, "://") {
				key = "//" + key
			}
			if address, err := url.Parse(key); err == nil && address.Host != "" {
				secret.Registries = append(secret.Registries, address.Host)
			}
		}
		slices.Sort(secret.Registries)
	}
}
