package definition

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/internal/attribute"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Constraint limits the agents on which instances may run, based on a field of the agents.
type Constraint struct {
	Field, Operator, Value string
	Pattern                *regexp.Regexp // for LIKE and UNLIKE
	Number                 int            // for MAX_PER and GROUP_BY
}

// parseConstraint parses a constraint such as ["hostname", "UNIQUE"]. The problem is an error message for the client;
// empty if it is valid.
func parseConstraint(list []string) (c Constraint, problem string) {
	if len(list) < 2 || len(list) > 3 {
		return c, "Each constraint must have either 2 or 3 fields"
	}
	c.Field, c.Operator = list[0], strings.ToUpper(list[1])
	named := len(list) == 3
	if named {
		c.Value = list[2]
	}
	var err error
	switch {
	case c.Operator == "IS" && isNumber(c.Value):
		value, _ := strconv.ParseFloat(c.Value, 64)
		c.Value = attribute.NumberText(value) // 16.0 equals 16.
	case c.Operator == "CLUSTER", c.Operator == "IS" && named && isExact(c.Value), c.Operator == "GROUP_BY" && !named, c.Operator == "UNIQUE" && !named:
	case c.Operator == "UNIQUE":
		return c, "Value specified but not used for operator UNIQUE"
	case c.Operator == "IS" && named && !isExact(c.Value):
		return c, "IS requires a value of letters, digits and the characters _ / . and -, not '" + c.Value + "'" + c.Value + "'"
	case c.Operator == "IS" && !named:
		return c, `IS needs a value, such as ["rack", "IS", "a"]`
	case (c.Operator == "LIKE" || c.Operator == "UNLIKE") && !named:
		return c, c.Operator + ` needs a regular expression, such as ["hostname", "` + c.Operator + `", "web-.*"]`
	case c.Operator == "LIKE" || c.Operator == "UNLIKE":
		if c.Pattern, err = attribute.Pattern(c.Value); err != nil {
			return c, "'" + c.Value + "' is not a valid regular expression"
		}
	case c.Operator == "MAX_PER" || c.Operator == "GROUP_BY":
		if c.Number, err = strconv.Atoi(c.Value); err != nil || c.Number < 1 {
			return c, c.Operator + " requires an integer above 0, not '" + c.Value + "'"
		}
	default:
		return c, "operator must be one of the following UNIQUE, CLUSTER, GROUP_BY, LIKE, MAX_PER, UNLIKE or IS"
	}
	return c, ""
}

// SelectsAgents reports whether the constraint depends only on the agent, and not on other instances.
func (c Constraint) SelectsAgents() bool {
	return c.Operator == "IS" || c.Pattern != nil || c.Operator == "CLUSTER" && c.Value != ""
}

// isExact reports whether IS supports the value, and isNumber whether it compares the value as a number.
func isExact(text string) bool { return ConsistsOf(text, Lower+Upper+Digits+"_/.-") }

func isNumber(text string) bool {
	whole, fraction, found := strings.Cut(text, ".")
	return whole != "" && (fraction != "") == found && ConsistsOf(whole+fraction, Digits)
}

// contradiction returns why no cluster could run this number of instances with these constraints; empty if it is
// possible.
func contradiction(constraints []Constraint, instances int) string {
	alone, fixed := map[string]bool{}, map[string]string{}
	for _, c := range constraints {
		switch c.Operator {
		case "UNIQUE":
			alone[c.Field] = true
		case "CLUSTER", "IS":
			if other, there := fixed[c.Field]; there && other != "" && c.Value != "" && other != c.Value {
				return fmt.Sprintf("%s can't be both '%s' and '%s'", c.Field, other, c.Value)
			}
			fixed[c.Field] = cmp.Or(c.Value, fixed[c.Field])
		}
	}
	for _, field := range values.SortedKeys(alone) {
		if _, there := fixed[field]; there && instances > 1 {
			return fmt.Sprintf("%d instances can't have different values of %s, as UNIQUE requires, and the same value, as CLUSTER and IS require", instances, field)
		}
	}
	return ""
}

// ConstraintsOf returns the constraints of a validated definition.
func ConstraintsOf(a *pb.App) []Constraint {
	var list []Constraint
	for _, texts := range a.GetConstraints() {
		if c, problem := parseConstraint(values.TextsOf(texts)); problem == "" {
			list = append(list, c)
		}
	}
	return list
}
