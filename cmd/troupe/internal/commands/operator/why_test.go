package operator

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// GROUP/NAME selects a task, as for `troupe logs`. The last task of a deleted app doesn't take the app's place.
func TestWhyFindsTaskInGroup(t *testing.T) {
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch task := r.URL.Query().Get("task"); {
		case strings.HasSuffix(r.URL.Path, "/redirect"):
			http.Redirect(w, r, "//"+r.Host, http.StatusTemporaryRedirect)
		case r.URL.Path == "/master/tasks":
			fmt.Fprint(w, `{"tasks": [{"id": "db-0.1", "name": "db-0.lab", "state": "TASK_RUNNING"},
				{"id": "lab_web.instance-1", "name": "web.lab", "state": "TASK_KILLED"}]}`)
		case strings.HasSuffix(task, ".lab"):
			fmt.Fprintf(w, `{"explanations": [{"about": "task", "name": %q, "summary": "explained"}]}`, task)
		default:
			http.NotFound(w, r)
		}
	}))
	defer master.Close()
	for name, want := range map[string]string{"lab/db-0": "task db-0.lab: explained", "lab/web": "can't explain the app lab/web"} {
		var out strings.Builder
		command := newWhyCommand()
		command.SetOut(&out)
		command.SetErr(&out)
		command.SetArgs([]string{name, "--master=" + master.Listener.Addr().String(), "--marathon=" + master.URL, "--chronos=" + master.URL})
		if err := command.ExecuteContext(t.Context()); !strings.Contains(out.String(), want) {
			t.Errorf("%s: got %q, %v", name, &out, err)
		}
	}
}
