package access

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
)

// The restore of an older backup returns revoked tokens and grants to the registry. Each master therefore records revocations on its own
// disk, and standbys exchange them with the leader. A leader applies them to the registry before it uses any entry.

// RevocationsPath is the endpoint at which each master returns its revocations, and accepts those of other masters.
const RevocationsPath = "/revocations"

// mostRevocations limits the record of a master, which forgets the oldest ones.
const mostRevocations = mostGrantees

// Revocation is the latest state of a principal that has lost a permission. It limits all entries of the principal that are older.
type Revocation struct {
	Principal string `json:"principal"`
	// Digest distinguishes tokens with the same name.
	Digest []byte `json:"digest,omitempty"`
	// Time is in nanoseconds since 1970.
	Time int64 `json:"time"`
	// Deleted means that the principal has no entry any more. Otherwise, it has Grants.
	Deleted bool           `json:"deleted,omitempty"`
	Grants  []*local.Grant `json:"grants,omitempty"`
}

// Revocations is a list that Merge has returned. It is never modified.
type Revocations []Revocation

func compareSubjects(a, b Revocation) int {
	return cmp.Or(cmp.Compare(a.Principal, b.Principal), bytes.Compare(a.Digest, b.Digest))
}

// Merge returns the latest revocation of each principal in both lists.
func (all Revocations) Merge(others []Revocation) Revocations {
	latestFirst := func(a, b Revocation) int { return cmp.Compare(b.Time, a.Time) }
	merged := slices.Concat(all, others)
	slices.SortFunc(merged, func(a, b Revocation) int { return cmp.Or(compareSubjects(a, b), latestFirst(a, b)) })
	merged = slices.CompactFunc(merged, func(a, b Revocation) bool { return compareSubjects(a, b) == 0 })
	if len(merged) > mostRevocations {
		slices.SortStableFunc(merged, latestFirst)
		merged = slices.SortedFunc(slices.Values(merged[:mostRevocations]), compareSubjects)
	}
	return merged
}

// find returns the revocation with the subject of another one. Its time is 0 if there is none.
func (all Revocations) find(subject Revocation) Revocation {
	if at, found := slices.BinarySearchFunc(all, subject, compareSubjects); found {
		return all[at]
	}
	return Revocation{}
}

// notIn returns the revocations that are later than those of another list.
func (all Revocations) notIn(others Revocations) []Revocation {
	return slices.DeleteFunc(slices.Clone(all), func(one Revocation) bool { return one.Time <= others.find(one).Time })
}

// stateOf returns the revocation that leaves exactly the permissions of an entry.
func stateOf(grantee *local.Grantee) Revocation {
	return Revocation{Principal: grantee.Principal, Digest: grantee.GetToken().GetDigest(), Time: grantee.ChangedNanos, Grants: grantee.Grants}
}

// Apply returns what later revocations leave of an entry: the entry itself, a copy with fewer permissions, or nil.
func (all Revocations) Apply(grantee *local.Grantee) *local.Grantee {
	if revocation := all.find(stateOf(grantee)); revocation.Time > grantee.ChangedNanos {
		return revocation.limit(grantee)
	}
	return grantee
}

// limit is like Apply for an entry of any age.
func (r Revocation) limit(grantee *local.Grantee) *local.Grantee {
	if r.Deleted {
		return nil
	}
	allowed := &limits{levels: map[string]rights.Level{}, users: map[string]string{}}
	allowed.add(&local.Grantee{Grants: r.Grants})
	rest := proto.CloneOf(grantee)
	rest.Grants = slices.DeleteFunc(rest.Grants, func(grant *local.Grant) bool {
		highest := rights.Levels(allowed.levels).Level(grant.Group)
		if level, _ := rights.ParseLevel(grant.Level); level > highest {
			grant.Level = highest.String()
		}
		if grant.User != allowed.users[grant.Group] {
			grant.User = ""
		}
		return highest == rights.None
	})
	if proto.Equal(rest, grantee) {
		return grantee
	}
	rest.ChangedNanos = r.Time
	return rest
}

// stamp sets the time of the entries in a change, and returns the revocations that the change causes or updates. The times of a principal
// increase even if the clock doesn't.
func (all Revocations) stamp(change *local.SetGrantees, before map[string]*local.Grantee) (caused []Revocation) {
	now := time.Now().UnixNano()
	for _, grantee := range change.Grantees {
		former, earlier := before[grantee.Principal], all.find(stateOf(grantee))
		grantee.ChangedNanos = max(now, former.GetChangedNanos()+1, earlier.Time+1)
		state := stateOf(grantee)
		if isReduced := former != nil && state.limit(former) != former; isReduced || earlier.Time != 0 && len(grantee.Grants) > 0 {
			caused = append(caused, state)
		}
	}
	for _, name := range change.Removed {
		state := stateOf(before[name])
		state.Time, state.Deleted, state.Grants = max(now, state.Time+1, all.find(state).Time+1), true, nil
		caused = append(caused, state)
	}
	return caused
}

// revokeAgain applies the revocations to the entries of the registry, and stores the result. The caller must hold the lock.
func (s *Store) revokeAgain(ctx context.Context, stored []*local.Grantee) (grantees map[string]*local.Grantee, err error) {
	grantees = make(map[string]*local.Grantee, len(stored))
	for _, one := range stored {
		rest, change := s.memory.knownRevocations().Apply(one), &local.SetGrantees{Removed: []string{one.Principal}}
		if rest != nil {
			grantees[one.Principal], change = rest, &local.SetGrantees{Grantees: []*local.Grantee{rest}}
		}
		if rest == one {
			continue
		}
		if err := s.write(ctx, change); err != nil {
			return nil, fmt.Errorf("revoke the restored permissions of %s: %w", one.Principal, err)
		}
	}
	return grantees, nil
}

func (m *grantsMemory) knownRevocations() Revocations {
	if m == nil || m.revocations.Load() == nil {
		return Revocations{}
	}
	return *m.revocations.Load()
}

// addRevocations records revocations, and reports whether any of them is new.
func (m *grantsMemory) addRevocations(others []Revocation) bool {
	if m == nil || len(others) == 0 {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	known := m.knownRevocations()
	merged := known.Merge(others)
	if len(merged.notIn(known)) == 0 {
		return false
	}
	m.revocations.Store(&merged)
	m.isDirty = true
	m.flush()
	return true
}

// Revocations returns the record of this master.
func (g *Grants) Revocations() Revocations { return g.memory.knownRevocations() }

// AddRevocations adds to the record. If this master leads, the revocations take effect at once.
func (g *Grants) AddRevocations(ctx context.Context, others []Revocation) {
	if !g.memory.addRevocations(others) {
		return
	}
	if store := g.store.Load(); store != nil {
		store.cache.Lock()
		defer store.cache.Unlock()
		store.cache.Set(nil)
		store.read(ctx) // After a failure, the next request reads again.
	}
}

// revocationsPerRequest keeps a request small. The next exchange continues it.
const revocationsPerRequest = 100

// LeaderAsService returns the client of a standby for the leader. It authenticates as a service, because masters have no principal of
// their own.
func (g *Grants) LeaderAsService() (leader rest.Client, found bool) {
	if g == nil || g.Leader.Leader == nil {
		return leader, false
	}
	for _, name := range g.Services {
		if secret := g.Credentials.secret(name); secret != nil {
			proof := &http.Request{Header: http.Header{}}
			proof.SetBasicAuth(name, string(secret))
			return rest.Client{HTTP: g.Leader.Client, Leader: g.Leader.Leader, Header: proof.Header}, true
		}
	}
	return leader, false
}

// SynchronizeRevocations merges the record of a standby with that of the leader. It also repeats a save that has failed.
func (g *Grants) SynchronizeRevocations(ctx context.Context) error {
	if g == nil {
		return nil
	}
	g.memory.mu.Lock()
	g.memory.flush()
	g.memory.mu.Unlock()
	leader, found := g.LeaderAsService()
	if !found || g.store.Load() != nil {
		return nil
	}
	var known Revocations
	if _, err := leader.Call(ctx, http.MethodGet, RevocationsPath, nil, &known); err != nil {
		return err
	}
	g.AddRevocations(ctx, known)
	missing := g.Revocations().notIn(known)
	if len(missing) == 0 {
		return nil
	}
	_, err := leader.Call(ctx, http.MethodPost, RevocationsPath, missing[:min(len(missing), revocationsPerRequest)], nil)
	return err
}
