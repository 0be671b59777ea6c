package secrets

import (
	"strings"
	"testing"
)

func TestOnlyItsServiceGetsAVariable(t *testing.T) {
	name := OfVariable("/shop/web", "TOKEN")
	for _, c := range []struct {
		task, group string
		allowed     bool
	}{
		{"shop_web.instance-1._app.1", "/shop", true},
		{"shop_web.run-1.1", "/shop", true},
		{"shop_web.pull-1", "/shop", true},
		{"ct:1:0:shop_web:a:b", "/shop", true},
		{"shop_web2.instance-1._app.1", "/shop", false},
		{"shop_web.run-1.instance-1._app.1", "/shop", false},
		{"shop_web_sub.instance-1._app.1", "/shop/web", false},
		{"ct:1:0:shop_web:", "/shop/dev", false},
		{"ct:1:0:other:shop_web.instance-1", "/shop", false},
		{"shop_web", "/shop", false},
	} {
		if err := UserOf(c.task, Scope{Group: c.group}.AddTo(nil)).Check(name); (err == nil) != c.allowed {
			t.Errorf("task %s in %s: got %v", c.task, c.group, err)
		}
	}
	if CheckScope(name, "/shop", false) == nil {
		t.Error("the whole group may use the secret")
	}
}

func TestEveryVariableHasItsOwnSecret(t *testing.T) {
	seen := map[string]bool{}
	for _, variable := range []string{"A", "a", "a-b", "a:b", "a/b", "é", "..", "x__env.y", strings.Repeat("x", 400), strings.Repeat("x", 401)} {
		name := OfVariable("/shop/web", variable)
		if err := CheckName(name); err != nil || seen[name] || ServiceOf(name) != "/shop/web" {
			t.Errorf("%s becomes %s of %s: %v", variable, name, ServiceOf(name), err)
		}
		seen[name] = true
	}
}
