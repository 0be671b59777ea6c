package apply

import (
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// A group of jobs needs no Marathon.
func TestJobsWithoutMarathon(t *testing.T) {
	hosttest.Long(t)
	t.Setenv("MARATHON_URL", "")
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/api/v1" { // which returns no frameworks
			http.NotFound(w, r)
		}
	}))
	defer master.Close()
	p, stop, err := planner{}.offline()
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	set := flags.On(pflag.NewFlagSet("", pflag.ContinueOnError))
	cluster := cli.ClusterOf(set, cli.DefineMasterFlags(set), cli.DefineAccessFlags(set))
	if err := set.Set("master", master.Listener.Addr().String()); err != nil {
		t.Fatal(err)
	}
	p.marathon = apps.DefineDeclared(set, cluster)
	for text, wantError := range map[string]bool{
		"{id: /reports, jobs: [{name: report, schedule: 30 2 * * *, command: report}]}": false,
		"{id: /reports, apps: [{id: web, cmd: serve}]}":                                 true,
	} {
		sources, err := document.Parse("reports.yaml", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		found, err := readDefinitions(sources, variables{}, nil)
		if err != nil {
			t.Fatal(err)
		}
		changes, err := p.plan(t.Context(), found, false)
		if wantError != cli.IsNotFound(err) || !wantError && (len(changes) != 1 || changes[0].ID != "report" || changes[0].Action != create) {
			t.Errorf("%s: changes %v, %v", text, changes, err)
		}
	}
}

// An anchor whose value contains its own alias is an error. It can't be converted to JSON.
func TestAnchorContainsItself(t *testing.T) {
	for text, want := range map[string]string{
		"- &all\n  - *all\n":                                "apps.yaml:2: invalid YAML: the value of the anchor all contains itself",
		"id: a\ncmd: a\nenv: &env {<<: *env}\n":             "apps.yaml:3: invalid YAML: the value of the anchor env contains itself",
		"- &a {id: a, cmd: a}\n- {<<: *a, id: b}\n- [*a]\n": "",
	} {
		if _, err := document.Parse("apps.yaml", []byte(text)); (err == nil) != (want == "") || err != nil && err.Error() != want {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}

// Labels and variables can inherit those of another app.
func TestMergedLabels(t *testing.T) {
	sources, err := document.Parse("apps.yaml", []byte("- {id: a, cmd: a, labels: &common {team: web, tier: back}}\n- {id: b, cmd: b, labels: {<<: *common, tier: front}}\n"))
	if err != nil {
		t.Fatal(err)
	}
	found, err := readDefinitions(sources, variables{}, nil)
	if err != nil || len(found.all) != 2 {
		t.Fatal(found, err)
	}
	if labels := found.all[1].fields["labels"]; !reflect.DeepEqual(labels, map[string]any{"team": "web", "tier": "front"}) {
		t.Errorf("the labels are %v", labels)
	}
}

// The file of one group doesn't take the job of another. A job without a group can be adopted.
func TestJobOfAnotherGroup(t *testing.T) {
	p, stop, err := planner{marathon: apps.DefineDeclared(flags.On(pflag.NewFlagSet("", pflag.ContinueOnError)), nil)}.offline()
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	for _, step := range []struct {
		group   string
		refused bool
	}{{"/", false}, {"/prod", false}, {"/staging", true}, {"/", true}, {"/prod", false}} {
		found, err := definitionsIn("shop.yaml", "{id: "+step.group+", jobs: [{name: dump, schedule: 30 2 * * *, command: dump}]}", nil)
		if err != nil {
			t.Fatal(err)
		}
		changes, err := p.plan(t.Context(), found, false)
		if err != nil {
			t.Fatal(err)
		}
		if err = refuseTakeovers(changes); err == nil {
			err = p.apply(t.Context(), io.Discard, changes)
		}
		if (err != nil) != step.refused || step.refused && !(strings.Contains(err.Error(), "name: dump-${var.env}") && strings.Contains(changes[0].Note, "group /prod")) {
			t.Errorf("%s: %v, with the changes %v", step.group, err, changes)
		}
	}
}

func TestLikelyMistakes(t *testing.T) {
	for text, want := range map[string]string{
		"{id: a, cmd: a, labels: {TROUPE_DOMAINS: a}}":             "TROUPE_DOMAINS has no effect in Troupe; did you mean TROUPE_DOMAIN?",
		"{id: a, cmd: a, labels: {troupe_domain: a}}":              "did you mean TROUPE_DOMAIN?",
		"{id: a, cmd: a, labels: {TROUPE_PULL_POLICI: a}}":         "did you mean TROUPE_PULL_POLICY?",
		"{id: a, cmd: a, labels: {TROUPE_DOMAIN: a, TROUPE_X: b}}": "",
		"{name: a, command: a, schedule: ''}":                      "job a has an empty schedule",
		"{name: a, command: a, schedule: '', parents: [b]}":        "",
		"{jobs: [{name: a, container: {image: a}}]}":               "job a has neither a schedule nor parents",
	} {
		found, err := definitionsIn("shop.yaml", text, nil)
		got := strings.Join(found.ignored, "\n")
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

// A job that takes over the volume of a removed app waits for the removal, so they never write at the same time.
func TestJobAfterRemovedWriter(t *testing.T) {
	fields := object{"command": "report", "container": object{"volumes": []any{object{"containerPath": "/out", "mode": "RW", "persistent": object{"name": "/shop/out"}}}}}
	for _, prune := range []bool{false, true} {
		changes := []change{{Kind: job, ID: "report", Action: create, definition: definition{fields: fields}}}
		warnOfJobWriters(changes, nil, map[string]object{"/shop/report": fields}, []change{unlistedChange(app, "/shop/report", prune)})
		if c := changes[0]; (c.Warnings == nil) != prune || (c.writers != nil) != prune {
			t.Errorf("with prune=%t, the job has the warnings %q and waits for %q", prune, c.Warnings, c.writers)
		}
	}
}
