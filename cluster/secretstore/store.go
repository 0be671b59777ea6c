package secretstore

import (
	"cmp"
	"context"
	"crypto/subtle"
	"maps"
	"net/http"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/internal/registrycache"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

// Limits. The secrets of users and those of services each have their own number and total size.
const (
	MaxValueBytes = 64 << 10
	maxSecrets    = 10_000
	maxTotalBytes = 32 << 20 // of current and previous values
)

// Limits of a top-level group.
const (
	maxSecretsOfGroup = 1_000
	maxBytesOfGroup   = 2 << 20 // of the longer value of each secret, so at most twice as much is stored
)

// Store reads and changes the secrets of a leading master. It must be the only one that changes them in the registry.
// Its methods return errors of the type *Error, and changes are durable when they return.
type Store struct {
	ask             registrycache.Registrar
	protection      Protection
	published       func(context.Context) map[string][]*references.Definition // see Follow
	checkUnreserved func(ctx context.Context, name string) error

	cache     registrycache.Cache[contents]
	*contents      // of the cache, while it is locked
	key       *Key // nil: it isn't unwrapped yet
}

// contents is a copy of the registry's entries, which are never modified.
type contents struct {
	secrets  map[string]*local.StoredSecret
	stored   *local.DataKey   // nil: none was needed yet
	prepared map[string]bool  // the names of the secrets with prepared values
	withheld map[string]error // see Withheld
}

func (c *contents) put(secret *local.StoredSecret) {
	c.secrets[secret.Name] = secret
	if delete(c.prepared, secret.Name); len(secret.Prepared) > 0 {
		c.prepared[secret.Name] = true
	}
}

// New returns a store that sends its messages to the registrar with ask.
func New(ask func(context.Context, actors.Message) (actors.Message, error), protection Protection) *Store {
	return &Store{ask: ask, protection: protection}
}

// locked calls do with exclusive access to the loaded secrets.
func locked[T any](ctx context.Context, s *Store, do func() (T, error)) (result T, err error) {
	s.cache.Lock()
	defer s.cache.Unlock()
	if s.contents, err = s.cache.Load(func() (*contents, error) { return s.read(ctx) }); err != nil {
		return result, err
	}
	if err := s.follow(ctx); err != nil {
		return result, err
	}
	return do()
}

func (s *Store) read(ctx context.Context) (*contents, error) {
	listed, err := registrycache.Ask[*local.SecretsListed](ctx, s.ask, &local.ListSecrets{})
	if err != nil {
		return nil, refuse(http.StatusServiceUnavailable, "failed to read the masters' state: %v", err)
	}
	read := &contents{map[string]*local.StoredSecret{}, listed.Key, map[string]bool{}, map[string]error{}}
	for _, secret := range listed.Secrets {
		read.put(secret)
	}
	return read, nil
}

// write stores a change, and applies it to the copy.
func (s *Store) write(ctx context.Context, change *local.ChangeSecrets) error {
	if err := s.cache.Write(ctx, s.ask, &local.ApplyRegistryOperation{Operation: &local.ApplyRegistryOperation_ChangeSecrets{ChangeSecrets: change}}); err != nil {
		return refuse(http.StatusServiceUnavailable, "failed to write the masters' state: %v", err)
	}
	for _, name := range change.Delete {
		delete(s.secrets, name)
		delete(s.prepared, name)
	}
	for _, secret := range change.Put {
		s.put(secret)
	}
	if change.Key != nil {
		s.stored = change.Key
	}
	return nil
}

// List returns all secrets, sorted by name.
func (s *Store) List(ctx context.Context) ([]*local.SecretInfo, error) {
	return locked(ctx, s, func() (list []*local.SecretInfo, _ error) {
		for _, name := range slices.Sorted(maps.Keys(s.secrets)) {
			list = append(list, infoOf(s.secrets[name]))
		}
		return list, nil
	})
}

func infoOf(secret *local.StoredSecret) *local.SecretInfo {
	return &local.SecretInfo{
		Name: secret.Name, Changed: seconds(secret.ChangedNanos), Author: secret.Author, HasPrevious: secret.Previous != nil, Revisions: revisionsOf(secret),
	}
}

func seconds(nanos int64) float64 { return float64(nanos/1e3) / 1e6 }

func (s *Store) find(name string) (*local.StoredSecret, error) {
	if secret := s.secrets[name]; secret != nil {
		return secret, nil
	}
	return nil, refuse(http.StatusNotFound, "the masters have no secret %s; set it with `troupe secret set %[1]s`", name)
}

// Get returns the current value of a secret.
func (s *Store) Get(ctx context.Context, name string) ([]byte, error) {
	value, _, err := s.GetForRevision(ctx, name, "", "")
	return value, err
}

// GetForRevision is like Get, but prefers the value that a revision of a group has prepared. It also returns the time of the last change,
// in nanoseconds since 1970.
func (s *Store) GetForRevision(ctx context.Context, name, group, key string) (value []byte, changed int64, err error) {
	value, err = locked(ctx, s, func() ([]byte, error) {
		secret, err := s.find(name)
		if err != nil {
			return nil, err
		}
		if err := s.unlock(ctx); err != nil {
			return nil, err
		}
		stored := secret.Current
		if at := slices.IndexFunc(secret.Prepared, isOf(group, key)); at >= 0 {
			stored = secret.Prepared[at].Value
		}
		value, err := s.key.open(name, stored.GetSealed())
		if err != nil {
			return nil, refuse(http.StatusConflict, "the stored value of %s is damaged; set it again with `troupe secret set %[1]s`", name)
		}
		changed = secret.ChangedNanos
		return value, nil
	})
	return value, changed, err
}

// Supersede makes a secret count as changed now if a restore has undone the change at this time, which is from GetForRevision.
func (s *Store) Supersede(ctx context.Context, name string, changed int64) error {
	_, err := locked(ctx, s, func() (any, error) {
		if secret := s.secrets[name]; secret == nil || secret.ChangedNanos >= changed {
			return nil, nil
		}
		next := proto.CloneOf(s.secrets[name])
		next.ChangedNanos = time.Now().UnixNano()
		return nil, s.write(ctx, &local.ChangeSecrets{Put: []*local.StoredSecret{next}})
	})
	return err
}

// Set stores a new value, and keeps the current one for Rollback. It drops all prepared values, which is its only effect for the current value.
// It applies the limits of groups to a user with the permissions who; nil has no limits.
func (s *Store) Set(ctx context.Context, who rights.Set, name string, value []byte, author string) (*local.SecretInfo, error) {
	return s.set(ctx, who, name, value, author, false)
}

// Correct is like Set for a current value that has never worked. Rollback then restores the value before that one.
func (s *Store) Correct(ctx context.Context, who rights.Set, name string, value []byte, author string) (*local.SecretInfo, error) {
	return s.set(ctx, who, name, value, author, true)
}

func (s *Store) set(ctx context.Context, who rights.Set, name string, value []byte, author string, keepPrevious bool) (*local.SecretInfo, error) {
	if err := secrets.CheckName(name); err != nil {
		return nil, refuse(http.StatusUnprocessableEntity, "%v", err)
	}
	if len(value) > MaxValueBytes {
		return nil, refuse(http.StatusRequestEntityTooLarge, "the value exceeds the limit of %d KB", MaxValueBytes>>10)
	}
	return locked(ctx, s, func() (*local.SecretInfo, error) {
		if err := s.provideKey(ctx); err != nil {
			return nil, err
		}
		before := s.secrets[name]
		if s.equals(name, before.GetCurrent(), value) {
			if len(before.Prepared) > 0 {
				return s.dropPrepared(ctx, before, author, false)
			}
			return unchanged(before), nil
		}
		next := &local.StoredSecret{
			Name: name, Current: &local.SealedValue{KeyId: s.stored.Id, Sealed: s.key.seal(name, value)}, Previous: before.GetCurrent(),
			ChangedNanos: time.Now().UnixNano(), Author: author,
		}
		err := s.checkShares(who, next)
		if keepPrevious && before.GetPrevious() != nil && !before.RolledBack { // A rollback has withdrawn the previous value.
			next.Previous = before.Previous
		}
		if err := cmp.Or(err, s.checkRoom(next)); err != nil {
			return nil, err
		}
		return infoOf(next), s.write(ctx, &local.ChangeSecrets{Put: []*local.StoredSecret{next}})
	})
}

// Generate stores a random key as a secret, unless the secret exists.
func (s *Store) Generate(ctx context.Context, name string) error {
	_, err := locked(ctx, s, func() (any, error) {
		if err := s.provideKey(ctx); err != nil || s.secrets[name] != nil {
			return nil, err
		}
		value := &local.SealedValue{KeyId: s.stored.Id, Sealed: s.key.seal(name, newKey()[:])}
		return nil, s.write(ctx, &local.ChangeSecrets{Put: []*local.StoredSecret{{Name: name, Current: value, ChangedNanos: time.Now().UnixNano()}}})
	})
	return err
}

// Compare reports in Unchanged whether Set would change nothing.
func (s *Store) Compare(ctx context.Context, name string, value []byte) (*local.SecretInfo, error) {
	return locked(ctx, s, func() (*local.SecretInfo, error) {
		secret := s.secrets[name]
		if secret == nil {
			return &local.SecretInfo{Name: name}, nil
		}
		if err := s.unlock(ctx); err != nil {
			return nil, err
		}
		info, isCurrent := infoOf(secret), s.equals(name, secret.Current, value)
		info.Unchanged = isCurrent && !hasOtherValueInUse(secret)
		for _, p := range secret.Prepared {
			if info.Revisions.EqualsCurrent = isCurrent; s.equals(name, p.Value, value) {
				info.Revisions.Equal = append(info.Revisions.Equal, p.Key)
			}
		}
		return info, nil
	})
}

// equals compares a stored value, which can be nil, with a plain one. The key must be unlocked.
func (s *Store) equals(name string, stored *local.SealedValue, value []byte) bool {
	plain, err := s.key.open(name, stored.GetSealed())
	return err == nil && subtle.ConstantTimeCompare(plain, value) == 1
}

func unchanged(secret *local.StoredSecret) *local.SecretInfo {
	info := infoOf(secret)
	info.Unchanged = true
	return info
}

// checkShares returns an error if a secret would exceed a limit of its group. A value can always be replaced by one that is
// not longer, so that a leaked password can be changed.
func (s *Store) checkShares(who rights.Set, next *local.StoredSecret) error {
	if next.Previous != nil && next.Prepared == nil && len(next.Current.Sealed) <= len(next.Previous.Sealed) {
		return nil
	}
	for _, share := range who.Shares(rights.Deployer, secrets.Owner(next.Name)) {
		count, total := 1, len(next.Current.Sealed)+preparedSize(next)
		for name, other := range s.secrets {
			if name != next.Name && share.Contains(secrets.Owner(name)) {
				count, total = count+1, total+max(len(other.GetCurrent().GetSealed()), len(other.GetPrevious().GetSealed()))+preparedSize(other)
			}
		}
		if count > share.Limit(maxSecretsOfGroup) && next.Previous == nil || total > share.Limit(maxBytesOfGroup) {
			return refuse(http.StatusConflict, "the group %s can have %d secrets with %d MB of values; remove unused ones with `troupe secret delete`",
				share.Group, share.Limit(maxSecretsOfGroup), share.Limit(maxBytesOfGroup)>>20)
		}
	}
	return nil
}

// checkRoom returns an error if a secret would exceed a limit.
func (s *Store) checkRoom(next *local.StoredSecret) error {
	size := func(secret *local.StoredSecret) int {
		return len(secret.Current.GetSealed()) + len(secret.Previous.GetSealed()) + preparedSize(secret)
	}
	count, total := 1, size(next)
	for name, other := range s.secrets {
		if name != next.Name && secrets.IsInternal(name) == secrets.IsInternal(next.Name) {
			count, total = count+1, total+size(other)
		}
	}
	if count > maxSecrets || total > maxTotalBytes {
		return refuse(http.StatusConflict, "the masters store at most %d secrets with %d MB in all; remove unused ones with `troupe secret delete`", maxSecrets, maxTotalBytes>>20)
	}
	return nil
}

// Rollback makes the previous value current. A second rollback changes nothing, so a repeated command doesn't restore the
// value that the first one withdrew. If the secret has prepared values, these are its last change, so Rollback only withdraws them.
func (s *Store) Rollback(ctx context.Context, name, author string) (*local.SecretInfo, error) {
	return locked(ctx, s, func() (*local.SecretInfo, error) {
		secret, err := s.find(name)
		switch {
		case err != nil:
			return nil, err
		case len(secret.Prepared) > 0:
			return s.dropPrepared(ctx, secret, author, true)
		case secret.RolledBack:
			return unchanged(secret), nil
		case secret.Previous == nil:
			return nil, refuse(http.StatusConflict, "the secret %s has no previous value", name)
		}
		next := proto.CloneOf(secret)
		next.Current, next.Previous, next.RolledBack = secret.Previous, secret.Current, true
		next.ChangedNanos, next.Author, next.CommittedNanos, next.Holders = time.Now().UnixNano(), author, 0, nil
		return infoOf(next), s.write(ctx, &local.ChangeSecrets{Put: []*local.StoredSecret{next}})
	})
}

// Delete removes a secret with both of its values. It doesn't need the data key.
func (s *Store) Delete(ctx context.Context, name string) error {
	_, err := locked(ctx, s, func() (any, error) {
		if s.secrets[name] == nil {
			return nil, refuse(http.StatusNotFound, "the masters have no secret %s", name)
		}
		return nil, s.write(ctx, &local.ChangeSecrets{Delete: []string{name}})
	})
	return err
}
