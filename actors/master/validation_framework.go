package master

import (
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/secrets"
)

var (
	errOtherFramework   = refusef("Another framework is subscribed from this address")
	errRemovedFramework = refusef("Framework has been removed")
	errFailedOver       = refusef("Framework failed over")
)

// validateFramework validates a framework's description, in the order and with the texts of Mesos
// (Master::validateFramework).
func (m *Master) validateFramework(info *mesos.FrameworkInfo) error {
	if err := validateFrameworkInfo(info); err != nil {
		return err
	}
	if m.roles != nil {
		var unknown []string
		for _, role := range info.SubscribedRoles() {
			if !m.roles[role] {
				unknown = append(unknown, role)
			}
		}
		if len(unknown) > 0 {
			return refusef("Roles %s are not present in the master's --roles", setText(unknown))
		}
	}
	// Tasks without a user run as the agent's user, which is usually root.
	if user := info.GetUser(); (user == "root" || user == "") && !m.config.GetRootSubmissions() {
		return refusef("User 'root' is not allowed to run frameworks without --root_submissions set")
	}
	if m.completedByID[info.GetId().GetValue()] != nil {
		return errRemovedFramework
	}
	return nil
}

// validateFrameworkInfo validates everything that doesn't depend on this master's configuration.
func validateFrameworkInfo(info *mesos.FrameworkInfo) error {
	if err := validateFrameworkRoles(info); err != nil {
		return err
	}
	if id := info.GetId().GetValue(); id != "" {
		if err := validateID(id); err != nil {
			return err
		}
	}
	filters := info.GetOfferFilters()
	for _, role := range slices.Sorted(maps.Keys(filters)) {
		if err := validateOfferFilters(filters[role]); err != nil {
			return err
		}
	}
	if t := info.GetFailoverTimeout(); math.IsNaN(t) || math.Abs(t) > time.Duration(math.MaxInt64).Seconds() {
		return refusef("The framework failover_timeout (%g) is invalid", t)
	}
	if size := proto.Size(info); size > largestInfo {
		return refusef("FrameworkInfo has %d bytes, over the limit of %d", size, largestInfo)
	}
	return nil
}

// maxRoles limits the work of the allocator for each message about the framework.
const maxRoles = 4096

func validateFrameworkRoles(info *mesos.FrameworkInfo) error {
	if !info.Can(mesos.FrameworkInfo_Capability_MULTI_ROLE) {
		if len(info.GetRoles()) > 0 {
			return refusef("'FrameworkInfo.roles' must not be set when the framework is not MULTI_ROLE capable")
		}
		// lint:ignore SA1019 frameworks without MULTI_ROLE only have this field
		if err := resources.ValidateRole(info.GetRole()); err != nil {
			return refusef("'FrameworkInfo.role' is not a valid role: %w", err)
		}
		return nil
	}
	// lint:ignore SA1019 this rejects it
	if info.Role != nil {
		return refusef("'FrameworkInfo.role' must not be set when the framework is MULTI_ROLE capable")
	}
	roles := slices.Sorted(slices.Values(info.GetRoles()))
	if len(roles) > maxRoles {
		return refusef("'FrameworkInfo.roles' contains %d items, over the limit of %d", len(roles), maxRoles)
	}
	var twice []string
	for i := 1; i < len(roles); i++ {
		if roles[i] == roles[i-1] {
			twice = append(twice, roles[i])
		}
	}
	if len(twice) > 0 {
		return refusef("'FrameworkInfo.roles' contains duplicate items: %s", setText(slices.Compact(twice)))
	}
	for _, role := range info.GetRoles() {
		if err := resources.ValidateRole(role); err != nil {
			return refusef("'FrameworkInfo.roles' contains invalid role: %w", err)
		}
	}
	return nil
}

func validateOfferFilters(filters *mesos.OfferFilters) error {
	for _, set := range filters.GetMinAllocatableResources().GetQuantities() {
		quantities := set.GetQuantities()
		if len(quantities) == 0 {
			return refusef("Resource quantities must contain at least one quantity")
		}
		for _, name := range slices.Sorted(maps.Keys(quantities)) {
			problem := ""
			switch v := quantities[name].GetValue(); {
			case math.IsInf(v, 0):
				problem = "Infinite values not supported"
			case math.IsNaN(v):
				problem = "NaN not supported"
			case v < 0:
				problem = "Negative values not supported"
			}
			if problem != "" {
				return refusef("Invalid resource quantity for '%s': %s", name, problem)
			}
		}
	}
	return nil
}

// validateFrameworkOptions validates the options of a subscription. The roles must be sorted.
func validateFrameworkOptions(roles, suppressed []string, constraints *schedulerv1.OfferConstraints) error {
	var unknown []string
	for _, role := range suppressed {
		if !containsRole(roles, role) {
			unknown = append(unknown, role)
		}
	}
	if len(unknown) > 0 {
		return refusef("Suppressed roles %s are not contained in the set of roles", setText(distinct(unknown)))
	}
	if err := validateConstraintCount(constraints); err != nil {
		return err
	}
	byRole := constraints.GetRoleConstraints()
	for _, role := range slices.Sorted(maps.Keys(byRole)) {
		if !containsRole(roles, role) {
			// Mesos also omits the space.
			return refusef("Offer constraints specify `role_constraints` for a role '%s'not contained in the set of roles", role)
		}
	}
	for _, role := range slices.Sorted(maps.Keys(byRole)) {
		if err := validateRoleConstraints(role, byRole[role]); err != nil {
			return refusef("Offer constraints are not valid: %w", err)
		}
	}
	return nil
}

// validateFrameworkUpdate rejects changes of immutable fields.
func validateFrameworkUpdate(before, after *mesos.FrameworkInfo) error {
	switch {
	case (before.Principal == nil) != (after.Principal == nil), before.GetPrincipal() != after.GetPrincipal():
		// The error must not reveal the previous principal.
		return refusef("Changing framework's principal is not allowed.")
	case secrets.FrameworkGroup(before) != secrets.FrameworkGroup(after), secrets.IsConfined(before.Labels) != secrets.IsConfined(after.Labels):
		return refusef("The group and the confinement of a framework can't change; subscribe without the ID to start a new one")
	case before.GetUser() != after.GetUser():
		return refusef("Updating 'FrameworkInfo.user' is unsupported; attempted to update from '%s' to '%s'",
			before.GetUser(), after.GetUser())
	case before.GetCheckpoint() != after.GetCheckpoint():
		return refusef("Updating 'FrameworkInfo.checkpoint' is unsupported; attempted to update from '%t' to '%t'",
			before.GetCheckpoint(), after.GetCheckpoint())
	}
	return nil
}

// preserveImmutable returns the new info with the previous user and checkpoint, because a resubscription with other
// values is accepted without this change.
func preserveImmutable(before, after *mesos.FrameworkInfo) *mesos.FrameworkInfo {
	if before.GetUser() == after.GetUser() && before.GetCheckpoint() == after.GetCheckpoint() {
		return after
	}
	after = proto.CloneOf(after)
	after.User, after.Checkpoint = before.User, before.Checkpoint
	return after
}

// setText formats a set like Mesos: "{ a, b }".
func setText(items []string) string { return "{ " + strings.Join(items, ", ") + " }" }

// longestRole is the maximum length of roles with a weight or quota. They are keys in the registry, and a failed write
// would stop the master.
const longestRole = 4096

// validateKeptRole rejects names that can't be stored in the registry.
func validateKeptRole(role string) error {
	switch {
	case len(role) > longestRole:
		return refusef("Invalid role '%.20s…': it has %d bytes, over the limit of %d for roles with a weight or quota", role, len(role), longestRole)
	case strings.Contains(role, "\x00"):
		return refusef("Invalid role %q: it contains a zero byte", role)
	}
	return nil
}

// Limits for offer constraints, because the allocator evaluates them. Mesos limits the size of the compiled expressions
// (--offer_constraints_re2_max_program_size, --offer_constraints_re2_max_mem), which also depends on their length.
const (
	maxConstraintRegex = 1024 // in bytes
	maxConstraints     = 1024 // for all roles of a framework
)

// validateConstraintCount limits the number of constraints before any of them is compiled.
func validateConstraintCount(constraints *schedulerv1.OfferConstraints) error {
	count := 0
	// any order: a sum
	for _, role := range constraints.GetRoleConstraints() {
		for _, group := range role.GetGroups() {
			count += len(group.GetAttributeConstraints())
		}
	}
	if count > maxConstraints {
		return refusef("Offer constraints are not valid: there are %d, over the limit of %d", count, maxConstraints)
	}
	return nil
}

// validateRoleConstraints validates the offer constraints of one role, with the texts of Mesos
// (OfferConstraintsFilter).
func validateRoleConstraints(role string, constraints *schedulerv1.OfferConstraints_RoleConstraints) error {
	groups := constraints.GetGroups()
	if len(groups) == 0 {
		return refusef("'OfferConstraints::role_constraints' has an empty 'RoleConstraints::groups' for role %s", role)
	}
	for _, group := range groups {
		list := group.GetAttributeConstraints()
		if len(list) == 0 {
			return refusef("'OfferConstraints::RoleConstraints::groups' for role %scontains an empty RoleConstraints::Group", role)
		}
		for _, constraint := range list {
			if err := validateConstraint(constraint); err != nil {
				return refusef("A role %s has an invalid 'AttributeConstraint': %w", role, err)
			}
		}
	}
	return nil
}

func validateConstraint(constraint *schedulerv1.AttributeConstraint) error {
	switch selector := constraint.GetSelector().GetSelector().(type) {
	case *schedulerv1.AttributeConstraint_Selector_AttributeName:
	case *schedulerv1.AttributeConstraint_Selector_PseudoattributeType_:
		if selector.PseudoattributeType == schedulerv1.AttributeConstraint_Selector_UNKNOWN {
			return refusef("Unknown pseudoattribute type")
		}
	default:
		return refusef("Exactly one of 'AttributeConstraint::Selector::name' or " +
			"'AttributeConstraint::Selector::pseudoattribute_type' must be set")
	}
	switch predicate := constraint.GetPredicate().GetPredicate().(type) {
	case nil:
		return refusef("Unknown predicate type")
	case *schedulerv1.AttributeConstraint_Predicate_TextMatches_:
		return validateConstraintRegex(predicate.TextMatches.GetRegex())
	case *schedulerv1.AttributeConstraint_Predicate_TextNotMatches_:
		return validateConstraintRegex(predicate.TextNotMatches.GetRegex())
	}
	return nil
}

func validateConstraintRegex(pattern string) error {
	if len(pattern) > maxConstraintRegex {
		return refusef("Regex of %d bytes is too complex: at most %d are allowed", len(pattern), maxConstraintRegex)
	}
	// Go's syntax is that of RE2, which Mesos uses.
	if _, err := regexp.Compile(pattern); err != nil {
		return refusef("Failed to construct regex from pattern '%s': %w", pattern, err)
	}
	return nil
}
