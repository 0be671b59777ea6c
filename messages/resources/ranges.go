package resources

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Range is an inclusive interval of numbers.
type Range struct{ Begin, End uint64 }

// Ranges are sorted intervals with a gap of at least one number between them. Create them with NewRanges; literals must
// follow these rules.
type Ranges []Range

// NewRanges sorts and merges intervals. Inverted intervals are removed. The input doesn't change.
func NewRanges(list ...Range) Ranges { return coalesce(slices.Clone(list)) }

// RangesFromProto is like NewRanges for a message, which can be nil.
func RangesFromProto(p *mesos.Value_Ranges) Ranges {
	list := make([]Range, 0, len(p.GetRange()))
	for _, r := range p.GetRange() {
		list = append(list, Range{r.GetBegin(), r.GetEnd()})
	}
	return coalesce(list)
}

func compareRange(a, b Range) int {
	return cmp.Or(cmp.Compare(a.Begin, b.Begin), cmp.Compare(a.End, b.End))
}

// coalesce normalizes intervals in place.
func coalesce(list []Range) Ranges {
	list = slices.DeleteFunc(list, func(r Range) bool { return r.Begin > r.End })
	if !slices.IsSortedFunc(list, compareRange) {
		slices.SortFunc(list, compareRange)
	}
	out := list[:0]
	for _, r := range list {
		out = appendRange(out, r)
	}
	return out
}

// appendRange adds r, which must not begin before the last interval of list.
func appendRange(list Ranges, r Range) Ranges {
	if n := len(list); n > 0 {
		last := &list[n-1]
		// For the largest uint64, End+1 would be 0.
		if last.End == math.MaxUint64 || r.Begin <= last.End+1 {
			last.End = max(last.End, r.End)
			return list
		}
	}
	return append(list, r)
}

// Add returns the union.
func (a Ranges) Add(b Ranges) Ranges {
	switch {
	case len(a) == 0:
		return b
	case len(b) == 0:
		return a
	}
	out := make(Ranges, 0, len(a)+len(b))
	i, j := 0, 0
	for i < len(a) || j < len(b) {
		if j == len(b) || (i < len(a) && a[i].Begin <= b[j].Begin) {
			out = appendRange(out, a[i])
			i++
		} else {
			out = appendRange(out, b[j])
			j++
		}
	}
	return out
}

// Subtract returns a without the numbers in b.
func (a Ranges) Subtract(b Ranges) Ranges {
	if len(a) == 0 || len(b) == 0 {
		return a
	}
	out := make(Ranges, 0, len(a)+1)
	j := 0
	for _, left := range a {
		for j < len(b) && b[j].End < left.Begin {
			j++
		}
		rest, open := left, true
		for k := j; k < len(b) && b[k].Begin <= rest.End; k++ {
			if b[k].Begin > rest.Begin {
				out = append(out, Range{rest.Begin, b[k].Begin - 1})
			}
			if b[k].End >= rest.End {
				open = false
				break
			}
			rest.Begin = b[k].End + 1
			j = k + 1
		}
		if open {
			out = append(out, rest)
		}
	}
	return out
}

// Contains reports whether a contains all numbers in b.
func (a Ranges) Contains(b Ranges) bool {
	i := 0
	for _, r := range b {
		for i < len(a) && a[i].End < r.Begin {
			i++
		}
		if i == len(a) || a[i].Begin > r.Begin || a[i].End < r.End {
			return false
		}
	}
	return true
}

// Has reports whether a contains a number.
func (a Ranges) Has(number uint64) bool { return a.Contains(Ranges{{number, number}}) }

// Equal reports whether both contain the same numbers.
func (a Ranges) Equal(b Ranges) bool { return slices.Equal(a, b) }

// Count returns the number of elements, limited to the largest uint64.
func (a Ranges) Count() uint64 {
	var n uint64
	for _, r := range a {
		size := r.End - r.Begin
		if size == math.MaxUint64 {
			return math.MaxUint64
		}
		if n += size + 1; n < size+1 {
			return math.MaxUint64
		}
	}
	return n
}

// Proto returns a message.
func (a Ranges) Proto() *mesos.Value_Ranges {
	type slot struct {
		proto      mesos.Value_Range
		begin, end uint64
	}
	slots := make([]slot, len(a))
	list := make([]*mesos.Value_Range, len(a))
	for i, r := range a {
		s := &slots[i]
		s.begin, s.end = r.Begin, r.End
		s.proto.Begin, s.proto.End = &s.begin, &s.end
		list[i] = &s.proto
	}
	return &mesos.Value_Ranges{Range: list}
}

// String returns the format of Mesos: "[31000-32000, 33000-33010]".
func (a Ranges) String() string { return string(a.append(nil)) }

func (a Ranges) append(b []byte) []byte {
	b = append(b, '[')
	for i, r := range a {
		if i > 0 {
			b = append(b, ", "...)
		}
		b = strconv.AppendUint(b, r.Begin, 10)
		b = append(b, '-')
		b = strconv.AppendUint(b, r.End, 10)
	}
	return append(b, ']')
}
