package apply

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/cli"
)

// The first sample is for a cluster with the certificate "ca" and the framework "id". The second one is older, and names no cluster.
func TestPlanAppliesOnlyToItsCluster(t *testing.T) {
	const accepted, refused = "418", "saved for the cluster staging, but production is another cluster"
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	for _, c := range []struct{ sample, authority, framework, want string }{
		{"cluster", "ca", "id", accepted},
		{"cluster", "other", "id", refused}, // a drill
		{"cluster", "", "id", refused},
		{"cluster", "ca", "other", refused},
		{"3", "other", "other", accepted},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch path := r.URL.Path; {
			case path == "/join" && c.authority != "":
				fmt.Fprint(w, c.authority)
			case path == "/services":
				fmt.Fprint(w, `{"services": [{"kind": "marathon", "path": "/marathon"}]}`)
			case path == "/marathon/v2/info":
				fmt.Fprintf(w, `{"frameworkId": %q}`, c.framework)
			case strings.HasPrefix(path, "/marathon/"):
				http.Error(w, accepted, http.StatusTeapot)
			default:
				http.NotFound(w, r)
			}
		}))
		if contexts, err := cli.ReadContexts(); err != nil || contexts.Set("production", map[string]string{"master": server.Listener.Addr().String()}) != nil {
			t.Fatal("failed to store the context", err)
		}
		command := newApplyCommand()
		command.SilenceErrors, command.SilenceUsage = true, true
		command.SetArgs([]string{"--context=production", "testdata/plan-" + c.sample + ".json"})
		if err := command.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
		server.Close()
	}
}
