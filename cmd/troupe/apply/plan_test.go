package apply

import (
	"net/http"
	"net/http/httptest"
	"reflect"
	"testing"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
)

// A group of jobs needs no Marathon.
func TestJobsWithoutMarathon(t *testing.T) {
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
		sources, err := parse("reports.yaml", []byte(text))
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
		if _, err := parse("apps.yaml", []byte(text)); (err == nil) != (want == "") || err != nil && err.Error() != want {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}

// Labels and variables can inherit those of another app.
func TestMergedLabels(t *testing.T) {
	sources, err := parse("apps.yaml", []byte("- {id: a, cmd: a, labels: &common {team: web, tier: back}}\n- {id: b, cmd: b, labels: {<<: *common, tier: front}}\n"))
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
