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

// Earlier builds order changes by fields that a plan no longer has, so they must refuse one in which the order matters.
func TestFormatOfSavedPlan(t *testing.T) {
	web := change{Kind: app, ID: "/web", Action: modify}
	pinned, dependent := web, web
	pinned.images, dependent.after = []string{"app@1"}, object{"dependencies": []any{"/db"}}
	for _, test := range []struct {
		changes []change
		want    int
	}{{[]change{web}, 1}, {[]change{pinned}, 2}, {[]change{dependent}, 3}, {[]change{pinned, web}, 3}} {
		path := filepath.Join(t.TempDir(), "plan")
		if err := save(path, test.changes, false); err != nil {
			t.Fatal(err)
		}
		if saved, err := openPlan(path); err != nil || saved.Format != test.want {
			t.Errorf("%+v: got %+v, %v, want the format %d", test.changes, saved, err, test.want)
		}
	}
}
