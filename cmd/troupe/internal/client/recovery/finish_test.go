package recovery

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// Apps write to a volume as soon as it is rolled back. A repetition with --force would hide these writes.
func TestFailedRollbackIsNotRepeated(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch r.URL.Path {
		case "/v2/volumes":
			_, _ = io.WriteString(w, `{"volumes": [{"id": "/data", "name": "/data", "available": true, "state": "ready"}]}`)
		case snapshots.Path:
			_, _ = io.WriteString(w, `{"settings": {"repository": "/backups"}, "listed": 1}`)
		default:
			http.Error(w, `{"message": "no room"}`, http.StatusConflict)
		}
	}))
	defer server.Close()
	address := server.Listener.Addr().String()
	var service apps.Declared
	service.Service.Address = address
	plan := Plan{volumes: []volume{{VolumeRecord: &marathon.VolumeRecord{Name: "/data"}, source: &snapshots.Snapshot{Id: "1a2b3c4d"}, rolledBack: true}}}
	leader := cli.Endpoint{Access: cli.Access{Scheme: "http", Client: server.Client()}, Address: address}
	err := plan.restoreVolumes(t.Context(), io.Discard, leader, service)
	if err == nil || !strings.Contains(err.Error(), "`troupe volume restore /data --snapshot=1a2b3c4d`") {
		t.Errorf("the error lacks the command for the volume: %v", err)
	}
	if got := plan.NextStep(); !strings.Contains(got, "without --force") {
		t.Errorf("the advice is %q", got)
	}
}

// A master can still be restarting when another one leads. Other failures of the setup are reported at once.
func TestSetupWaitsForMasters(t *testing.T) {
	for last, wantFailure := range map[int]bool{http.StatusOK: false, http.StatusConflict: true, http.StatusBadGateway: true} {
		var requests atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			status := last
			if requests.Add(1) == 1 {
				status = http.StatusServiceUnavailable
			}
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(status)
			_, _ = io.WriteString(w, "{}")
		}))
		leader := cli.Endpoint{Access: cli.Access{Scheme: "http", Client: server.Client()}, Address: server.Listener.Addr().String()}
		err := storeTarget(t.Context(), leader, &snapshots.Setup{})
		server.Close()
		if (err != nil) != wantFailure || requests.Load() != 2 {
			t.Errorf("with the status %d, the result after %d requests is %v", last, requests.Load(), err)
		}
	}
}

// The saved state has a volume on an agent that no longer exists. Its host can have returned with another agent ID, or the volume can
// have been restored on another host. It is then rolled back like the others, or keeps its files with a note.
func TestLostVolumeThatMarathonFinds(t *testing.T) {
	for name, listed := range map[string]string{
		"same generation":  `"persistenceId": "second", "generation": 2`,
		"later generation": `"persistenceId": "third", "generation": 3`,
	} {
		for _, rollsBack := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, rollback %t", name, rollsBack), func(t *testing.T) {
				server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
					w.Header().Set("Content-Type", "application/json")
					_, _ = io.WriteString(w, `{"volumes": [{"id": "/data", "name": "/data", "available": true, "state": "ready", `+listed+`}]}`)
				}))
				defer server.Close()
				var service apps.Declared
				service.Service.Address = server.Listener.Addr().String()
				record := &marathon.VolumeRecord{Name: "/data", Id: "second", Generation: 2, Used: true, Lost: true}
				plan := Plan{rollsBack: rollsBack, volumes: []volume{{VolumeRecord: record, source: &snapshots.Snapshot{Id: "1a2b3c4d"}}}}
				restored, err := plan.stillLost(t.Context(), service)
				if err != nil || (len(restored) == 1) != rollsBack {
					t.Fatalf("%d volumes are restored, and the error is %v", len(restored), err)
				}
				if action := plan.volumes[0].action(); (action == "keep its present files") == rollsBack {
					t.Errorf("the action is %q", action)
				}
			})
		}
	}
}

func TestVolumesOfOneMomentAreSwitchedTogether(t *testing.T) {
	db := []string{"archive", "data", "earlier", "empty", "log"}
	saved := func(name string, time int64, companions []string) volume {
		return volume{VolumeRecord: &marathon.VolumeRecord{Name: name}, source: &snapshots.Snapshot{Volume: name, Time: time}, companions: companions}
	}
	var got []string
	for _, set := range switchedTogether([]volume{
		saved("data", 1, db), saved("other", 1, nil), saved("archive", 1, db), saved("log", 1, db), saved("earlier", 0, db),
		{VolumeRecord: &marathon.VolumeRecord{Name: "empty"}, companions: db},
	}) {
		var names []string
		for _, v := range set {
			names = append(names, v.Name)
		}
		got = append(got, strings.Join(names, "+"))
	}
	if want := "data+archive+log other earlier empty"; strings.Join(got, " ") != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
