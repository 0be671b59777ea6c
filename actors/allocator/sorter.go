package allocator

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors"
)

// claim contains the resources that a client, or a role with its subtree, holds in the cluster. They determine its
// position in a line.
type claim struct {
	// path is the last tie-breaker: a framework's ID, a role's path, or this path with "/." for a role's own
	// frameworks.
	path string
	// weight divides the share. It is 1 except for roles with a configured weight.
	weight float64
	// allocated contains all offered and used scalars, with shared resources once.
	allocated vector
	// count is the number of allocations, which is the tie-breaker for equal shares.
	count uint64
	// share is the weighted dominant share. It is up to date while the line is in order.
	share float64

	// The client or role of the claim. own means that it is the claim of the role's own frameworks, without its
	// subroles.
	client *client
	role   *role
	own    bool
}

func compareClaims(a, b *claim) int {
	switch {
	case a.share < b.share:
		return -1
	case a.share > b.share:
		return 1
	case a.count != b.count:
		return cmp.Compare(a.count, b.count)
	default:
		return strings.Compare(a.path, b.path)
	}
}

// line contains the active claims of the roles below a role, or of the frameworks in a role, in their order.
type line struct {
	claims []*claim
	// stale means that members or shares have changed since the line was sorted. It is sorted again on demand.
	stale bool
	// totals is the version of the cluster's total from which the shares were computed.
	totals uint64
}

// sorter sorts lines by dominant resource fairness (Ghodsi et al., "Dominant Resource Fairness", 2011), or randomly by
// weight.
type sorter struct {
	kinds *kinds
	// total is the sum of all agents, which shares are relative to. version counts its changes, because each changes
	// all shares.
	total   vector
	version uint64
}

func (s *sorter) share(c *claim) float64 {
	var dominant float64
	for k, n := range c.allocated {
		if n == 0 || s.kinds.excluded[k] {
			continue
		}
		if total := s.total.at(k); total > 0 {
			dominant = max(dominant, float64(n)/float64(total))
		}
	}
	return dominant / c.weight
}

// order sorts a line if necessary.
func (s *sorter) order(l *line) {
	for _, c := range l.claims {
		c.share = s.share(c)
	}
	slices.SortFunc(l.claims, compareClaims)
	l.stale, l.totals = false, s.version
}

// reorder moves the claims at these indexes, in ascending order, after an allocation. They can only move back.
func (s *sorter) reorder(l *line, places []int) {
	for n := len(places) - 1; n >= 0; n-- {
		i := places[n]
		c := l.claims[i]
		c.share = s.share(c)
		behind := l.claims[i+1:]
		steps := len(behind)
		if steps > 0 && compareClaims(behind[steps-1], c) >= 0 {
			steps, _ = slices.BinarySearchFunc(behind, c, compareClaims)
		}
		if steps <= len(behind)-steps {
			copy(l.claims[i:], behind[:steps])
			l.claims[i+steps] = c
			continue
		}
		// Usually the first claim moves to the end. The others then keep their place in memory, and the line begins one
		// element later.
		copy(l.claims[1:], l.claims[:i])
		l.claims = slices.Insert(l.claims[1:], i+steps, c)
	}
}

// shuffle returns a random order in which a claim with twice the weight is first twice as often: by descending
// u^(1/weight) (Efraimidis and Spirakis, "Weighted random sampling with a reservoir", 2006).
func (s *sorter) shuffle(l *line, dice *actors.Dice) {
	for _, c := range l.claims {
		c.share = -math.Pow(dice.Float64(), 1/c.weight)
	}
	slices.SortFunc(l.claims, func(a, b *claim) int {
		return cmp.Or(cmp.Compare(a.share, b.share), strings.Compare(a.path, b.path))
	})
	l.stale = false
}
