package secretstore

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

// A revision of a project prepares new values, which only its own tasks get. A value becomes current when a framework publishes the
// commit of its revision. The store applies the published commits before each access, so no reader sees the former value afterwards.
// Any other change of a secret drops its prepared values, so a commit never overwrites a later change.
//
// A secret can become reserved for the admins of / after another user has prepared a value. That value stays prepared while the secret is
// reserved, so the tasks of its revision keep it, and no other task gets it.

// maxPrepared limits the prepared values of a secret.
const maxPrepared = 20

// Follow sets the source of the references that all frameworks have published, by group. checkUnreserved returns an error if only an admin
// of / may change a secret, or if that is unknown. Call Follow before the other methods.
func (s *Store) Follow(published func(context.Context) map[string][]*references.Definition, checkUnreserved func(ctx context.Context, name string) error) {
	s.published, s.checkUnreserved = published, checkUnreserved
}

// Withheld returns why the values of committed revisions aren't current, by the name of the secret.
func (s *Store) Withheld(ctx context.Context) (map[string]error, error) {
	return locked(ctx, s, func() (map[string]error, error) { return maps.Clone(s.withheld), nil })
}

// Commit applies the published commits without waiting for the next access.
func (s *Store) Commit(ctx context.Context) error {
	_, err := locked(ctx, s, func() (any, error) { return nil, nil })
	return err
}

// Prepare stores a value of an existing secret for the revision that the group and the key of prepared identify. It completes prepared.
func (s *Store) Prepare(ctx context.Context, who rights.Set, name string, value []byte, prepared *local.PreparedValue) (*local.SecretInfo, error) {
	user := secrets.User{Group: prepared.Group, Service: secrets.ServiceOf(name)}
	if err := cmp.Or(references.CheckRevision(prepared.Group, prepared.Key), user.Check(name)); err != nil {
		return nil, refuse(http.StatusUnprocessableEntity, "%v", err)
	}
	if len(value) > MaxValueBytes {
		return nil, refuse(http.StatusRequestEntityTooLarge, "the value exceeds the limit of %d KB", MaxValueBytes>>10)
	}
	prepared.Limited = who.Level("/") < rights.Admin
	return locked(ctx, s, func() (*local.SecretInfo, error) {
		before, err := s.find(name)
		if err == nil {
			err = s.unlock(ctx)
		}
		if err != nil {
			return nil, err
		}
		now := time.Now().UnixNano()
		prepared.Value, prepared.PreparedNanos, prepared.UnlistedNanos = s.sealOnce(before, value), now, now
		next := proto.CloneOf(before)
		next.Prepared = append(slices.DeleteFunc(next.Prepared, isOf(prepared.Group, prepared.Key)), prepared)
		if len(next.Prepared) > maxPrepared {
			return nil, refuse(http.StatusConflict, "the secret %s has values for %d uncommitted revisions; drop them with `troupe secret set %[1]s`", name, maxPrepared)
		}
		if err := cmp.Or(s.checkShares(who, next), s.checkRoom(next)); err != nil {
			return nil, err
		}
		return infoOf(next), s.write(ctx, &local.ChangeSecrets{Put: []*local.StoredSecret{next}})
	})
}

// sealOnce encrypts a value, unless the secret has it already. A commit can then compare values without the key.
func (s *Store) sealOnce(secret *local.StoredSecret, value []byte) *local.SealedValue {
	if s.equals(secret.Name, secret.Current, value) {
		return secret.Current
	}
	for _, other := range secret.Prepared {
		if s.equals(secret.Name, other.Value, value) {
			return other.Value
		}
	}
	return &local.SealedValue{KeyId: s.stored.Id, Sealed: s.key.seal(secret.Name, value)}
}

func isOf(group, key string) func(*local.PreparedValue) bool {
	return func(p *local.PreparedValue) bool { return p.Group == group && p.Key == key }
}

func preparedSize(secret *local.StoredSecret) (size int) {
	for _, p := range secret.Prepared {
		size += proto.Size(p)
	}
	return size
}

// revisionsOf returns nil if revisions don't affect a secret.
func revisionsOf(secret *local.StoredSecret) *local.SecretRevisions {
	if len(secret.Prepared)+len(secret.Holders) == 0 {
		return nil
	}
	revisions := &local.SecretRevisions{Committed: seconds(secret.CommittedNanos), Holders: secret.Holders}
	for _, p := range secret.Prepared {
		revisions.Prepared = append(revisions.Prepared, p.Key)
	}
	return revisions
}

// follow applies the published revisions to the secrets with prepared values.
func (s *Store) follow(ctx context.Context) error {
	if clear(s.withheld); len(s.prepared) == 0 || s.published == nil {
		return nil
	}
	published := s.published(ctx)
	for _, name := range slices.Sorted(maps.Keys(s.prepared)) {
		next, refusal := revised(s.secrets[name], published, time.Now().UnixNano(), func() error { return s.checkUnreserved(ctx, name) })
		if refusal != nil {
			s.withheld[name] = refusal
		}
		if !proto.Equal(next, s.secrets[name]) {
			if err := s.write(ctx, &local.ChangeSecrets{Put: []*local.StoredSecret{next}}); err != nil {
				return err
			}
		}
	}
	return nil
}

// revised returns a copy of a secret after the published commits, without the prepared values that nothing needs. refusal is why it
// lacks the last commit.
func revised(secret *local.StoredSecret, published map[string][]*references.Definition, now int64, checkUnreserved func() error) (next *local.StoredSecret, refusal error) {
	next = proto.CloneOf(secret)
	all := next.Prepared
	slices.SortStableFunc(all, func(a, b *local.PreparedValue) int { return cmp.Compare(a.Key, b.Key) })
	next.Prepared = nil
	for _, p := range all {
		var project references.Project
		project.Add(published[p.Group])
		p.InUse = slices.ContainsFunc(published[p.Group], func(d *references.Definition) bool { return slices.Contains(d.Prepared, p.Key) })
		p.UnlistedNanos = cmp.Or(p.UnlistedNanos, now)
		revision := project.Find(p.Key)
		if revision.GetCommitted() {
			if refusal = nil; p.Limited && !proto.Equal(p.Value, next.Current) {
				refusal = checkUnreserved()
			}
		}
		switch {
		case revision.GetCommitted() && refusal == nil:
			commit(next, p, now)
		case revision != nil || p.InUse:
			p.UnlistedNanos, next.Prepared = 0, append(next.Prepared, p)
		case !project.IsObsolete(p.Key, time.Duration(now-p.UnlistedNanos)):
			next.Prepared = append(next.Prepared, p)
		}
	}
	return next, refusal
}

// commit makes a value current. It drops the secret's prepared values, which must be those of earlier revisions.
func commit(secret *local.StoredSecret, p *local.PreparedValue, now int64) {
	earlier := secret.Prepared
	if secret.Prepared = nil; proto.Equal(p.Value, secret.Current) {
		return
	}
	if !p.KeepPrevious || secret.Previous == nil || secret.RolledBack {
		secret.Previous = secret.Current
	}
	since := p.PreparedNanos
	secret.Holders = []string{p.Key}
	for _, other := range earlier {
		if proto.Equal(other.Value, p.Value) {
			since, secret.Holders = min(since, other.PreparedNanos), append(secret.Holders, other.Key)
		}
	}
	secret.Current, secret.Author, secret.RolledBack = p.Value, p.Author, false
	secret.ChangedNanos, secret.CommittedNanos = max(since, secret.ChangedNanos+1), now
}

// dropPrepared gives all new tasks the current value. The secret counts as changed if some may have had another one.
func (s *Store) dropPrepared(ctx context.Context, secret *local.StoredSecret, author string, isRollback bool) (*local.SecretInfo, error) {
	next := proto.CloneOf(secret)
	next.Prepared, next.RolledBack = nil, next.RolledBack || isRollback
	info := unchanged(next)
	if isRollback || hasOtherValueInUse(secret) {
		next.ChangedNanos, next.Author, next.CommittedNanos, next.Holders = time.Now().UnixNano(), author, 0, nil
		info = infoOf(next)
	}
	return info, s.write(ctx, &local.ChangeSecrets{Put: []*local.StoredSecret{next}})
}

func hasOtherValueInUse(secret *local.StoredSecret) bool {
	return slices.ContainsFunc(secret.Prepared, func(p *local.PreparedValue) bool { return p.InUse && !proto.Equal(p.Value, secret.Current) })
}
