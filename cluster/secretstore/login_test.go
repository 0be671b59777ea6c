package secretstore

import "testing"

func TestLoginFor(t *testing.T) {
	logins := map[string][]string{"all": {"ghcr.io"}, "shop/a": {"ghcr.io"}, "shop/b": {"ghcr.io", "index.docker.io"}, "shop/eu/c": {"ghcr.io"}}
	for _, c := range []struct {
		image, group string
		confined     bool
		want         string
	}{
		{"ghcr.io/shop/web:1", "/shop/eu", true, "shop/eu/c"},
		{"ghcr.io/shop/web:1", "/shop/us", false, "shop/a"},
		{"ghcr.io/shop/web:1", "/shopping", false, "all"},
		{"ghcr.io/shop/web:1", "/shopping", true, ""},
		{"nginx", "/shop/eu", true, "shop/b"},
		{"quay.io/shop/web", "/shop", false, ""},
		{"not an image", "/shop", false, ""},
	} {
		if got := LoginFor(logins, c.image, c.group, c.confined); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
