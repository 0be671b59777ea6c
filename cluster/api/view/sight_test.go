package view

import (
	"testing"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

func TestGroupsSeeOnlyOffersToTheirFrameworks(t *testing.T) {
	who := rights.Set{{Action: rights.ViewFramework.ACL, Groups: []string{"/lab"}}}
	for group, expected := range map[string]int{"/lab": 1, "": 0} {
		info := &mesos.FrameworkInfo{Labels: &mesos.Labels{Labels: []*mesos.Label{{Key: new(secrets.GroupLabel), Value: &group}}}}
		framework := &Framework{Offers: []*mesos.Offer{{}}}
		framework.Fact = &local.FrameworkChanged{Framework: info}
		if n := len(framework.to(who).Offers); n != expected {
			t.Errorf("a viewer of /lab sees %d offers to a framework of the group %q, expected %d", n, group, expected)
		}
	}
}
