package placement

import (
	"slices"

	"github.com/troupe-project/troupe/actors/framework/internal/attribute"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
)

// The fields that agents have because of their domain.
const (
	fieldRegion = "@region"
	fieldZone   = "@zone"
)

// Location describes where an instance runs or could run.
type Location struct {
	Host       string
	Attributes []*mesos.Attribute
	Domain     *mesos.DomainInfo
}

// LocationOf returns the location of an offer's agent.
func LocationOf(offer *mesos.Offer) Location {
	attributes, _ := splitAttributes(offer)
	return Location{Host: offer.GetHostname(), Attributes: attributes, Domain: offer.GetDomain()}
}

// LocationOfHost returns the location of an agent in the master's report on volumes.
func LocationOfHost(host *wire.VolumeHost) Location {
	return Location{host.Host, host.Attributes, host.Domain}
}

// Equal reports whether two locations have the same fields.
func (p Location) Equal(other Location) bool {
	return p.Host == other.Host && values.SameMessage(p.Domain, other.Domain) && slices.EqualFunc(p.Attributes, other.Attributes, values.SameMessage)
}

// Get returns the value of a field; ok is false if the agent doesn't have it.
func (p Location) Get(field string) (text string, ok bool) {
	fault := p.Domain.GetFaultDomain()
	switch field {
	case "hostname", "@hostname":
		return p.Host, true
	case fieldRegion:
		return fault.GetRegion().GetName(), fault != nil
	case fieldZone:
		return fault.GetZone().GetName(), fault != nil
	}
	return attribute.Text(p.Attributes, field)
}

// AllowedBy reports whether all constraints allow another instance in a location; see Location.Meets.
func AllowedBy(constraints []definition.Constraint, candidate Location, others []Location, instances int) bool {
	return !slices.ContainsFunc(constraints, func(c definition.Constraint) bool { return !candidate.Meets(c, others, instances) })
}

// Meets reports whether a constraint allows another instance in a location, given the locations of the existing instances and
// their intended number.
func (p Location) Meets(c definition.Constraint, others []Location, instances int) bool {
	value, has := p.Get(c.Field)
	if !has {
		return c.Operator == "UNLIKE"
	}
	if c.SelectsAgents() {
		return attribute.Matches(p.Attributes, c.Field, value, c.Value, c.Pattern) != (c.Operator == "UNLIKE")
	}
	counts, same := map[string]int{}, 0
	for _, other := range others {
		if text, ok := other.Get(c.Field); ok {
			counts[text]++
		}
	}
	same = counts[value]
	switch c.Operator {
	case "UNIQUE":
		return same == 0
	case "MAX_PER":
		return same < c.Number
	case "CLUSTER":
		return same == len(others)
	}
	if c.Number > 0 {
		return groupHasRoom(counts, same, instances, c.Number)
	}
	fewest := same             // GROUP_BY without a number distributes instances over all existing values.
	for _, n := range counts { // any order: this calculates the minimum
		fewest = min(fewest, n)
	}
	return same == fewest
}

// groupHasRoom reports whether one more instance may run in a group that already has `same` instances, if instances are
// distributed evenly over a number of groups. If they can't be divided evenly, some groups have one more. counts
// contains the groups in use.
func groupHasRoom(counts map[string]int, same, instances, groups int) bool {
	if same == 0 {
		return len(counts) < groups
	}
	share, uneven := instances/groups, instances%groups
	for _, n := range counts { // any order: this calculates a sum
		uneven -= max(0, n-share)
	}
	return same < share || same == share && uneven > 0
}
