package secretstore

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/rights"
)

const firstKey, secondKey = "2026-01-01T00:00:01.000Z", "2026-01-01T00:00:02.000Z"

func listing(key string, committed bool) *references.Definition {
	return &references.Definition{Revision: &references.Revision{Key: key, Committed: committed}}
}

// Each case begins with the values older and old, and the prepared value new. A new leader then sees the references.
func TestPreparedValues(t *testing.T) {
	type published = []*references.Definition
	commit := published{listing(firstKey, false), listing(firstKey, true)}
	for name, test := range map[string]struct {
		change           func(*Store)
		published        published
		current, ofTasks string
	}{
		"not started":           {nil, nil, "old", "new"},
		"open":                  {nil, published{listing(firstKey, false)}, "old", "new"},
		"committed":             {nil, commit, "new", "new"},
		"replaced":              {nil, published{listing(secondKey, true)}, "old", "old"},
		"replaced, but named":   {nil, published{listing(secondKey, true), {Prepared: []string{firstKey}}}, "old", "new"},
		"set later":             {func(s *Store) { set(t, s, "shop/db", "later") }, commit, "later", "later"},
		"set to the same value": {func(s *Store) { set(t, s, "shop/db", "old") }, commit, "old", "old"},
		"rolled back":           {func(s *Store) { s.Rollback(t.Context(), "shop/db", "") }, commit, "old", "old"},
	} {
		t.Run(name, func(t *testing.T) {
			entries, protection := statestore.NewMemory(), Protection{File: keyFile(t, "k")}
			s := lead(t, entries, protection)
			set(t, s, "shop/db", "older")
			set(t, s, "shop/db", "old")
			if _, err := s.Prepare(t.Context(), nil, "shop/db", []byte("new"), &local.PreparedValue{Group: "/shop", Key: firstKey}); err != nil {
				t.Fatal(err)
			}
			if test.change != nil {
				test.change(s)
			}
			s = lead(t, entries, protection)
			s.Follow(func(context.Context) map[string]published {
				return map[string]published{"/shop": test.published, "/blog": commit}
			}, nil)
			expect(t, s, "shop/db", test.current)
			for group, want := range map[string]string{"/shop": test.ofTasks, "/shop/other": test.current} {
				if got, _, err := s.GetForRevision(t.Context(), "shop/db", group, firstKey); string(got) != want {
					t.Errorf("tasks of %s with the key get %q, %v; want %q", group, got, err, want)
				}
			}
		})
	}
}

// Only the commit of an admin of / changes a reserved secret, also after a failover.
func TestCommitOfReservedSecret(t *testing.T) {
	for group, want := range map[string]string{"/": "new", "/shop": "old"} {
		entries, protection := statestore.NewMemory(), Protection{File: keyFile(t, "k")}
		s, who := lead(t, entries, protection), rights.Levels(map[string]rights.Level{group: rights.Admin})
		set(t, s, "shop/db", "old")
		if _, err := s.Prepare(t.Context(), who, "shop/db", []byte("new"), &local.PreparedValue{Group: "/shop", Key: firstKey, Author: "ann"}); err != nil {
			t.Fatal(err)
		}
		s = lead(t, entries, protection)
		refusal := errors.New("reserved")
		s.Follow(func(context.Context) map[string][]*references.Definition {
			return map[string][]*references.Definition{"/shop": {listing(firstKey, true)}}
		}, func(context.Context, string) error { return refusal })
		expect(t, s, "shop/db", want)
		refusal = nil
		expect(t, s, "shop/db", "new")
		if list, err := s.List(t.Context()); err != nil || list[0].Author != "ann" {
			t.Errorf("got %v, %v, want the author ann", list, err)
		}
	}
}

func TestUnstartedValueExpires(t *testing.T) {
	secret := &local.StoredSecret{Prepared: []*local.PreparedValue{{Group: "/shop", Key: firstKey, UnlistedNanos: 1}}}
	for age, want := range map[time.Duration]int{23 * time.Hour: 1, 25 * time.Hour: 0} {
		if got, _ := revised(secret, nil, int64(age), nil); len(got.Prepared) != want {
			t.Errorf("after %v: got %v, want %d values", age, got, want)
		}
	}
}

// In the sample of version 0.4.0, the first revision has committed the value old, and the second one has prepared the value new.
func TestStoredPreparedValue(t *testing.T) {
	s := lead(t, restore(t, "testdata/prepared-1.backup"), Protection{File: "testdata/masters.key"})
	committed := false
	s.Follow(func(context.Context) map[string][]*references.Definition {
		return map[string][]*references.Definition{"/shop": {listing(secondKey, committed)}}
	}, nil)
	expect(t, s, "shop/db", "old")
	info, err := s.Compare(t.Context(), "shop/db", []byte("new"))
	if got := info.GetRevisions(); err != nil || got.GetCommitted() == 0 || !slices.Equal(got.Holders, []string{firstKey}) || !slices.Equal(got.Equal, []string{secondKey}) {
		t.Errorf("got %v, %v", info, err)
	}
	committed = true
	expect(t, s, "shop/db", "new")
}
