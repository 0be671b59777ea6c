package chronos

import (
	"regexp"
	"testing"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
)

func TestConstraintsMatchBothNamesOfAHost(t *testing.T) {
	offer := &mesos.Offer{Hostname: new("10.0.0.4"), Attributes: []*mesos.Attribute{{Name: new(routing.NameAttribute), Text: &mesos.Value_Text{Value: new("host4")}}}}
	for _, operator := range []string{"EQUALS", "LIKE", "UNLIKE"} {
		for name, matches := range map[string]bool{"10.0.0.4": true, "host4": true, "host5": false} {
			c := constraint{attribute: "hostname", operator: operator, value: name, pattern: regexp.MustCompile(name)}
			if got := c.allows(offer); got != (matches != (operator == "UNLIKE")) {
				t.Errorf("%s %s: got %t", operator, name, got)
			}
		}
	}
}
