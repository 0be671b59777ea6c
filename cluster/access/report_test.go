package access

import (
	"testing"

	"github.com/troupe-project/troupe/messages/rights"
)

func TestHigherGrants(t *testing.T) {
	ann := func(level rights.Level, group string) Grant {
		return Grant{Principal: "ann", Level: level, Group: group}
	}
	all := []Grant{
		ann(rights.Deployer, "/shop"), ann(rights.Admin, "/shop/dev"), ann(rights.Admin, "/shop2"), {Principal: "bob", Level: rights.Admin, Group: "/"},
	}
	for changed, want := range map[Grant]string{
		ann(rights.Viewer, "/shop/dev"):   "; it remains deployer through its grant for /shop",
		ann(rights.Deployer, "/shop/dev"): "",
		ann(rights.None, "/shop"):         "; it remains admin of /shop/dev",
		ann(rights.None, "/shop2"):        "",
	} {
		if got := HigherGrants(all, changed); got != want {
			t.Errorf("%v: %q, want %q", changed, got, want)
		}
	}
}
