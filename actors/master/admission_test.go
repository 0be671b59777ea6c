package master

import (
	"strings"
	"testing"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
)

func TestWhoMayJoinNetwork(t *testing.T) {
	m := &Master{config: &local.MasterConfig{ServicePrincipals: []string{"marathon"}}}
	of := func(principal string) *framework {
		return &framework{info: &mesos.FrameworkInfo{Principal: &principal}}
	}
	limited := rights.Set{&local.Rights{Action: rights.RunTask.ACL}}
	if err := m.mayJoinNetwork(of("marathon"), limited); err != nil {
		t.Errorf("a service: %v", err)
	}
	if err := m.mayJoinNetwork(of("ops"), nil); err != nil {
		t.Errorf("an unlimited credential: %v", err)
	}
	if err := m.mayJoinNetwork(of("guest"), limited); err == nil || !strings.Contains(err.Error(), "not in --service_principals") {
		t.Errorf("a limited credential: got %v, want a refusal", err)
	}
}
