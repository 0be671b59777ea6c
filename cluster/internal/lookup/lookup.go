// Package lookup keeps the problems that the leading master finds by asking an actor. If the actor doesn't respond, the last problems
// stay, so that a slow actor doesn't resolve their alerts.
package lookup

import (
	"context"
	"errors"
	"sync"

	"github.com/troupe-project/troupe/messages/trouble"
)

// Observer is the observer of the problems that any leading master finds.
const Observer = "master"

// ErrSkipped means that a lookup had no reason to ask its actor. The lookup then has no problems, and counts neither as a success nor
// as a failure.
var ErrSkipped = errors.New("the lookup was skipped")

// Problems contains the results of one kind of lookup in a term. The zero value has none.
type Problems struct {
	mu                sync.Mutex
	found             []*trouble.Trouble
	succeeded, failed bool // at least once in this term
}

// Refresh returns the result of find, or the previous one if it fails. The caller must not change it.
func (p *Problems) Refresh(ctx context.Context, find func(context.Context) ([]*trouble.Trouble, error)) []*trouble.Trouble {
	found, err := find(ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case err == nil:
		p.found, p.succeeded = found, true
	case errors.Is(err, ErrSkipped):
		p.found = nil
	default:
		p.failed = true
	}
	return p.found
}

// AreUnknown reports whether all lookups have failed. The problems that an earlier leader has found may then still exist.
func (p *Problems) AreUnknown() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.failed && !p.succeeded
}
