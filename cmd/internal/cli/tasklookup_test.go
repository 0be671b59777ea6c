package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/messages/rights"
)

// Commands use the healthy instance of an app that has run longest.
func TestBestTask(t *testing.T) {
	several := &SeveralTasks{}
	err := json.Unmarshal([]byte(`[
		{"id": "young", "statuses": [{"state": "TASK_RUNNING", "timestamp": 30, "healthy": true}]},
		{"id": "unhealthy", "statuses": [{"state": "TASK_RUNNING", "timestamp": 10}, {"state": "TASK_RUNNING", "timestamp": 20, "healthy": false}]},
		{"id": "best", "statuses": [{"state": "TASK_RUNNING", "timestamp": 20}]},
		{"id": "starting", "statuses": [{"state": "TASK_STARTING", "timestamp": 5}]}
	]`), &several.tasks)
	if err != nil {
		t.Fatal(err)
	}
	if best := several.Best().ID; best != "best" {
		t.Errorf("the best task is %s", best)
	}
}

// The ports of a task are those in its own network, if it has one.
func TestPortsOfTasks(t *testing.T) {
	for text, want := range map[string][]int{
		`{"resources": {"ports": "[31005-31006, 31010-31010]"}}`:                                                                              {31005, 31010},
		`{"resources": {"ports": "[31005-31005]"}, "container": {"docker": {"port_mappings": [{"host_port": 31005, "container_port": 80}]}}}`: {80},
		`{"container": {"network_infos": [{"port_mappings": [{"container_port": 81}]}]}}`:                                                     {81},
		`{"resources": {"cpus": 1}}`: nil,
	} {
		var task TaskState
		if err := json.Unmarshal([]byte(text), &task); err != nil {
			t.Fatal(err)
		}
		if got := task.Ports(); !slices.Equal(got, want) {
			t.Errorf("%s: ports %v, want %v", text, got, want)
		}
	}
}

func TestServiceNames(t *testing.T) {
	for task, want := range map[string][]string{
		"web": {"web", "web", "/web"}, "web.shop": {"web.shop", "shop/web", "/shop/web"}, "ChronosTask:backup": {"ChronosTask:backup", "backup"},
	} {
		if got := ServiceNames(task); !slices.Equal(got, want) {
			t.Errorf("%s is known as %v, want %v", task, got, want)
		}
	}
}

// The task before an ended one is not a later one.
func TestPreviousTask(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"tasks": [{"id": "web.1", "name": "web", "state": "TASK_FAILED"}, {"id": "db.1", "name": "db", "state": "TASK_FAILED"},
			{"id": "web.2", "name": "web", "state": "TASK_FAILED"}, {"id": "web.3", "name": "web", "state": "TASK_FAILED"},
			{"id": "web.4", "name": "web", "state": "TASK_RUNNING"}]}`)
	}))
	defer server.Close()
	endpoint := Endpoint{Access: Access{Scheme: "http", Client: server.Client()}, Address: server.Listener.Addr().String()}
	for id, want := range map[string]string{"web": "web.3", "web.4": "web.3", "web.3": "web.2", "web.2": "web.1", "web.1": ""} {
		previous, err := endpoint.PreviousTask(t.Context(), "", id)
		if previous.ID != want || IsNotFound(err) != (want == "") {
			t.Errorf("the task before %s is %s, %v; want %s", id, previous.ID, err, want)
		}
	}
}

// An ID that a deployer has chosen hides neither the instances of an app nor the task of another team.
func TestAmbiguousIDsOfDeployers(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			return // The cluster has no agents.
		}
		var tasks []string
		for _, task := range [][3]string{{"shop", "blog_web", "x"}, {"marathon", "blog_web.instance-1", "web.blog"}, {"shop", "bt", "bt"}, {"blog", "bt", "bt"}, {"shop", "blog", "y"}} {
			tasks = append(tasks, fmt.Sprintf(`{"framework_id": %q, "id": %q, "name": %q, "state": "TASK_RUNNING", "labels": [{"key": %q}]}`, task[0], task[1], task[2], rights.ConfinedLabel))
		}
		fmt.Fprintf(w, `{"tasks": [%s]}`, strings.Join(tasks, ","))
	}))
	defer server.Close()
	endpoint := Endpoint{Access: Access{Scheme: "http", Client: server.Client()}, Address: server.Listener.Addr().String()}
	for _, id := range []string{"blog_web", "bt"} {
		found, err := endpoint.FindTasks(t.Context(), "", id)
		if several, _ := errors.AsType[*SeveralTasks](err); several == nil || several.SameName || !strings.Contains(err.Error(), "shop "+id+" on") {
			t.Errorf("%s: got %v, %v", id, found, err)
		}
	}
	for _, given := range [][2]string{{"shop", "blog_web"}, {"", "blog"}} {
		if found, err := endpoint.FindTasks(t.Context(), given[0], given[1]); len(found) != 1 || found[0].FrameworkID != "shop" {
			t.Errorf("%q: got %v, %v", given, found, err)
		}
	}
}
