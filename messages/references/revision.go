package references

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/pattern"
)

// unlistedLifetime is much longer than the time in which a client can start the revision that it has prepared.
const unlistedLifetime = 24 * time.Hour

// Add adds the revisions and steps that definitions declare. During its commit, a revision is also declared as open, and a step that
// becomes due also as waiting.
func (p *Project) Add(definitions []*Definition) {
	for _, d := range definitions {
		for _, step := range d.GetSteps() {
			at, found := slices.BinarySearchFunc(p.Steps, step.Id, func(s *Step, id string) int { return cmp.Compare(s.Id, id) })
			if !found {
				p.Steps = slices.Insert(p.Steps, at, step)
			} else if step.Due {
				p.Steps[at] = step
			}
		}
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

// WithResult returns a copy of a step that has a result.
func (s *Step) WithResult(result *StepResult) *Step {
	s = proto.CloneOf(s)
	s.Result = result
	return s
}

// Find returns the revision with a key; nil if it isn't listed. The key of a step counts as that of an open revision. p can be nil.
func (p *Project) Find(key string) *Revision {
	for _, revision := range p.GetRevisions() {
		if revision.Key == key {
			return revision
		}
	}
	if slices.ContainsFunc(p.GetSteps(), func(step *Step) bool { return step.Key == key }) {
		return &Revision{Key: key}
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
	if group == "/" || !isGroup(group) {
		return fmt.Errorf("invalid group of a revision %.100q: expected a path such as /shop", group)
	}
	if _, err := time.Parse("2006-01-02T15:04:05.000Z", key); err != nil {
		return fmt.Errorf("invalid key of a revision %.100q: expected the key from Marathon's /v2/revisions", key)
	}
	return nil
}

var stepKey = pattern.Of(`^[A-Za-z0-9]{1,64}$`)

// CheckStepKey returns an error unless a group and a key can identify the prepared jobs of steps.
func CheckStepKey(group, key string) error {
	if !isGroup(group) || !stepKey().MatchString(key) {
		return fmt.Errorf("invalid group %.100q or key %.100q of steps: expected a path such as /shop, and up to 64 letters and digits", group, key)
	}
	return nil
}

func isGroup(group string) bool {
	return path.IsAbs(group) && path.Clean(group) == group && len(group) <= 1024 && strings.ToValidUTF8(group, "") == group
}
