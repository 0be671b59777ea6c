package flags

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Unused contains flags of the original program that aren't used here, all for the same reason. They keep existing
// command lines and `/flags` working.
type Unused struct {
	// Reason is a short clause, such as "requests have no queue".
	Reason string
	// Rejected flags accept only their default, because users rely on the effect of other values: for example, a
	// cluster must not start without authentication if its operator has requested it. Other flags accept all values.
	Rejected bool
	// Defaults contains the default of each flag in the original program.
	Defaults map[string]string
}

// AllUnused contains all unused flags of a program.
type AllUnused []Unused

// Define adds the flags to the set, hidden from its help.
func (u AllUnused) Define(set *Set) {
	for _, group := range u {
		for _, name := range slices.Sorted(maps.Keys(group.Defaults)) {
			if value := group.Defaults[name]; value == "true" || value == "false" {
				set.Bool(name, value == "true", "")
			} else {
				set.Text(name, value, "")
			}
			set.Lookup(name).Hidden = true
		}
	}
}

// Check returns an error that lists all rejected flags with values other than the default. It doesn't include the
// values, which may be secrets. If no check of the set calls it, it also includes other invalid values.
func (u AllUnused) Check(set *Set) error {
	var all []error
	if set.check == nil {
		all = append(all, set.Refused())
	}
	u.visitChanged(set, func(name string, group Unused) {
		if group.Rejected {
			all = append(all, fmt.Errorf("flag --%s: not supported: %s; leave it out (the default is %q)", name, group.Reason, group.Defaults[name]))
		}
	})
	return errors.Join(all...)
}

// Ignored returns the flags with values other than the default that have no effect, with the reasons.
func (u AllUnused) Ignored(set *Set) map[string]string {
	reasons := map[string]string{}
	u.visitChanged(set, func(name string, group Unused) {
		if !group.Rejected {
			reasons[name] = group.Reason
		}
	})
	return reasons
}

// visitChanged calls a function for each flag with a value other than the default.
func (u AllUnused) visitChanged(set *Set, visit func(name string, group Unused)) {
	for _, group := range u {
		for _, name := range slices.Sorted(maps.Keys(group.Defaults)) {
			if set.Lookup(name).Value.String() != group.Defaults[name] {
				visit(name, group)
			}
		}
	}
}
