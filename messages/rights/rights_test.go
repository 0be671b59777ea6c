package rights_test

import (
	"testing"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
)

// The first matching rule for an object takes effect; without one, Otherwise does.
func TestRights(t *testing.T) {
	rule := func(allowed bool, objects ...string) *local.Rights_Rule {
		return &local.Rights_Rule{Objects: objects, Allowed: allowed}
	}
	for name, test := range map[string]struct {
		rights      *local.Rights
		may, mayNot []string
		all         bool
	}{
		"nil":       {nil, []string{"", "a"}, nil, true},
		"nothing":   {&local.Rights{}, nil, []string{"", "a"}, false},
		"some":      {&local.Rights{Rules: []*local.Rights_Rule{rule(true, "a")}}, []string{"a"}, []string{"", "b", "a/b"}, false},
		"below":     {&local.Rights{Rules: []*local.Rights_Rule{rule(true, "a/%")}}, []string{"a/b", "a/b/c"}, []string{"a", "ab", "b/a/b"}, false},
		"but one":   {&local.Rights{Rules: []*local.Rights_Rule{rule(false, "a"), rule(true)}}, []string{"", "b"}, []string{"a"}, false},
		"all":       {&local.Rights{Rules: []*local.Rights_Rule{rule(true, "a"), rule(true), rule(false, "b")}}, []string{"", "b"}, nil, true},
		"otherwise": {&local.Rights{Rules: []*local.Rights_Rule{rule(true, "a")}, Otherwise: true}, []string{"", "b"}, nil, true},
	} {
		t.Run(name, func(t *testing.T) {
			for _, object := range test.may {
				if !rights.Allow(test.rights, object) {
					t.Errorf("%q is denied", object)
				}
			}
			for _, object := range test.mayNot {
				if rights.Allow(test.rights, object) {
					t.Errorf("%q is allowed", object)
				}
			}
			if rights.AllowAny(test.rights) != (len(test.may) > 0) {
				t.Errorf("any is allowed: want %v", len(test.may) > 0)
			}
			if rights.AllowAll(test.rights) != test.all {
				t.Errorf("all are allowed: want %v", test.all)
			}
		})
	}
}

// A framework that may not run tasks as root can't do so under the names that containers of the type DOCKER accept.
func TestOtherNamesOfRoot(t *testing.T) {
	notRoot := rights.Set{{Action: rights.RunTask.ACL, Rules: []*local.Rights_Rule{{Objects: []string{"root"}}}, Otherwise: true}}
	for user, allowed := range map[string]bool{"root": false, "0": false, "0:5": false, "root:video": false, ":5": false, "1000:0": true, "app": true} {
		if err := notRoot.Runs(&mesos.TaskInfo{Command: &mesos.CommandInfo{User: &user}}, nil); (err == nil) != allowed {
			t.Errorf("%s: %v, want allowed: %v", user, err, allowed)
		}
	}
}
