// Package pretend keeps the released names of cmd/pretend. It is not meant for use outside Troupe.
package pretend

import "github.com/troupe-project/troupe/cmd/pretend"

// AllocationInterval is that of a master whose offers are measured.
const AllocationInterval = pretend.AllocationInterval

type (
	// Fleet describes simulated agents.
	Fleet = pretend.Fleet
	// Framework describes a framework of a benchmark.
	Framework = pretend.Framework
	// Decliner counts offers and declines them.
	Decliner = pretend.Decliner
)
