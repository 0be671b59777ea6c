package service

import (
	"testing"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
)

// A declared kind counts instead of the name, and the framework of a group has none.
func TestClaimedKind(t *testing.T) {
	for _, test := range []struct {
		name, declared, group, want string
		isFormer                    bool
	}{
		{"apps", Marathon, "", Marathon, false},
		{"marathon-jobs", Chronos, "", Chronos, false},
		{"marathon", "spark", "", "", false},
		{"Marathon-user", "", "", Marathon, true},
		{"apps", "", "", "", false},
		{"my-chronos", "", "/lab", "", false},
		{"apps", Marathon, "/lab", "", false},
	} {
		info := &mesos.FrameworkInfo{Name: &test.name}
		if test.group != "" {
			info.Labels = secrets.Scope{Group: test.group}.AddTo(nil)
		}
		if test.declared != "" {
			Declare(info, test.declared)
		}
		if got := ClaimedKind(info); got != test.want || IsFormer(info) != test.isFormer {
			t.Errorf("%+v: got %q, former: %t", test, got, IsFormer(info))
		}
	}
}
