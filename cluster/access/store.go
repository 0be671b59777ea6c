package access

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/internal/registrycache"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/local"
)

// Store contains the grants and tokens during one term of a master. It reads them from the registry at their first use.
// All changes pass through it, so its copy is always current.
type Store struct {
	// Ask sends a message to the registrar, and returns its response.
	Ask func(ctx context.Context, question proto.Message) (proto.Message, error)

	cache registrycache.Cache[grantTable]
	// memory keeps the revocations beyond the term; optional.
	memory *grantsMemory
	// notedTokens contains the tokens whose use is being stored.
	notedTokens sync.Map
	tasks       atomic.Pointer[TaskVerifier]
}

// grantTable is an immutable copy of the stored entries.
type grantTable struct {
	enforced bool
	grantees map[string]*local.Grantee    // by principal
	tokens   map[[sha256.Size]byte]string // principals by the digests of their secrets
}

func newGrantTable(enforced bool, grantees map[string]*local.Grantee) *grantTable {
	table := &grantTable{enforced, grantees, map[[sha256.Size]byte]string{}}
	for name, one := range grantees {
		if digest := one.GetToken().GetDigest(); len(digest) == sha256.Size {
			table.tokens[[sha256.Size]byte(digest)] = name
		}
	}
	return table
}

// IsEnforced reports whether the cluster is known to have had a grant. It doesn't wait for the registry.
func (s *Store) IsEnforced() bool {
	if s == nil {
		return false
	}
	table := s.cache.Peek()
	return table != nil && table.enforced
}

const (
	// recoveryWait is how long a request waits for a new leader to recover its registry.
	recoveryWait = 2 * time.Second
	recoveryPoll = 10 * time.Millisecond
)

// table returns the current entries. A nil Store has none.
func (s *Store) table(ctx context.Context) (*grantTable, error) {
	if s == nil {
		return nil, errUndecided
	}
	if table := s.cache.Peek(); table != nil {
		return table, nil
	}
	ctx, cancel := context.WithTimeout(ctx, recoveryWait)
	defer cancel()
	for {
		s.cache.Lock()
		table := s.read(ctx)
		s.cache.Unlock()
		if table != nil {
			return table, nil
		}
		if !sleep.For(ctx, recoveryPoll) {
			return nil, errUndecided
		}
	}
}

// read returns nil if the registry is unavailable. The caller must hold the lock.
func (s *Store) read(ctx context.Context) *grantTable {
	table, _ := s.cache.Load(func() (*grantTable, error) {
		listed, err := registrycache.Ask[*local.GranteesListed](ctx, s.Ask, &local.ListGrantees{})
		if err != nil {
			return nil, err
		}
		grantees, err := s.revokeAgain(ctx, listed.Grantees)
		if err != nil {
			return nil, err
		}
		return newGrantTable(listed.Enforced, grantees), nil
	})
	return table
}

// List returns the principals that have or had grants, sorted by name, and whether the cluster has had a grant. The caller
// must not modify them.
func (s *Store) List(ctx context.Context) (grantees []*local.Grantee, enforced bool, err error) {
	table, err := s.table(ctx)
	if err != nil {
		return nil, false, err
	}
	for _, name := range slices.Sorted(maps.Keys(table.grantees)) {
		grantees = append(grantees, table.grantees[name])
	}
	return grantees, table.enforced, nil
}

// largestWrite keeps a change below the size that ZooKeeper accepts, also together with other operations.
const largestWrite = 256 << 10

// update lets edit replace entries in a copy of the table, and stores the difference. With dryRun, nothing is stored.
func (s *Store) update(ctx context.Context, dryRun bool, edit func(grantees map[string]*local.Grantee) error) error {
	if _, err := s.table(ctx); err != nil {
		return err
	}
	s.cache.Lock()
	defer s.cache.Unlock()
	before := s.read(ctx)
	if before == nil {
		return errUndecided
	}
	after := maps.Clone(before.grantees)
	if err := edit(after); err != nil {
		return err
	}
	change := difference(before.grantees, after)
	revocations := s.memory.knownRevocations().stamp(change, before.grantees)
	if size := proto.Size(change); size > largestWrite {
		return invalid("the change has %d KB, over the limit of %d KB; change fewer principals at once", size>>10, largestWrite>>10)
	} else if size == 0 || dryRun {
		return nil
	}
	if err := s.write(ctx, change); err != nil {
		return fmt.Errorf("failed to store the change, which may or may not be in effect: %w", err)
	}
	s.memory.addRevocations(revocations)
	s.cache.Set(newGrantTable(true, after))
	return nil
}

func (s *Store) write(ctx context.Context, change *local.SetGrantees) error {
	return s.cache.Write(ctx, s.Ask, &local.ApplyRegistryOperation{Operation: &local.ApplyRegistryOperation_SetGrantees{SetGrantees: change}})
}

func difference(before, after map[string]*local.Grantee) *local.SetGrantees {
	change := &local.SetGrantees{}
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if one := after[name]; one != before[name] && !proto.Equal(one, before[name]) {
			change.Grantees = append(change.Grantees, one)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if after[name] == nil {
			change.Removed = append(change.Removed, name)
		}
	}
	return change
}
