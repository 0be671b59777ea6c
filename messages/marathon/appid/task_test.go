package appid

import (
	"strings"
	"testing"
)

func TestAppsOfTasks(t *testing.T) {
	for _, c := range []struct{ task, app, infix string }{
		{"shop_web.instance-UUID._app.1", "/shop/web", InstanceInfix},
		{"shop_web.run-UUID", "/shop/web", RunInfix},
		{"shop_web.pull-UUID", "/shop/web", PullInfix},
		{"shop_db.instance-1.instance-UUID._app.1", "/shop/db.instance-1", InstanceInfix},
		{"shop_db.instance-1.run-UUID", "/shop/db.instance-1", RunInfix},
		{"shop_db.instance-UUID.instance-UUID", "/shop/db.instance-UUID", InstanceInfix},
		{"shop_pair.instance-UUID.sidecar", "/shop/pair", InstanceInfix},
		{"shop_pair.instance-UUID.instance-1.1", "/shop/pair", InstanceInfix},
		{"shop_pair.instance-UUID.run-tests.1", "/shop/pair", InstanceInfix},
		{"ct:1:0:backup:--host=db.instance-UUID", "", ""},
		{".instance-UUID", "", ""},
		{"hello", "", ""},
	} {
		withUUID := strings.NewReplacer("UUID", "88bf72cc-1d0e-4f6a-9c3b-5a7e2d41b908").Replace
		for _, infix := range Infixes {
			want := ""
			if infix == c.infix {
				want = withUUID(c.app)
			}
			if got := OfTask(withUUID(c.task), infix); got != want {
				t.Errorf("the app of %s with %s is %q, want %q", c.task, infix, got, want)
			}
		}
	}
}
