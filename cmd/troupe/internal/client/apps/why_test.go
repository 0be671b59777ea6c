package apps

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// MARATHON_URL belongs to the default cluster. If a command names another context, its cluster's Marathon is queried.
func TestMarathonOfContext(t *testing.T) {
	t.Setenv("MARATHON_URL", "127.0.0.1:1")
	master := httptest.NewServer(http.NotFoundHandler())
	defer master.Close()
	leader := cli.Endpoint{Access: cli.Access{Scheme: "http", Client: master.Client()}, Address: master.Listener.Addr().String()}
	for _, context := range []string{"", "test"} {
		set := flags.On(pflag.NewFlagSet("", pflag.ContinueOnError))
		marathons := DefineMarathons(set)
		cluster := cli.ClusterOf(set, cli.DefineMasterFlags(set), cli.DefineAccessFlags(set))
		if context != "" {
			if err := set.Set("context", context); err != nil {
				t.Fatal(err)
			}
		}
		places, err := marathons.In(cluster).places(t.Context(), leader)
		fromVariable := len(places) == 1 && places[0].Address == "127.0.0.1:1"
		if fromVariable != (context == "") {
			t.Errorf("with context %q: %v, %v", context, places, err)
		}
	}
}
