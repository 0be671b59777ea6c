package apps

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cluster/explain"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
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

// The hostname can belong to a new agent, whose tasks and volumes the advice must not remove.
func TestAdviceForUnreachableHost(t *testing.T) {
	var app ShownApp
	tasks := `{"id": "/db", "tasks": [{"id": "db.1", "state": "TASK_UNREACHABLE", "host": "attic", "slaveId": "S0", "localVolumes": [{}]}]}`
	if err := json.Unmarshal([]byte(tasks), &app); err != nil {
		t.Fatal(err)
	}
	e := &explain.Explanation{}
	app.explainUnreachable(e)
	if len(e.Reasons) != 1 || !strings.HasSuffix(e.Reasons[0].Advice, "troupe drain --mark_gone S0 (if that agent is not found: troupe app wipe /db db.1)") {
		t.Errorf("reasons: %+v", e.Reasons)
	}
}

func TestAdviceForLackOfMemory(t *testing.T) {
	for cause, want := range map[string]string{"host_memory": "troupe top", "memory_limit": "Increase its mem_limit"} {
		var app ShownApp
		state := `{"id": "/db", "labels": {"TROUPE_COMPOSE": "3"}, "lastTaskFailure": {"state": "TASK_FAILED", "termination": {"cause": "` + cause + `"}}}`
		if err := json.Unmarshal([]byte(state), &app); err != nil {
			t.Fatal(err)
		}
		e := &explain.Explanation{}
		if app.explainFailure(e); len(e.Reasons) != 1 || !strings.Contains(e.Reasons[0].Advice, want) {
			t.Errorf("%s: reasons %+v", cause, e.Reasons)
		}
	}
}

func TestWhyMemberHasNotStarted(t *testing.T) {
	var app ShownApp
	app.ID = "/db"
	app.LastTaskFailure = marathonapi.TaskFailure{State: "TASK_FAILED", Host: "h1", Timestamp: time.Now().Format(time.RFC3339)}
	queue := []marathonapi.QueueItem{{VolumeProblem: "the one-off command r has the volumes of the member db-0; stop it with `troupe kill r.1`"}}
	queue[0].App.ID = app.ID
	for number, want := range map[string]string{"1": "TASK_FAILED", "2": "it is starting"} {
		app.Volumes = []marathonapi.Volume{{ID: "/db-" + number, Name: "/db-" + number, State: "ready", Host: "h" + number}}
		e := &explain.Explanation{ID: "/db-" + number}
		if app.explainMemberStart(e, queue); len(e.Reasons) != 2 || !strings.Contains(e.Reasons[0].Text+e.Reasons[0].Advice, "troupe kill r.1") ||
			!strings.Contains(e.Reasons[1].Text, want) {
			t.Errorf("%s: got %+v, want %q", e.ID, e.Reasons, want)
		}
	}
}
