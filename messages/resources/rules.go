package resources

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// These are the master's rules for resources from frameworks and operators (Mesos: src/master/validation.cpp, namespace
// resource), in addition to the general rules in Validate.

// ValidateRequest checks the resources of a task, an executor or an operation: each resource separately, GPUs, volumes
// and dynamic reservations. They can be in any reservation format. The error wraps ErrInvalid.
func ValidateRequest(protos []*mesos.Resource) error {
	if err := ValidateAll(protos); err != nil {
		return err
	}
	for _, p := range protos {
		r := fromValid(p)
		if err := r.validateRequest(); err != nil {
			return err
		}
	}
	return nil
}

func (r *Resource) validateRequest() error {
	bad := func(format string, args ...any) error {
		return fmt.Errorf("%w resource %s: %s", ErrInvalid, r.String(), fmt.Sprintf(format, args...))
	}
	if r.name == "gpus" && r.scalar%1000 != 0 {
		return bad("GPUs can't be divided; request a whole number")
	}
	if DynamicallyReserved(r) && Revocable(r) {
		return bad("revocable resources can't be reserved dynamically")
	}
	disk := r.Disk()
	switch {
	case disk == nil:
		return nil
	case disk.Persistence == nil && disk.Volume != nil:
		return bad("volumes without persistence are not supported; set 'persistence'")
	case disk.Persistence == nil && disk.Source == nil:
		return bad("'disk' is empty")
	case disk.Persistence == nil:
		return nil
	case Revocable(r):
		return bad("a persistent volume can't be revocable")
	case Unreserved(r):
		return bad("a persistent volume must be reserved for a role")
	case disk.Volume == nil:
		return bad("a persistent volume needs 'volume'")
	case disk.Volume.HostPath != nil:
		return bad("a persistent volume must not have 'host_path'")
	}
	if why := badPersistenceID(disk.Persistence.GetId()); why != "" {
		return bad("the persistence id %q %s", disk.Persistence.GetId(), why)
	}
	return nil
}

// badPersistenceID returns the reason if the ID is invalid. It is used as a directory name on the agent.
func badPersistenceID(id string) string {
	switch {
	case id == "":
		return "is empty"
	case len(id) > 255:
		return "is longer than 255 bytes"
	case id == "." || id == "..":
		return "is . or .."
	}
	isBad := func(c rune) bool { return c < 0x20 || c == 0x7f || c == '/' || c == '\\' }
	if strings.IndexFunc(id, isBad) >= 0 {
		return "contains a slash, backslash or control character"
	}
	return ""
}

// ValidateVolumes checks that all resources are writable persistent volumes, as CREATE requires.
func ValidateVolumes(protos []*mesos.Resource) error {
	for _, p := range protos {
		why := ""
		switch disk := p.GetDisk(); {
		case disk == nil:
			why = "'disk' is not set"
		case disk.Persistence == nil:
			why = "'persistence' is not set"
		case disk.Volume == nil:
			why = "'volume' is not set"
		case disk.Volume.GetMode() == mesos.Volume_RO:
			why = "its mode is RO; use RW"
		}
		if why != "" {
			return fmt.Errorf("%w: resource %q is not a persistent volume: %s", ErrInvalid, p.GetName(), why)
		}
	}
	return nil
}

// ValidateUniqueVolumes checks that the persistence IDs within each role are unique. The collection must contain both
// the agent's existing volumes and the new ones.
func (a Resources) ValidateUniqueVolumes() error {
	type volume struct{ role, id string }
	seen := map[volume]bool{}
	for i := range a.list {
		r := &a.list[i]
		if !PersistentVolumes(r) {
			continue
		}
		v := volume{r.ReservationRole(), r.PersistenceID()}
		if seen[v] {
			return fmt.Errorf("%w: duplicate persistence ID %q in role %q; use another one", ErrInvalid, v.id, v.role)
		}
		seen[v] = true
	}
	return nil
}

// ValidateOneRole checks that all resources are allocated to the same role and returns it. For an empty collection, it
// returns "".
func (a Resources) ValidateOneRole() (string, error) {
	for i := range a.list {
		switch role := a.list[i].allocation; {
		case role == "":
			return "", fmt.Errorf("%w: %s is not allocated to a role", ErrInvalid, &a.list[i])
		case role != a.list[0].allocation:
			return "", fmt.Errorf("%w: resources are allocated to roles %q and %q; use one", ErrInvalid, a.list[0].allocation, role)
		}
	}
	if a.IsEmpty() {
		return "", nil
	}
	return a.list[0].allocation, nil
}

// ValidateOneProvider checks that all resources belong to the same resource provider, or to the agent itself, and
// returns the provider's ID or "".
func (a Resources) ValidateOneProvider() (string, error) {
	for i := range a.list {
		if id, first := a.list[i].ProviderID(), a.list[0].ProviderID(); id != first {
			return "", fmt.Errorf("%w: resources are from providers %q and %q (\"\" is the agent itself); use one", ErrInvalid, first, id)
		}
	}
	if a.IsEmpty() {
		return "", nil
	}
	return a.list[0].ProviderID(), nil
}

// ValidateNoRevocableMix checks that no name occurs with both revocable and non-revocable resources.
func (a Resources) ValidateNoRevocableMix() error {
	for i := 1; i < len(a.list); i++ {
		r, before := &a.list[i], &a.list[i-1]
		if r.name == before.name && Revocable(r) != Revocable(before) {
			return fmt.Errorf("%w: %q is used as both a revocable and a non-revocable resource; use one kind", ErrInvalid, r.name)
		}
	}
	return nil
}

// misspellings maps common mistakes to well-known resources.
var misspellings = map[string]string{
	"cpu": "cpus", "core": "cpus", "cores": "cpus", "memory": "mem", "ram": "mem", "disks": "disk", "gpu": "gpus", "port": "ports",
}

// wellKnown are the names of common resources.
var wellKnown = []string{"cpus", "mem", "disk", "gpus", "ports"}

// CheckNames rejects names that are similar to a well-known resource which is not in the list. Otherwise, the agent
// would offer a resource that no framework requests, and automatically detect the intended one. If the name is
// intentional, specify both.
func CheckNames(list []*mesos.Resource) error {
	names := make([]string, len(list))
	for i, r := range list {
		names[i] = r.GetName()
	}
	return CheckSpelling(names...)
}

// CheckSpelling is like CheckNames for names in quotas: a limit for "Mem" or "cpus(*)" would have no effect.
func CheckSpelling(names ...string) error {
	var all []error
	for _, given := range names {
		name, role, hasRole := strings.Cut(given, "(")
		if name = strings.TrimSpace(name); hasRole && (role == "*)" || slices.Contains(wellKnown, name)) {
			all = append(all, fmt.Errorf("%w name %q: expected %s, without a role", ErrInvalid, given, name))
			continue
		}
		name = strings.ToLower(given)
		if meant, found := misspellings[name]; found {
			name = meant
		}
		if name != given && slices.Contains(wellKnown, name) && !slices.Contains(names, name) {
			all = append(all, fmt.Errorf("%w name %q: expected %s", ErrInvalid, given, name))
		}
	}
	return errors.Join(all...)
}

// CheckSeparators rejects attributes separated by commas: ParseAttributes reads "rack:a1,zone:b" as one attribute with
// the value "a1,zone:b". Lists within a value, as in "addresses:http://a,http://b", are allowed.
func CheckSeparators(attributes string) error {
	for given := range strings.FieldsFuncSeq(attributes, func(r rune) bool { return r == ';' || r == '\n' }) {
		pieces := strings.Split(given, ",")
		isPair := func(piece string) bool {
			return strings.Count(piece, ":") == 1 && !strings.HasPrefix(strings.TrimSpace(piece), ":")
		}
		if len(pieces) > 1 && !slices.ContainsFunc(pieces, func(piece string) bool { return !isPair(piece) }) {
			return fmt.Errorf("%w: %q would be a single attribute; separate attributes with semicolons: %s", ErrSyntax, given, strings.Join(pieces, ";"))
		}
	}
	return nil
}
