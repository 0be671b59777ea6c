package apply

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/compose"
)

// A plan shows neither the previous nor the next value of a secret variable, wherever a definition uses it.
func TestPlansHideSecretVariables(t *testing.T) {
	read := func(text, password string) definitions {
		t.Helper()
		if strings.HasPrefix(text, "services:") {
			documents, err := document.Parse("compose.yaml", []byte(text))
			if err != nil {
				t.Fatal(err)
			}
			project, err := compose.Load(t.Context(), documents, compose.Options{Group: "/shop", Environ: []string{"DB_PASSWORD=" + password}})
			if err == nil {
				err = project.Translate(compose.Existing{})
			}
			if err != nil {
				t.Fatal(err)
			}
			found, err := readDefinitions(nil, variables{}, newComposeProject(project))
			if err != nil {
				t.Fatal(err)
			}
			return found
		}
		sources, err := document.Parse("app.yaml", []byte(strings.ReplaceAll(text, "$P", "${var.DB_PASSWORD}")))
		if err != nil {
			t.Fatal(err)
		}
		found, err := readDefinitions(sources, variables{"DB_PASSWORD": {value: password}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return found
	}
	fromCluster := func(found definitions) (fields map[string]any) {
		text, _ := json.Marshal(found.all[0].fields)
		if err := json.Unmarshal(text, &fields); err != nil {
			t.Fatal(err)
		}
		return fields
	}
	const app, job = "id: web\ninstances: 1\n", "name: report\nschedule: '@daily'\n"
	for _, test := range []struct{ before, after, shown string }{
		{before: app + "env:\n  DATABASE_URL: postgres://app:$P@db/shop"},
		{before: app + "env:\n  JAVA_OPTS: -Dlogin=$P"},
		{before: app + "cmd: mysql -p$P"},
		{before: app + "args: [mysql, '-p$P']", shown: "mysql"},
		{before: app + "container: {docker: {parameters: [{key: env, value: 'LOGIN=$P'}]}}", shown: `"key":"env"`},
		{before: job + "environmentVariables: [{name: LOGIN, value: 'app/$P'}]", shown: "LOGIN"},
		{before: "services:\n  web: {image: web, mem_limit: 64m, command: 'mysql -p${DB_PASSWORD}', environment: [LOGIN=app/$DB_PASSWORD]}"},
		// The files no longer use the variable there.
		{app + "env: {URL: 'postgres://app:$P@db'}", app + "env: {URL: 'postgres://db'}", "postgres://app:***@db"},
		{app + "cmd: serve --password=$P --port=80", app + "cmd: serve", "serve --password=*** --port=80"},
		{app + "env: {DB_PASSWORD: '$P', LOGIN: 'app/$P'}", app, "app/***"},
		// Other changes remain visible.
		{app + "cmd: old\nenv: {DB_PASSWORD: '$P'}", app + "cmd: new\nenv: {DB_PASSWORD: '$P'}", "cmd: old → new"},
	} {
		if test.after == "" {
			test.after = test.before
		}
		for _, next := range []string{"NewValue", "Nw"} {
			before, after := read(test.before, "OldValue"), read(test.after, next)
			differences := after.secrets.Differences(fromCluster(before), fromCluster(after))
			if got := fmt.Sprint(differences); len(differences) == 0 || strings.Contains(got, "OldValue") || strings.Contains(got, next) || !strings.Contains(got, test.shown) {
				t.Errorf("%s\ngot %s, want %q and no password", test.after, got, test.shown)
			}
		}
	}
}
