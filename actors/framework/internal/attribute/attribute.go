// Package attribute compares the attributes of agents with the constraints of apps and jobs.
//
//	if value, has := attribute.Text(offer.GetAttributes(), "rack"); has {
//		matches := attribute.Matches(offer.GetAttributes(), "rack", value, "a", nil)
//	}
package attribute

import (
	"math"
	"regexp"
	"strconv"
	"strings"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/routing"
)

// Text returns the value of an attribute as constraints see it; has is false if the agent lacks it.
func Text(attributes []*mesos.Attribute, name string) (text string, has bool) {
	for _, one := range attributes {
		switch {
		case one.GetName() != name:
		case one.GetType() == mesos.Value_SCALAR:
			return NumberText(one.GetScalar().GetValue()), true
		default:
			return strings.TrimPrefix(resources.FormatAttributes([]*mesos.Attribute{one}), name+":"), true
		}
	}
	return "", false
}

// NumberText formats a number for comparisons, with up to three decimals and no trailing zeros.
func NumberText(n float64) string {
	return strconv.FormatFloat(math.RoundToEven(n*1000)/1000, 'f', -1, 64)
}

// Pattern compiles the value of LIKE or UNLIKE, which must match a whole attribute.
func Pattern(expression string) (*regexp.Regexp, error) {
	return regexp.Compile("^(?:" + expression + ")$")
}

// Matches reports whether the value of an agent's field matches a pattern, or equals wanted if pattern is nil. The name of a joined host
// also counts as its hostname.
func Matches(attributes []*mesos.Attribute, field, value, wanted string, pattern *regexp.Regexp) bool {
	name := value
	if field == "hostname" || field == "@hostname" {
		name = routing.HostName(attributes, value)
	}
	if pattern == nil {
		return wanted == value || wanted == name
	}
	return pattern.MatchString(value) || name != value && pattern.MatchString(name)
}
