package rights_test

import (
	"fmt"
	"testing"

	"github.com/troupe-project/troupe/messages/rights"
)

func TestShares(t *testing.T) {
	for _, test := range []struct {
		granted string
		level   rights.Level
		want    string
	}{
		{"/", rights.Admin, ""},
		{"/", rights.Deployer, "/=100 "},
		{"/teams", rights.Admin, "/teams=10 "},
		{"/teams/shop", rights.Deployer, "/teams=10 /teams/shop=5 "},
		{"/teams/shop/eu", rights.Deployer, "/teams=10 /teams/shop/eu=5 "},
		{"/teams", rights.Viewer, ""},
	} {
		got := ""
		for _, share := range rights.Levels(map[string]rights.Level{test.granted: test.level}).Shares(rights.Deployer, "/teams/shop/eu") {
			got += fmt.Sprintf("%s=%d ", share.Group, share.Limit(10))
			if !share.Contains("/teams/shop/eu") || share.Contains("/teams2") != (share.Group == "/") {
				t.Errorf("%s contains the wrong groups", share.Group)
			}
		}
		if got != test.want {
			t.Errorf("%v of %s: got %q, want %q", test.level, test.granted, got, test.want)
		}
	}
}
