package view

import (
	"testing"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/trouble"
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

func TestGroupsSeeProblemsOfTheirAppsAndJobs(t *testing.T) {
	viewer := rights.Set(rights.Levels(map[string]rights.Level{"/lab": rights.Viewer}))
	for one, want := range map[*trouble.Trouble]bool{
		{Affected: []string{"app /lab/web"}}:                          true,
		{Affected: []string{"app /shop/web"}}:                         false,
		{Affected: []string{"job batch-1"}, Group: "/lab/x"}:          true,
		{Affected: []string{"job batch-2"}, Group: "/shop"}:           false,
		{Affected: []string{"job backup"}}:                            false,
		{Affected: []string{"job first", "job other"}, Group: "/lab"}: false,
		{Group: "/lab"}: false,
	} {
		fact := &local.FrameworkChanged{Framework: &mesos.FrameworkInfo{}, Troubles: []*trouble.Trouble{one}}
		if got := len(factTo(viewer, fact).Troubles) == 1; got != want {
			t.Errorf("%v is visible: %v", one, got)
		}
	}
}
