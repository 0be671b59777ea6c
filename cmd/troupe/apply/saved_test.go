package apply

import (
	"errors"
	"net/http"
	"net/http/httptest"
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
