package apply

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
)

// startingMarathon isn't registered for a number of requests, and then has no apps.
type startingMarathon struct{ absences int }

func (m *startingMarathon) RoundTrip(*http.Request) (*http.Response, error) {
	if m.absences--; m.absences >= 0 {
		return nil, cli.NotFound(errors.New("the cluster has no active framework named marathon"))
	}
	response := httptest.NewRecorder()
	response.WriteString(`{"id": "/"}`)
	return response.Result(), nil
}

func TestSavedPlanWaitsForMarathon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		declared := apps.DefineDeclared(flags.On(pflag.NewFlagSet("", pflag.ContinueOnError)), nil)
		p := planner{marathon: declared.Inside(&http.Client{Transport: &startingMarathon{absences: 3}})}
		var created savedChange
		created.Kind, created.ID, created.Action = app, "/web", create
		if err := p.checkServices(t.Context(), &savedPlan{Changes: []savedChange{created}}); err != nil {
			t.Error(err)
		}
	})
}

// `troupe plan --save` of version 0.3.0 wrote the sample. Saving its changes again shows that no field is lost.
func TestPlanOfFormat3(t *testing.T) {
	const sample = "testdata/plan-3.json"
	saved, err := openPlan(sample)
	if err != nil || saved == nil || len(saved.Changes) != 2 {
		t.Fatal(saved, err)
	}
	changes, path := saved.changes(), filepath.Join(t.TempDir(), "plan")
	if db := changes[0]; db.Kind != app || db.Action != modify || db.definition.fields["cmd"] != "exec sh /serve v2" || len(saved.Changes[0].WithData) != 3 {
		t.Errorf("got %+v, want the update of three members with data", saved.Changes[0])
	}
	err = planner{force: saved.Force}.save(t.Context(), path, saved.Cluster, changes)
	got, _ := os.ReadFile(path)
	if want, _ := os.ReadFile(sample); err != nil || string(got) != string(want) {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}
