package batch

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"
)

const (
	maxIndex = 9_999_999
	maxSpans = 10_000
)

// Array is an ascending list of indexes. Its size in memory depends only on its text.
type Array struct {
	// Cap is the number of items that may run at the same time; 0: any.
	Cap   uint32
	spans []span
}

// span contains the indexes from first to last. position is that of first in the array.
type span struct{ first, last, step, position uint32 }

func (s span) end() uint32 { return s.position + (s.last-s.first)/s.step + 1 }

// ParseArray parses indexes and ranges with optional steps, followed by an optional cap: 1,5,10-90:10%4. The empty text has the
// single index 0.
func ParseArray(text string) (Array, error) {
	valid := true
	number := func(digits string, least uint64) uint32 {
		n, err := strconv.ParseUint(digits, 10, 32)
		valid = valid && err == nil && n >= least && n <= maxIndex
		return uint32(n)
	}
	var a Array
	list, limit, hasCap := strings.Cut(cmp.Or(text, "0"), "%")
	if hasCap {
		a.Cap = number(limit, 1)
	}
	for part := range strings.SplitSeq(list, ",") {
		bounds, step, hasStep := strings.Cut(part, ":")
		first, last, isRange := strings.Cut(bounds, "-")
		s := span{first: number(first, 0), last: number(first, 0), step: 1}
		if isRange {
			s.last = number(last, uint64(s.first))
		}
		if hasStep {
			s.step = number(step, 1)
		}
		if a.spans = append(a.spans, s); !valid || len(a.spans) > maxSpans {
			return Array{}, fmt.Errorf("invalid array %.60q: expected up to %d indexes or ranges from 0 to %d, as in 0-99, 1,3,10-90:10 or 0-99%%5",
				text, maxSpans, maxIndex)
		}
	}
	slices.SortFunc(a.spans, func(x, y span) int { return cmp.Compare(x.first, y.first) })
	for i := 1; i < len(a.spans); i++ {
		if a.spans[i].first <= a.spans[i-1].last {
			return Array{}, fmt.Errorf("invalid array %.60q: its ranges overlap at %d", text, a.spans[i].first)
		}
		a.spans[i].position = a.spans[i-1].end()
	}
	return a, nil
}

// Len returns the number of indexes.
func (a Array) Len() uint32 {
	if len(a.spans) == 0 {
		return 0
	}
	return a.spans[len(a.spans)-1].end()
}

// At returns the index at a position below Len.
func (a Array) At(position uint32) uint32 {
	s := a.spans[sort.Search(len(a.spans), func(i int) bool { return a.spans[i].end() > position })]
	return s.first + (position-s.position)*s.step
}

// Contains reports whether the array has an index.
func (a Array) Contains(index uint32) bool {
	_, found := a.position(index)
	return found
}

func (a Array) position(index uint32) (position uint32, found bool) {
	i := sort.Search(len(a.spans), func(i int) bool { return a.spans[i].last >= index })
	if i == len(a.spans) || index < a.spans[i].first {
		return 0, false
	}
	s := a.spans[i]
	return s.position + (index-s.first)/s.step, (index-s.first)%s.step == 0
}

// Number returns the number of the item with an index. first is the number of the array's first item. The result is 0 if first is 0, or
// if the array lacks the index.
func (a Array) Number(first, index uint32) uint32 {
	if position, found := a.position(index); found && first != 0 {
		return first + position
	}
	return 0
}
