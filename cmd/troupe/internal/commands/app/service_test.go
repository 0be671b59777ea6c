package app

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
)

// Special characters of URLs are part of the ID, so that a misspelled ID doesn't match another app.
func TestAppPaths(t *testing.T) {
	for id, want := range map[string]string{"web": "/v2/apps/web/restart", "/shop//web/": "/v2/apps/shop/web/restart", "web#2?force=true": "/v2/apps/web%232%3Fforce=true/restart"} {
		if got := builtin.AppPath(id, "/restart"); got != want {
			t.Errorf("%q is at %s, want %s", id, got, want)
		}
	}
}

// Scripts for the first releases expect status 1 if an app doesn't exist. Commands for other objects return 3.
func TestStatusForMissingApps(t *testing.T) {
	marathon := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v2/info" {
			w.WriteHeader(http.StatusNotFound)
			io.WriteString(w, `{"message": "App '/none' does not exist"}`)
		}
	}))
	defer marathon.Close()
	for _, args := range [][]string{{"show", "none"}, {"scale", "none", "2"}, {"delete", "none"}} {
		command := Commands()[0]
		command.SetArgs(append(args, "--marathon="+marathon.URL))
		command.SilenceErrors, command.SilenceUsage = true, true
		if err := command.Execute(); err == nil || err.Error() != "App '/none' does not exist" || cli.StatusOf(err) != 1 {
			t.Errorf("%q: status %d, %v", args, cli.StatusOf(err), err)
		}
	}
}
