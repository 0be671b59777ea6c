package marathon

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// constraint limits the agents on which instances may run, based on a field of the agents.
type constraint struct {
	field, operator, value string
	pattern                *regexp.Regexp // for LIKE and UNLIKE
	number                 int            // for MAX_PER and GROUP_BY
}

// parseConstraint parses a constraint such as ["hostname", "UNIQUE"]. The problem is an error message for the client;
// empty if it is valid.
func parseConstraint(list []string) (c constraint, problem string) {
	if len(list) < 2 || len(list) > 3 {
		return c, "Each constraint must have either 2 or 3 fields"
	}
	c.field, c.operator = list[0], strings.ToUpper(list[1])
	named := len(list) == 3
	if named {
		c.value = list[2]
	}
	var err error
	switch {
	case c.operator == "IS" && isNumber(c.value):
		value, _ := strconv.ParseFloat(c.value, 64)
		c.value = numberText(value) // 16.0 equals 16.
	case c.operator == "CLUSTER", c.operator == "IS" && named && isExact(c.value), c.operator == "GROUP_BY" && !named, c.operator == "UNIQUE" && !named:
	case c.operator == "UNIQUE":
		return c, "Value specified but not used for operator UNIQUE"
	case c.operator == "IS" && named && !isExact(c.value):
		return c, "IS requires a value of letters, digits and the characters _ / . and -, not '" + c.value + "'" + c.value + "'"
	case c.operator == "IS" && !named:
		return c, `IS needs a value, such as ["rack", "IS", "a"]`
	case (c.operator == "LIKE" || c.operator == "UNLIKE") && !named:
		return c, c.operator + ` needs a regular expression, such as ["hostname", "` + c.operator + `", "web-.*"]`
	case c.operator == "LIKE" || c.operator == "UNLIKE":
		if c.pattern, err = regexp.Compile("^(?:" + c.value + ")$"); err != nil {
			return c, "'" + c.value + "' is not a valid regular expression"
		}
	case c.operator == "MAX_PER" || c.operator == "GROUP_BY":
		if c.number, err = strconv.Atoi(c.value); err != nil || c.number < 1 {
			return c, c.operator + " requires an integer above 0, not '" + c.value + "'"
		}
	default:
		return c, "operator must be one of the following UNIQUE, CLUSTER, GROUP_BY, LIKE, MAX_PER, UNLIKE or IS"
	}
	return c, ""
}

// isExact reports whether IS supports the value, and isNumber whether it compares the value as a number.
func isExact(text string) bool { return consistsOf(text, lower+upper+digits+"_/.-") }

func isNumber(text string) bool {
	whole, fraction, found := strings.Cut(text, ".")
	return whole != "" && (fraction != "") == found && consistsOf(whole+fraction, digits)
}

// numberText formats a number for comparisons, with up to three decimals and no trailing zeros.
func numberText(n float64) string {
	return strconv.FormatFloat(math.RoundToEven(n*1000)/1000, 'f', -1, 64)
}

// contradiction returns why no cluster could run this number of instances with these constraints; empty if it is
// possible.
func contradiction(constraints []constraint, instances int) string {
	alone, fixed := map[string]bool{}, map[string]string{}
	for _, c := range constraints {
		switch c.operator {
		case "UNIQUE":
			alone[c.field] = true
		case "CLUSTER", "IS":
			if other, there := fixed[c.field]; there && other != "" && c.value != "" && other != c.value {
				return fmt.Sprintf("%s can't be both '%s' and '%s'", c.field, other, c.value)
			}
			fixed[c.field] = cmp.Or(c.value, fixed[c.field])
		}
	}
	for _, field := range sortedKeys(alone) {
		if _, there := fixed[field]; there && instances > 1 {
			return fmt.Sprintf("%d instances can't have different values of %s, as UNIQUE requires, and the same value, as CLUSTER and IS require", instances, field)
		}
	}
	return ""
}

// constraintsOf returns the constraints of a validated definition.
func constraintsOf(a *pb.App) []constraint {
	var list []constraint
	for _, texts := range a.GetConstraints() {
		if c, problem := parseConstraint(textsOf(texts)); problem == "" {
			list = append(list, c)
		}
	}
	return list
}

// The fields that agents have because of their domain.
const (
	fieldRegion = "@region"
	fieldZone   = "@zone"
)

// location describes where an instance runs or could run.
type location struct {
	host       string
	attributes []*mesos.Attribute
	domain     *mesos.DomainInfo
}

// get returns the value of a field; ok is false if the agent doesn't have it.
func (p location) get(field string) (text string, ok bool) {
	fault := p.domain.GetFaultDomain()
	switch field {
	case "hostname", "@hostname":
		return p.host, true
	case fieldRegion:
		return fault.GetRegion().GetName(), fault != nil
	case fieldZone:
		return fault.GetZone().GetName(), fault != nil
	}
	for _, attribute := range p.attributes {
		switch {
		case attribute.GetName() != field:
		case attribute.GetType() == mesos.Value_SCALAR:
			return numberText(attribute.GetScalar().GetValue()), true
		default:
			return strings.TrimPrefix(resources.FormatAttributes([]*mesos.Attribute{attribute}), field+":"), true
		}
	}
	return "", false
}

// allows reports whether another instance may run in a location, given the locations of the existing instances and
// their intended number.
func (c constraint) allows(candidate location, others []location, instances int) bool {
	value, has := candidate.get(c.field)
	if !has {
		return c.operator == "UNLIKE"
	}
	if c.selectsAgents() {
		others = nil
	}
	counts, same := map[string]int{}, 0
	for _, other := range others {
		if text, ok := other.get(c.field); ok {
			counts[text]++
		}
	}
	same = counts[value]
	switch c.operator {
	case "UNIQUE":
		return same == 0
	case "MAX_PER":
		return same < c.number
	case "CLUSTER":
		if c.value == "" {
			return same == len(others)
		}
		return value == c.value
	case "IS":
		return value == c.value
	case "LIKE":
		return c.pattern.MatchString(value)
	case "UNLIKE":
		return !c.pattern.MatchString(value)
	}
	if c.number > 0 {
		return groupHasRoom(counts, same, instances, c.number)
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
