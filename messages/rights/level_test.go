package rights_test

import (
	"slices"
	"testing"

	"github.com/troupe-project/troupe/messages/rights"
)

func TestLevelsAreInheritedBySubgroups(t *testing.T) {
	who := rights.Levels(map[string]rights.Level{"/shop": rights.Viewer, "/shop/eu": rights.Admin, "/shop/eu/test": rights.Viewer, "/blog": rights.Deployer})
	for id, want := range map[string]rights.Level{
		"/": rights.None, "": rights.None, "shop": rights.None, "/shop2": rights.None, "/shop-eu/web": rights.None, "/shop": rights.Viewer,
		"/shop/web": rights.Viewer, "/shop/eu": rights.Admin, "/shop/eu/test/web": rights.Admin, "/blog/web": rights.Deployer,
	} {
		if got := who.Level(id); got != want {
			t.Errorf("level for %q is %v, want %v", id, got, want)
		}
	}
	if got := who.Groups(rights.Viewer); !slices.Equal(got, []string{"/blog", "/shop"}) {
		t.Errorf("visible groups: %v", got)
	}
	if got := who.Groups(rights.Deployer); !slices.Equal(got, []string{"/blog", "/shop/eu"}) {
		t.Errorf("groups to deploy in: %v", got)
	}
	if other := rights.Levels(map[string]rights.Level{"/shop": rights.Viewer}); other.Key() == who.Key() {
		t.Error("users with different groups would share responses")
	}
}

func TestAdminOfTheRootHasNoLimits(t *testing.T) {
	if who := rights.Levels(map[string]rights.Level{"/": rights.Admin}); who != nil || who.Level("/shop") != rights.Admin {
		t.Errorf("got %v", who)
	}
	if who := rights.Levels(nil); who.Require(rights.Viewer, "/shop") == nil {
		t.Error("a principal without grants may view")
	}
}
