package secretstore

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/nodekey"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/secrets"
)

// This file contains the life of the data key in a Store: its creation, export, import and replacement.

// unlock unwraps the stored data key. If only a former file can do that, the current one gets a copy.
func (s *Store) unlock(ctx context.Context) error {
	if s.key != nil && s.key.ID() == s.stored.GetId() {
		return nil
	}
	key, file, err := Unwrap(s.stored, s.protection.Files())
	if err != nil {
		return refuse(http.StatusConflict, "the leading master lacks the data key %s, which encrypts the secrets; "+
			"give it the --secrets_key of the other masters, or run `troupe secret import-key FILE` with the file from `troupe secret export-key`. "+
			"If both are lost, see `troupe secret reset-key --help`", s.stored.GetId())
	}
	if file != s.protection.File {
		if rewrapped, err := s.protection.wrap(key, s.stored); err == nil { // Otherwise the former file still works.
			if err := s.write(ctx, &local.ChangeSecrets{Key: rewrapped}); err != nil {
				return err
			}
		}
	}
	s.key = key
	return nil
}

// provideKey unlocks or creates the data key. A key that this master lacks is replaced only if nothing depends on it.
func (s *Store) provideKey(ctx context.Context) error {
	if s.stored != nil {
		if err := s.unlock(ctx); !errors.Is(err, ErrConflict) || s.keyIsInUse() {
			return err
		}
	}
	return s.replaceKey(ctx)
}

// keyIsInUse reports whether there are secrets, or an operator relies on a copy of the data key.
func (s *Store) keyIsInUse() bool { return len(s.secrets) > 0 || s.stored.GetExported() }

// replaceKey creates a data key, and deletes all secrets.
func (s *Store) replaceKey(ctx context.Context) error {
	key := newKey()
	stored, err := s.protection.wrap(key, nil)
	if err != nil {
		return refuse(http.StatusConflict, "%v", err)
	}
	if err := s.write(ctx, &local.ChangeSecrets{Key: stored, Delete: slices.Sorted(maps.Keys(s.secrets))}); err != nil {
		return err
	}
	s.key = key
	return nil
}

// ResetKey replaces a lost data key, and deletes the secrets of services, which can create them again. It refuses while
// users have secrets.
func (s *Store) ResetKey(ctx context.Context) error {
	_, err := locked(ctx, s, func() (any, error) {
		if s.stored == nil {
			return nil, refuse(http.StatusConflict, "the cluster has no data key for secrets yet")
		}
		switch err := s.unlock(ctx); {
		case err == nil:
			return nil, refuse(http.StatusConflict, "the leading master can decrypt the secrets, so the data key is not lost")
		case !errors.Is(err, ErrConflict):
			return nil, err
		}
		for _, name := range slices.Sorted(maps.Keys(s.secrets)) {
			if !secrets.IsInternal(name) {
				return nil, refuse(http.StatusConflict, "a new data key can't decrypt the secret %s; delete all secrets in `troupe secret list` first", name)
			}
		}
		return nil, s.replaceKey(ctx)
	})
	return err
}

// Check returns ErrConflict if this master lacks a data key that is in use.
func (s *Store) Check(ctx context.Context) error {
	_, err := locked(ctx, s, func() (any, error) {
		if s.stored == nil {
			return nil, nil
		}
		if err := s.unlock(ctx); s.keyIsInUse() {
			return nil, err
		}
		return nil, nil
	})
	return err
}

// WrappedKey returns the data key in its stored form, which only the masters' files unwrap. It creates a missing one.
func (s *Store) WrappedKey(ctx context.Context) (*local.WrappedDataKey, error) {
	return locked(ctx, s, func() (*local.WrappedDataKey, error) {
		if s.protection.Transient {
			return nil, refuse(http.StatusConflict, "the master keeps its state and its key only in memory; start it with --work_dir or --secrets_key")
		}
		if err := s.provideKey(ctx); err != nil {
			return nil, err
		}
		return &local.WrappedDataKey{Key: s.stored, Files: s.protection.Files()}, nil
	})
}

// NodeKey returns the key for the nodes of a framework.
func (s *Store) NodeKey(ctx context.Context, framework string) (nodekey.Key, error) {
	return s.Derive(ctx, "nodes of "+framework)
}

// Derive returns a key for a purpose that is the same in all terms. It creates the data key if that is missing.
func (s *Store) Derive(ctx context.Context, purpose string) ([]byte, error) {
	return locked(ctx, s, func() ([]byte, error) {
		if err := s.provideKey(ctx); err != nil {
			return nil, err
		}
		return derive(s.key[:], "troupe "+purpose)[:], nil
	})
}

// CheckProtection returns an error if the masters have no file that could wrap a data key.
func (s *Store) CheckProtection() error {
	if s.protection.File == "" && !s.protection.Transient {
		return errNoSharedKey
	}
	return nil
}

// IsKeyExported reports whether an operator has a file with the data key.
func (s *Store) IsKeyExported(ctx context.Context) (bool, error) {
	return locked(ctx, s, func() (bool, error) { return s.stored.GetExported(), nil })
}

// MarkExported records that an operator has a file with the data key that has this ID.
func (s *Store) MarkExported(ctx context.Context, id string) error {
	_, err := locked(ctx, s, func() (any, error) {
		if s.stored == nil || s.stored.Id != id {
			return nil, refuse(http.StatusConflict, "the data key of the cluster has changed; export it again")
		}
		marked := proto.CloneOf(s.stored)
		marked.Exported = true
		return nil, s.write(ctx, &local.ChangeSecrets{Key: marked})
	})
	return err
}

// ImportKey gives the masters the data key of their secrets, and wraps it with their own file.
func (s *Store) ImportKey(ctx context.Context, key *Key) error {
	_, err := locked(ctx, s, func() (any, error) {
		switch {
		case s.stored == nil:
			return nil, refuse(http.StatusConflict, "the cluster has no secrets; restore the backup first, and then import its key")
		case s.stored.Id != key.ID():
			return nil, refuse(http.StatusConflict, "the file contains the data key %s, but the secrets of this cluster need %s", key.ID(), s.stored.Id)
		}
		stored := proto.CloneOf(s.stored)
		if _, _, err := Unwrap(stored, []string{s.protection.File}); err != nil {
			if stored, err = s.protection.wrap(key, stored); err != nil {
				return nil, refuse(http.StatusConflict, "%v", err)
			}
		}
		stored.Exported, s.key = true, key
		return nil, s.write(ctx, &local.ChangeSecrets{Key: stored})
	})
	return err
}
