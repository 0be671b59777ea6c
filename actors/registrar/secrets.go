package registrar

import (
	"maps"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
)

// The registrar only stores secrets, which are encrypted. The master's actor doesn't get them; see cluster/secretstore.

// Keys of the entries.
const (
	prefixSecret = "secret/"  // <name>: local.StoredSecret
	keyDataKey   = "data-key" // local.DataKey
)

func changeSecrets(o *overlay, change *local.ChangeSecrets) bool {
	for _, name := range change.Delete {
		remove(o, prefixSecret+name)
	}
	for _, secret := range change.Put {
		o.putMessage(prefixSecret+secret.Name, secret)
	}
	if change.Key != nil {
		o.putMessage(keyDataKey, change.Key)
	}
	return true
}

// listSecrets returns the durable secrets.
func (r *Registrar) listSecrets(ctx actors.Context) {
	if r.failure != "" {
		ctx.Reply(&local.SecretsListed{Error: r.failure})
		return
	}
	ctx.Reply(secretsIn(r.entries))
}

func secretsIn(entries map[string][]byte) *local.SecretsListed {
	listed, all := &local.SecretsListed{}, newOverlay(entries)
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		switch {
		case key == keyDataKey:
			listed.Key = &local.DataKey{}
			all.getMessage(key, listed.Key)
		case strings.HasPrefix(key, prefixSecret):
			secret := &local.StoredSecret{}
			all.getMessage(key, secret)
			listed.Secrets = append(listed.Secrets, secret)
		}
	}
	return listed
}

// Secrets returns the encrypted secrets in the entries of a backup.
func Secrets(entries []*local.Entry) (*local.SecretsListed, error) {
	byKey := map[string][]byte{}
	for _, entry := range entries {
		if entry.Key != keyDataKey && !strings.HasPrefix(entry.Key, prefixSecret) {
			continue
		}
		byKey[entry.Key] = entry.Value
	}
	if _, err := decodeRegistry(byKey); err != nil {
		return nil, err
	}
	return secretsIn(byKey), nil
}
