package snapshotapi

import (
	"errors"
	"net/http"
	"testing"

	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/version"
)

// Only a master whose version is unknown makes the refusal temporary.
func TestSnapshotsGate(t *testing.T) {
	for name, test := range map[string]struct {
		other *local.ServerVersion
		want  int
	}{
		"upgraded and down": {&local.ServerVersion{Version: version.Reported(), Missing: true}, http.StatusOK},
		"outdated":          {&local.ServerVersion{}, http.StatusConflict},
		"outdated and down": {&local.ServerVersion{Version: "0.1.0+2", Missing: true}, http.StatusConflict},
		"never seen":        {&local.ServerVersion{Missing: true}, http.StatusServiceUnavailable},
	} {
		got := http.StatusOK
		err := checkSnapshotsGate(&local.ClusterVersions{Servers: []*local.ServerVersion{{Version: version.Reported()}, test.other}})
		if refusal, refused := errors.AsType[*web.Refusal](err); refused {
			got = refusal.Status
		}
		if got != test.want {
			t.Errorf("%s: the status is %d (%v), want %d", name, got, err, test.want)
		}
	}
}
