package apply

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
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

// A saved plan deploys the same services together, so their release step runs once, and its failure stops all of them.
func TestSavedPlanKeepsOrder(t *testing.T) {
	changes := []change{
		{ID: "/web", steps: []string{"/migrate"}, newImages: []string{"app@1"}}, {ID: "/worker", steps: []string{"/migrate"}},
		{ID: "/beat", newImages: []string{"app@1"}}, {ID: "/front", indirect: []any{"/web"}, awaited: []string{"/db"}},
	}
	for i := range changes {
		changes[i].Kind, changes[i].Action, changes[i].definition.fromCompose = app, modify, true
	}
	path := filepath.Join(t.TempDir(), "plan")
	if err := save(path, changes, false); err != nil {
		t.Fatal(err)
	}
	saved, err := openPlan(path)
	if err != nil {
		t.Fatal(err)
	}
	if groups := connect(saved.changes()); len(groups) != 1 || groups[0][3].awaited == nil {
		t.Errorf("got the deployments %+v", groups)
	}
}
