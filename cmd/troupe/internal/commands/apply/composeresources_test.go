package apply

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/compose"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/resources"
)

// A service of 0.3.0 gets the rules of Docker only with a change that replaces its instances anyway, and then keeps them, also
// if the command of 0.3.0 applies the file.
func TestAdoptionOfDockerRules(t *testing.T) {
	hosttest.Long(t)
	const kept, adopted = "<nil> 0.05 64", "docker 0.01 16"
	for _, test := range []struct{ name, before, after, want string }{
		{"unchanged", "mem_limit: 256m", "mem_limit: 256m", ""},
		{"scaled", "", "scale: 2", kept},
		{"scaled to 0", "", "scale: 0", kept},
		{"other policy", "", "restart: always", kept},
		{"changed", "", "command: new", adopted},
		{"changed without instances", "scale: 0", "scale: 0, command: new", adopted},
		{"first limit", "", "mem_limit: 256m", adopted},
		{"limited memory", "mem_limit: 256m", "mem_limit: 256m, command: new", "docker-padded 0.01 16"},
		{"limited CPUs", "cpus: 0.5", "cpus: 0.5, command: new", "docker-padded 0.01 16"},
		{"requested", "mem_limit: 256m", "mem_limit: 256m, labels: {TROUPE_RESOURCES: docker}", adopted},
	} {
		t.Run(test.name, func(t *testing.T) {
			check := func(err error) {
				if t.Helper(); err != nil {
					t.Fatal(err)
				}
			}
			p, stop, err := planner{marathon: apps.DefineDeclared(flags.On(pflag.NewFlagSet("", pflag.ContinueOnError)), nil)}.offline()
			check(err)
			defer stop()
			plan := func(keys string, byFormerCommand bool) []change {
				sources, err := document.Parse("compose.yaml", []byte("services: {web: {image: web, "+keys+"}}"))
				check(err)
				project, err := compose.Load(t.Context(), sources, compose.Options{Group: "shop"})
				check(err)
				existing, err := p.marathon.Existing(t.Context())
				check(err)
				check(project.Translate(compose.Existing{Apps: existing.ByID()}))
				p.project = newComposeProject(project)
				if fields := project.Apps[0].Fields; byFormerCommand {
					fields["cpus"], fields["mem"] = 0.05, 64
					delete(fields["labels"].(object), resources.RulesLabel)
				}
				changes, err := p.planServices(t.Context(), p.project.apps, nil, existing)
				check(err)
				return changes
			}
			store := func(changes []change) {
				for _, c := range changes {
					c.definition.fields["versionInfo"] = c.versionInfo
					check(p.marathon.Call(t.Context(), "POST", "/v2/apply?force=true", []object{c.definition.fields}, nil))
				}
			}
			describe := func(changes []change) string {
				if len(changes) == 0 || changes[0].Action == keep {
					return ""
				}
				after := changes[0].after
				return strings.TrimSpace(fmt.Sprintln(field(after, "labels", resources.RulesLabel), after["cpus"], after["mem"]))
			}
			store(plan(test.before, true))
			changes := plan(test.after, false)
			if got := describe(changes); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
			store(changes)
			if got := describe(plan(test.after, false)); got != "" {
				t.Errorf("the same file changes the service to %q", got)
			}
		})
	}
}
