package mesos_test

import (
	"slices"
	"testing"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

func TestSubscribedRoles(t *testing.T) {
	multiRole := []*mesos.FrameworkInfo_Capability{{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()}}
	for _, tc := range []struct {
		info *mesos.FrameworkInfo
		want []string
	}{
		{&mesos.FrameworkInfo{}, []string{"*"}},
		{&mesos.FrameworkInfo{Role: new("eng")}, []string{"eng"}},
		{&mesos.FrameworkInfo{Roles: []string{"b", "a", "b"}, Capabilities: multiRole}, []string{"a", "b"}},
		{&mesos.FrameworkInfo{Capabilities: multiRole}, nil}, // subscribed without a role, so it receives no offers yet
	} {
		if got := tc.info.SubscribedRoles(); !slices.Equal(got, tc.want) {
			t.Errorf("%v: %q, want %q", tc.info, got, tc.want)
		}
	}
}
