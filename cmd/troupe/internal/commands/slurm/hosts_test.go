package slurm

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/batchjobs"
)

func TestUnreachableHostIsDown(t *testing.T) {
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slaves" {
			w.Write([]byte(`{"lost_slaves": [{"id": "S1", "hostname": "host1"}, {"id": "S2", "hostname": "host1"}]}`))
		}
	}))
	defer master.Close()
	leader := cli.Endpoint{Access: cli.Access{Scheme: "http", Client: master.Client()}, Address: master.Listener.Addr().String()}
	if hosts, err := allHosts(t.Context(), batchjobs.Client{Leader: leader}); err != nil || !slices.Equal(hosts, []host{{id: "S1", name: "host1", outage: "down"}}) {
		t.Errorf("got %v, %v; want host1 once", hosts, err)
	}
}
