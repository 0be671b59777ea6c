package grantapi

import (
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/messages/local"
)

// A token in use is a problem of each of its groups, which keeps its key when the token expires.
func TestTokenTroubles(t *testing.T) {
	expires, keys := time.Date(2030, 1, 20, 0, 0, 0, 0, time.UTC), map[string]bool{}
	for _, c := range []struct {
		inUse bool
		left  time.Duration
		want  string
	}{
		{false, time.Hour, ""},
		{false, -time.Hour, ""},
		{true, tokenWarningTime + time.Second, ""},
		{true, tokenWarningTime, "expires at 2030-01-20 00:00 UTC"},
		{true, -1000 * time.Hour, "expired at 2030-01-20 00:00 UTC"},
	} {
		found := tokenTroubles(&local.Grantee{
			Principal: "token:ci", Grants: []*local.Grant{{Group: "/blog"}, {Group: "/shop"}}, Token: &local.AccessToken{Expires: expires.Unix(), InUse: c.inUse},
		}, expires.Add(-c.left))
		groups := ""
		for _, one := range found {
			if keys[one.Key] = true; strings.Contains(one.Text, c.want) {
				groups += one.Group
			}
		}
		if c.want == "" && len(found) > 0 || c.want != "" && groups != "/blog/shop" {
			t.Errorf("%+v: got %v", c, found)
		}
	}
	if len(keys) != 2 {
		t.Errorf("got the keys %v, want one for each group", keys)
	}
}
