package references

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"
)

// unlistedLifetime is much longer than the time in which a client can start the revision that it has prepared.
const unlistedLifetime = 24 * time.Hour

// Add adds the revisions that definitions declare. During its commit, a revision is also declared as open.
func (p *Project) Add(definitions []*Definition) {
	for _, d := range definitions {
		if d.GetRevision() == nil {
			continue
		}
		at, found := slices.BinarySearchFunc(p.Revisions, d.Revision.Key, func(r *Revision, key string) int { return cmp.Compare(r.Key, key) })
		if !found {
			p.Revisions = slices.Insert(p.Revisions, at, d.Revision)
		} else if d.Revision.Committed {
			p.Revisions[at] = d.Revision
		}
	}
}

// Find returns the revision with a key; nil if it isn't listed. p can be nil.
func (p *Project) Find(key string) *Revision {
	for _, revision := range p.GetRevisions() {
		if revision.Key == key {
			return revision
		}
	}
	return nil
}

// IsObsolete reports whether the parts of a revision can be deleted, after it has been unlisted for some time. A revision can neither
// start nor commit after a later one has started. p can be nil.
func (p *Project) IsObsolete(key string, unlistedFor time.Duration) bool {
	return p.Find(key) == nil && (unlistedFor > unlistedLifetime || slices.ContainsFunc(p.GetRevisions(), func(r *Revision) bool { return r.Key > key }))
}

// CheckRevision returns an error unless a group and a key can identify a revision.
func CheckRevision(group, key string) error {
	if group == "/" || !path.IsAbs(group) || path.Clean(group) != group || len(group) > 1024 || strings.ToValidUTF8(group, "") != group {
		return fmt.Errorf("invalid group of a revision %.100q: expected a path such as /shop", group)
	}
	if _, err := time.Parse("2006-01-02T15:04:05.000Z", key); err != nil {
		return fmt.Errorf("invalid key of a revision %.100q: expected the key from Marathon's /v2/revisions", key)
	}
	return nil
}
