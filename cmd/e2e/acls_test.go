package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/messages/rights"
)

var (
	readActions = []rights.Action{
		rights.ViewFramework, rights.ViewTask, rights.ViewExecutor, rights.ViewRole, rights.ViewFlags, rights.GetQuota, rights.GetEndpoint,
		rights.GetMaintenanceSchedule, rights.GetMaintenanceStatus, rights.AccessSandbox, rights.AccessMesosLog, rights.ViewContainer,
		rights.ViewStandaloneContainer,
	}
	writeActions = []rights.Action{
		rights.RunTask, rights.ReserveResources, rights.UpdateWeight, rights.UpdateQuota, rights.UpdateMaintenanceSchedule,
		rights.DeactivateAgent, rights.ReactivateAgent, rights.SetLogLevel, rights.TeardownFramework,
	}
)

// acls returns rules that allow readers to read, and "ops" to do everything.
func acls(readers ...string) string {
	file := map[string]any{}
	allow := func(actions []rights.Action, who []string) {
		for _, action := range actions {
			file[action.ACL] = []any{
				map[string]any{"principals": map[string]any{"values": who}, action.Object: map[string]any{"type": "ANY"}},
				map[string]any{"principals": map[string]any{"type": "NONE"}, action.Object: map[string]any{"type": "ANY"}},
			}
		}
	}
	allow(readActions, append(readers, "ops"))
	allow(writeActions, []string{"ops"})
	text, _ := json.Marshal(file)
	return string(text)
}

// All endpoints of a cluster with authorization are requested without credentials, as a guest without permissions, as a
// reader and as an operator. cluster/api/sight_test.go checks the filtered responses for guests.
func TestEndpointsRequireAuthentication(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	known, own, rules := filepath.Join(dir, "credentials"), filepath.Join(dir, "credential"), filepath.Join(dir, "acls")
	write(t, known, "guest secret\nreader secret\nops secret\n")
	write(t, own, "guest secret\n")
	write(t, rules, acls("reader"))
	locked := []string{"--authenticate_http_readonly", "--authenticate_http_readwrite", "--acls=" + rules}
	master := start(t, "master", append(locked, "--work_dir="+filepath.Join(dir, "master"), "--allocation_interval=10ms", "--credentials="+known, "--admins=guest,reader,ops",
		"--authenticate_agents", "--authenticate_frameworks", "--authenticate_http_frameworks")...)
	agent := start(t, "agent", append(locked, "--master="+master.address, "--work_dir="+filepath.Join(dir, "agent"), "--credential="+own,
		"--http_credentials="+known, "--resources=cpus:1;mem:128;disk:64", "--registration_backoff_factor=10ms")...)
	master.client = &http.Client{Transport: user{"ops", "secret"}}
	master.awaitAgents(1)

	ask := func(d *daemon, name, method, path, body string) int {
		t.Helper()
		request, err := http.NewRequest(method, "http://"+d.address+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		if body != "" {
			request.Header.Set("Content-Type", "application/json")
		}
		if name != "nobody" {
			request.SetBasicAuth(name, "secret")
		}
		response, err := http.DefaultTransport.RoundTrip(request) // without following redirects
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		return response.StatusCode
	}
	open := []string{"/health", "/redirect", "/version", "/help", "/system/stats.json", "/__processes__", "/api/v1/executor", "/slave(1)/node-proof", "/session", "/terminal", "/task-file", "/secret-values", "/secret-times", "/volume-transfer", "/snapshot-jobs", "/image-store"}
	groups := map[string]access.Group{master.name: access.MasterEndpoints, agent.name: access.AgentEndpoints}
	for _, d := range []*daemon{master, agent} {
		var help struct {
			Processes []struct {
				ID        string
				Endpoints []struct{ Name string }
			}
		}
		if err := d.get("/help?format=json", &help); err != nil {
			t.Fatal(err)
		}
		asked := 0
		for _, process := range help.Processes {
			for _, endpoint := range process.Endpoints {
				path := "/" + process.ID + endpoint.Name
				if slices.ContainsFunc(open, func(name string) bool { return strings.HasSuffix(path, name) }) {
					continue
				}
				asked++
				if got := ask(d, "nobody", "GET", path, ""); got != 401 {
					t.Errorf("%s %s: an unauthenticated client receives %d", d.name, path, got)
				}
				// Endpoints that only accept POST reject this request; the calls below test some of them.
				rule, _ := access.Find(groups[d.name], strings.TrimPrefix(strings.TrimPrefix(path, "/master"), "/slave(1)"))
				if got := ask(d, "guest", "GET", path, ""); got != 403 && got != 405 && len(rule.Within) == 0 && !strings.HasSuffix(path, "/rights") && !strings.HasSuffix(path, "/login-code") {
					t.Errorf("%s %s: a guest receives %d", d.name, path, got)
				}
				for _, name := range []string{"reader", "ops"} {
					if got := ask(d, name, "GET", path, ""); got == 401 || got == 403 && !mayBeClosed(path) {
						t.Errorf("%s %s: %s receives %d", d.name, path, name, got)
					}
				}
			}
		}
		if asked < 10 {
			t.Errorf("%s: only %d endpoints are listed", d.name, asked)
		}
	}

	id := agentID(t, master)
	for _, call := range []string{
		fmt.Sprintf(`{"type":"RESERVE_RESOURCES","reserve_resources":{"agent_id":{"value":%q},"resources":[{"name":"disk","type":"SCALAR",
			"scalar":{"value":8},"reservations":[{"type":"DYNAMIC","role":"dev","principal":"WHO"}]}]}}`, id),
		`{"type":"UPDATE_WEIGHTS","update_weights":{"weight_infos":[{"role":"dev","weight":2}]}}`,
		`{"type":"UPDATE_QUOTA","update_quota":{"quota_configs":[{"role":"dev"}]}}`,
		`{"type":"UPDATE_MAINTENANCE_SCHEDULE","update_maintenance_schedule":{"schedule":{}}}`,
		fmt.Sprintf(`{"type":"DEACTIVATE_AGENT","deactivate_agent":{"agent_id":{"value":%q}}}`, id),
		fmt.Sprintf(`{"type":"REACTIVATE_AGENT","reactivate_agent":{"agent_id":{"value":%q}}}`, id),
	} {
		for name, allowed := range map[string]bool{"guest": false, "reader": false, "ops": true} {
			if got := ask(master, name, "POST", "/api/v1", strings.Replace(call, "WHO", name, 1)); allowed && got/100 != 2 || !allowed && got != 403 {
				t.Errorf("%s receives %d for %s", name, got, call)
			}
		}
	}

	// A framework may be allowed to subscribe but not to run tasks.
	got := troupe(t, nil, "execute", "--master="+master.address, "--credential="+own, "--name=hello", "--command=echo hello",
		"--resources=cpus:0.1;mem:32")
	if got.status == 0 || !strings.Contains(got.String(), "run_tasks") {
		t.Errorf("a task of a guest: %v", got)
	}

	// The rules change while the cluster is running.
	write(t, rules, acls("reader", "guest"))
	eventually(t, "the guest may read", func() error {
		if ask(master, "guest", "GET", "/flags", "") != 200 || ask(agent, "guest", "GET", "/flags", "") != 200 {
			return errors.New("he may not")
		}
		return nil
	})
}

// mayBeClosed reports whether a path requires more than a reader's permissions.
func mayBeClosed(path string) bool {
	paths := []string{
		"/actors", "/framework-actors", "/toggle", "/registry/backup", "/release-framework", "/quorum/restore", "/revocations", "/host-maintenance",
		"/request-log",
	}
	return slices.ContainsFunc(paths, func(closed string) bool { return strings.HasSuffix(path, closed) })
}
