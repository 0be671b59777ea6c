package secretstore

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/secrets"
)

// This file contains the life of the data key in a Store: its creation, export and import.

// unlock unwraps the stored data key. If only a former file can do that, the current one gets a copy.
func (s *Store) unlock(ctx context.Context) error {
	if s.key != nil && s.key.ID() == s.stored.GetId() {
		return nil
	}
	key, file, err := Unwrap(s.stored, s.protection.Files())
	if err != nil {
		return refuse(http.StatusConflict, "the leading master lacks the data key %s, which encrypts the secrets; "+
			"run `troupe secret import-key FILE` with the file from `troupe secret export-key`", s.stored.GetId())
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

// provideKey unlocks or creates the data key. With replace, a lost key is replaced if no secret of a user depends on it.
// The secrets of services are deleted then, because services can create them again.
func (s *Store) provideKey(ctx context.Context, replace bool) error {
	names := slices.Sorted(maps.Keys(s.secrets))
	if s.stored != nil {
		err := s.unlock(ctx)
		needed := slices.ContainsFunc(names, func(name string) bool { return !replace || !secrets.IsInternal(name) })
		if !errors.Is(err, ErrConflict) || needed {
			return err
		}
	}
	key := newKey()
	stored, err := s.protection.wrap(key, nil)
	if err != nil {
		return refuse(http.StatusConflict, "%v", err)
	}
	if err := s.write(ctx, &local.ChangeSecrets{Key: stored, Delete: names}); err != nil {
		return err
	}
	s.key = key
	return nil
}

// Check returns ErrConflict if there are secrets that this master can't decrypt.
func (s *Store) Check(ctx context.Context) error {
	_, err := locked(ctx, s, func() (any, error) {
		if s.stored == nil {
			return nil, nil
		}
		if err := s.unlock(ctx); len(s.secrets) > 0 {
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
			return nil, refuse(http.StatusConflict, "the master keeps its registry and its key only in memory; start it with --work_dir or --secrets_key")
		}
		if err := s.provideKey(ctx, false); err != nil {
			return nil, err
		}
		return &local.WrappedDataKey{Key: s.stored, Files: s.protection.Files()}, nil
	})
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
