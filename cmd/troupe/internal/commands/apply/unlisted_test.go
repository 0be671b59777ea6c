package apply

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
)

// A plan warns if a renamed app loses its data or its host name, and refuses a second writer.
func TestRenamedApps(t *testing.T) {
	const (
		anonymous = "labels: {TROUPE_ANONYMOUS_VOLUMES: /data}, container: {docker: {image: store}}"
		volume    = "volumes: [{containerPath: /data, persistent: {name: data}}]"
		bridge    = "networks: [{mode: container/bridge}], "
		named     = "container: {docker: {image: store}, " + volume + "}"
		service   = "labels: {TROUPE_COMPOSE: '3'}, "
		hostPath  = service + "container: {docker: {image: store}, volumes: [{containerPath: /data, hostPath: /srv/db}]}"
		port      = service + bridge + "container: {docker: {image: store}, portMappings: [{containerPort: 80, hostPort: 8080}]}"
		empty     = "! starts without the data of /shop/db, which stays in the volume /shop/db-data-688f8d73; to continue with it, first copy it to /shop/pg-data-"
	)
	many := "" // More apps than a URL can name.
	for i := range 40 {
		many += fmt.Sprintf("}, {id: %s%d, cmd: a", strings.Repeat("a", 100), i)
	}
	for _, test := range []struct {
		name, before, after string
		prune               bool
		want                string
	}{
		{"anonymous volume", anonymous, anonymous, true, empty},
		{"without --prune", anonymous, anonymous, false, empty},
		{"another image", anonymous, strings.Replace(anonymous, "store", "other", 1), true, empty},
		{"another app", anonymous, strings.Replace(anonymous, "store", "other", 1), false, "not in any file"},
		{"many apps", anonymous + many, anonymous, true, empty},
		{"removal", anonymous, "cmd: serve", true, "its volume /shop/db-data-688f8d73 stays"},
		{"only a removal", anonymous, "", true, "its volume /shop/db-data-688f8d73 stays"},
		{"no volume", named, "container: {docker: {image: store}}", true, "! starts without the data of /shop/db, because it lacks the volume /shop/data"},
		{"second writer", named, "args: [--fast], " + named, false, "/shop/db already writes to the volume /shop/data, and a second copy"},
		{"host name", bridge + named, bridge + named, true, "! gets another host name than /shop/db"},
		{"domain", "cmd: a, labels: {TROUPE_DOMAIN: a.test/api}", "cmd: a, labels: {TROUPE_DOMAIN: 'b.test, A.test/api/'}", true, "/shop/pg takes over its domain"},
		{"port", port, port, true, "/shop/pg takes over its port"},
		{"port without --prune", port, port, false, "/shop/pg needs its port"},
		{"path of the host", hostPath, hostPath, true, "/shop/pg takes over its files on the host"},
		{"path without --prune", hostPath, hostPath, false, "! writes to /srv/db at the same time as /shop/db"},
		{"network of the host", named, named, true, "is removed first, because /shop/pg takes over its volume"},
		{"explicit host name", bridge + named, bridge + "container: {docker: {image: store, parameters: [{key: hostname, value: a}]}, " + volume + "}", true, "is removed first"},
	} {
		t.Run(test.name, func(t *testing.T) {
			p, stop, err := planner{marathon: apps.DefineDeclared(flags.On(pflag.NewFlagSet("", pflag.ContinueOnError)), nil)}.offline()
			if err != nil {
				t.Fatal(err)
			}
			defer stop()
			read := func(id, fields string) definitions {
				if fields != "" {
					fields = "{id: " + id + ", " + fields + "}"
				}
				found, err := definitionsIn("shop.yaml", "{id: /shop, apps: ["+fields+"]}", nil)
				if err != nil {
					t.Fatal(err)
				}
				return found
			}
			var existing []object
			for _, one := range read("db", test.before).all {
				if one.kind == app {
					existing = append(existing, one.fields)
				}
			}
			if err := p.marathon.Call(t.Context(), "POST", "/v2/apply", existing, nil); err != nil {
				t.Fatal(err)
			}
			plan := func() string {
				changes, err := p.plan(t.Context(), read("pg", test.after), test.prune)
				if err != nil {
					return err.Error()
				}
				var out strings.Builder
				printNotes(&out, changes)
				return out.String()
			}
			got := plan()
			if !strings.Contains(got, test.want) || strings.Count(got, "! ") != strings.Count(test.want, "! ") {
				t.Errorf("got:\n%s\nwant %s", got, test.want)
			}
		})
	}
}
