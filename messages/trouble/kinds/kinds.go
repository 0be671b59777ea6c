// Package kinds lists the kinds of problems that Troupe reports.
//
// To add a kind, give it a row in table.go, and run `task generate` for its reference. Then report it:
//
//	found = append(found, &trouble.Trouble{Kind: "disk_hangs", Text: "the disk of " + directory + " hangs"})
//	return kinds.Complete(found)
//
// The text of a problem is for people. What programs need is in its fields, and only outdated.go reads texts.
package kinds

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/messages/trouble"
)

// Kind is a row of the table.
type Kind struct {
	Name string
	// A problem has a severity from Least to Most. Its observer chooses the severity by the effect on users.
	Least, Most trouble.Severity
	Layer       Layer
	Grouping    Grouping
	// Detection is the time that an observer needs after its start to find a lasting problem again. Until then, the absence of
	// the problem proves nothing.
	Detection time.Duration
	// Meaning is the explanation in the reference.
	Meaning string
}

// Layer is a part of a cluster. Problems in one layer cause problems in the following ones.
type Layer int

// The layers.
const (
	Masters Layer = iota
	Hosts
	Services
	Work
)

// Grouping says how the problems of a kind relate to others.
type Grouping int

// The groupings.
const (
	// Separate problems share a cause only if they have the same reason.
	Separate Grouping = iota
	// Cluster is a problem that exists at most once, whichever master leads.
	Cluster
	// Planned is a warning that ends when it becomes a notice, because the notice describes an intended state.
	Planned
	// Absence is a problem that the loss of a host causes. Of a host's problems, the one whose kind is first in the table represents the
	// loss.
	Absence
	// OptionalService is an Absence that ends when its host is removed.
	OptionalService
	// FullDisk is a problem that a full or read-only disk causes. Of a host's problems, the one whose kind is first in the table
	// represents the disk.
	FullDisk
	// Outage explains why an app or job doesn't run as it should. An app or job has only one such problem at a time, so these kinds
	// share a key.
	Outage
	// FollowsOutage is a problem that the Outage of an app causes.
	FollowsOutage
)

// IsAbsence reports whether the loss of a host causes this kind.
func (k Kind) IsAbsence() bool { return k.Grouping == Absence || k.Grouping == OptionalService }

// All returns the table.
func All() []Kind { return slices.Clone(table) }

// Rank returns the position of a problem's kind in the table, or -1.
func Rank(one *trouble.Trouble) int {
	return slices.IndexFunc(table, func(k Kind) bool { return k.Name == one.Kind })
}

// Named returns a row of the table, or the defaults for the kind of a user's framework.
func Named(name string) Kind {
	for _, k := range table {
		if k.Name == name {
			return k
		}
	}
	return Kind{Name: name, Least: notice, Most: critical, Layer: Services, Detection: usual}
}

// Of returns the kind of a problem.
func Of(one *trouble.Trouble) Kind { return Named(one.Kind) }

// Complete gives problems the severity of their kind, a summary, and the command of their step. Observers call it before they report them.
func Complete(found []*trouble.Trouble) []*trouble.Trouble {
	for _, one := range found {
		k := Of(one)
		one.Severity, one.Summary = min(max(one.Severity, k.Least), k.Most), cmp.Or(one.Summary, one.Text)
		if one.Next = cmp.Or(one.Next, one.Step.Command()); one.Next != one.Step.Command() {
			one.Step = nil // A page must offer the same step as a terminal.
		}
	}
	return found
}

// ReasonNoResponse is the reason of an app whose health check gets no response.
const ReasonNoResponse = "check_timed_out"

// Snapshotter is the observer of the problems of volumes' snapshots.
const Snapshotter = "snapshotter"
