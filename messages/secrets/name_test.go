package secrets

import (
	"fmt"
	"strings"
	"testing"
)

func TestScope(t *testing.T) {
	for _, c := range []struct {
		source, group string
		confined      bool
		want          string
	}{
		{"shop/db", "/shop", true, "<nil>"},
		{"/shop/db", "/shop/eu", true, "<nil>"},
		{"token", "/shop", false, "<nil>"},
		{"token", "/shop", true, "only for unconfined apps and jobs; use a name such as shop/token"},
		{"shop/db", "/shop2", false, "only for apps and jobs in /shop; use a name such as shop2/db"},
		{"shop/db", "/", false, "only for apps and jobs in /shop"},
		{"shop/eu/db", "/shop", false, "only for apps and jobs in /shop/eu"},
		{"blog/../shop/db", "/blog", false, "invalid name"},
		{"//shop/db", "/shop", false, "invalid name"},
		{"shop/a,b", "/shop", false, "invalid name"},
		{".acme/account", "/.acme", false, "belongs to a service"},
	} {
		if got := fmt.Sprint(CheckScope(c.source, c.group, c.confined)); !strings.Contains(got, c.want) {
			t.Errorf("%s in %s, confined %v: %s, want %s", c.source, c.group, c.confined, got, c.want)
		}
	}
}
