package appid

import "testing"

func TestIDsInGroups(t *testing.T) {
	for _, c := range []struct{ group, id, want string }{
		{"/", "web", "/web"}, {"/", "//shop//web/", "/shop/web"}, {"/", "", "/"}, {"/", "..", "/"},
		{"/shop", "web", "/shop/web"}, {"/shop", "/web", "/web"}, {"/shop/front", "../back/./sql", "/shop/back/sql"}, {"/shop", "", "/shop"},
	} {
		if got := Under(c.group, c.id); got != c.want {
			t.Errorf("%q in %s is %s, want %s", c.id, c.group, got, c.want)
		}
	}
}

func TestParents(t *testing.T) {
	for id, want := range map[string]string{"/shop/front/web": "/shop/front", "/web": "/", "/": "/"} {
		if got := Parent(id); got != want {
			t.Errorf("%s is in %s, want %s", id, got, want)
		}
	}
}

func TestTopLevel(t *testing.T) {
	for id, want := range map[string]string{"/shop/front/web": "shop", "/web": "web", "/": ""} {
		if got := TopLevel(id); got != want {
			t.Errorf("%s begins with %q, want %q", id, got, want)
		}
	}
}

// An app whose name only begins with that of a group is not in it.
func TestInside(t *testing.T) {
	for _, c := range []struct {
		id, group string
		want      bool
	}{
		{"/shop/web", "/shop", true}, {"/shop/front/web", "/shop", true}, {"/web", "/", true},
		{"/shop", "/shop", false}, {"/shops/web", "/shop", false}, {"/", "/", false}, {"/shop", "/shop/web", false},
	} {
		if got := Inside(c.id, c.group); got != c.want {
			t.Errorf("%s is inside %s: %t, want %t", c.id, c.group, got, c.want)
		}
	}
}
