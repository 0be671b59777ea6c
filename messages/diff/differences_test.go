package diff

import (
	"fmt"
	"slices"
	"testing"
)

// Only fields that differ are listed, and values of secrets are hidden.
func TestDifferences(t *testing.T) {
	texts := func(before, after map[string]any) (all []string) {
		for _, difference := range Differences(before, after) {
			all = append(all, difference.String())
		}
		return all
	}
	before := map[string]any{"cmd": "a", "instances": 2.0, "env": map[string]any{"DB_PASSWORD": "x", "COLOR": "red"}, "mem": 32.0}
	after := map[string]any{"cmd": "b", "instances": 2.0, "env": map[string]any{"DB_PASSWORD": "y"}, "mem": 32.0, "args": []any{"-v"}}
	want := []string{`args: none → ["-v"]`, "cmd: a → b", "env.COLOR: red → none", "env.DB_PASSWORD: *** → *** (changed)"}
	if got := texts(before, after); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	delete(before, "env")
	if got := texts(before, map[string]any{"cmd": "a", "instances": 2.0, "mem": 32.0, "env": after["env"],
		"containers": []any{map[string]any{"API_KEY": "z"}}}); !slices.Equal(got, []string{`containers: none → [{"API_KEY":"***"}]`, "env.DB_PASSWORD: none → ***"}) {
		t.Errorf("got %q; new secrets must not be shown", got)
	}
	variables := func(value string) map[string]any {
		return map[string]any{"environmentVariables": []any{map[string]any{"name": "DB_PASSWORD", "value": value}, map[string]any{"name": "A", "value": "b"}}}
	}
	if got := texts(variables("x"), variables("y")); len(got) != 1 || slices.ContainsFunc(got, func(text string) bool { return text == "" }) ||
		got[0][:46] != `environmentVariables: [{"name":"DB_PASSWORD","` {
		t.Errorf("got %q; secrets in lists must not be shown", got)
	}
	if got := texts(before, before); got != nil {
		t.Errorf("the same definition again: %q", got)
	}
}

func TestMask(t *testing.T) {
	env := map[string]any{"DATABASE_URL": "postgres://shop:word@db/shop", "API_KEY": "abcdef", "HEADER": "Bearer abcdef", "COLOR": "red"}
	const want = "map[env:map[API_KEY:*** COLOR:red DATABASE_URL:postgres://shop:***@db/shop HEADER:Bearer ***]]"
	if got := fmt.Sprint(Mask(map[string]any{"env": env})); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestUsualPasswordsAreHidden(t *testing.T) {
	for _, c := range []struct{ name, value, want string }{
		{"DB_PASS", "word", "***"}, {"DB_PASSWD", "word", "***"}, {"MYSQL_PWD", "word", "***"}, {"PGPASS", "word", "***"},
		{"ADMIN_PW", "word", "***"}, {"SMTP_PASS_2", "word", "***"}, {"SENTRY_DSN", "https://word@sentry/1", "***"},
		{"DATABASE", "shop:word@tcp(db:3306)/shop", "shop:***@tcp(db:3306)/shop"},
		{"DATABASE", "Server=db;Uid=shop;Pwd=word", "Server=db;Uid=shop;Pwd=***"},
		{"PASSENGER_PORT", "3000", "3000"},
	} {
		if got := Mask(map[string]any{c.name: c.value})[c.name]; got != c.want {
			t.Errorf("%s=%s is shown as %s, want %s", c.name, c.value, got, c.want)
		}
	}
}
