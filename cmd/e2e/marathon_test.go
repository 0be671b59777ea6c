package e2e

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/csitest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// marathonApp contains the relevant fields of an app.
type marathonApp struct {
	ID           string
	Instances    int
	Version      string
	TasksRunning int
	Deployments  []struct{ ID string }
	Tasks        []struct {
		ID, State, Version, SlaveID string
		Ports                       []int
	}
}

func (a marathonApp) taskIDs() []string {
	var ids []string
	for _, task := range a.Tasks {
		ids = append(ids, task.ID)
	}
	slices.Sort(ids)
	return ids
}

// request sends JSON, expects the status, and decodes the response.
func (d *daemon) request(method, path, body string, status int, into any) {
	d.t.Helper()
	d.requestWith(method, path, body, status, into, nil)
}

// requestWith is like request with additional headers.
func (d *daemon) requestWith(method, path, body string, status int, into any, headers http.Header) {
	d.t.Helper()
	request, err := http.NewRequestWithContext(d.t.Context(), method, d.scheme+"://"+d.address+path, bytes.NewBufferString(body))
	if err != nil {
		d.t.Fatal(err)
	}
	maps.Copy(request.Header, headers)
	response, err := d.client.Do(request)
	if err != nil {
		d.t.Fatal(err)
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != status {
		d.t.Fatalf("%s %s: %s %s, want %d; %v", method, path, response.Status, answer, status, err)
	}
	if into != nil {
		if err := json.Unmarshal(answer, into); err != nil {
			d.t.Fatalf("%s %s: %s: %v", method, path, answer, err)
		}
	}
}

// settled waits until an app has reached its target state with this many instances.
func settled(t *testing.T, marathon *daemon, id string, instances int) marathonApp {
	t.Helper()
	var found struct{ App marathonApp }
	eventually(t, id+" is deployed", func() error {
		found.App = marathonApp{}
		if err := marathon.get("/v2/apps"+id, &found); err != nil {
			return err
		}
		if a := found.App; len(a.Deployments) > 0 || a.TasksRunning != instances || len(a.Tasks) != instances {
			return fmt.Errorf("%d of %d tasks run, deployments: %v", a.TasksRunning, instances, a.Deployments)
		}
		return nil
	})
	return found.App
}

// Marathon is killed immediately after its response. After the restart, it knows the app and later its tasks, without
// lost or duplicate ones.
func TestMarathonKeepsAppsRunning(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	marathon := start(t, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(processtest.TempDir(t), "marathon"), "--mesos_role=web")
	marathon.request("POST", "/v2/apps", `{"id": "/web", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32, "instances": 2}`, http.StatusCreated, nil)
	marathon.kill(syscall.SIGKILL)
	marathon.restart()
	first := settled(t, marathon, "/web", 2)
	marathon.kill(syscall.SIGTERM)
	marathon.restart()
	if again := settled(t, marathon, "/web", 2); !slices.Equal(first.taskIDs(), again.taskIDs()) {
		t.Errorf("the tasks are %v after a restart, and were %v", again.taskIDs(), first.taskIDs())
	}

	// A new configuration replaces all tasks, and a lower number of instances only kills the surplus.
	marathon.request("PUT", "/v2/apps/web", `{"env": {"COLOUR": "green"}}`, http.StatusOK, nil)
	green := settled(t, marathon, "/web", 2)
	if green.Version <= first.Version || slices.ContainsFunc(green.taskIDs(), func(id string) bool { return slices.Contains(first.taskIDs(), id) }) {
		t.Errorf("the tasks are %v after an update, and were %v", green.taskIDs(), first.taskIDs())
	}
	marathon.request("PUT", "/v2/apps/web", `{"instances": 1}`, http.StatusOK, nil)
	if one := settled(t, marathon, "/web", 1); !slices.Contains(green.taskIDs(), one.taskIDs()[0]) {
		t.Errorf("the task is %v, none of %v", one.taskIDs(), green.taskIDs())
	}

	marathon.request("DELETE", "/v2/apps/web", "", http.StatusOK, nil)
	eventually(t, "all tasks have ended", func() error {
		var deployments []struct{ ID string }
		if err := marathon.get("/v2/deployments", &deployments); err != nil || len(deployments) > 0 {
			return fmt.Errorf("deployments: %v, %w", deployments, err)
		}
		return nil
	})
	marathon.request("GET", "/v2/apps/web", "", http.StatusNotFound, nil)
}

// Tests the API for clients: the event stream, nested groups, and clear errors.
func TestMarathonEvents(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	marathon := start(t, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(processtest.TempDir(t), "marathon"),
		"--max_apps=3", "--env_vars_prefix=MY_")
	next := listen(t, marathon, "deployment_success", "status_update_event")

	marathon.request("POST", "/v2/groups", `{"id": "/shop", "groups": [
		{"id": "front", "dependencies": ["back"], "apps": [{"id": "web", "cmd": "[ $MY_PORT0 -gt 0 ] && exec sleep 1000", "cpus": 0.1, "mem": 32}]},
		{"id": "back", "apps": [{"id": "sql", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32}]}]}`, http.StatusCreated, nil)
	var order []string
	for event := next(); event.EventType != "deployment_success"; event = next() {
		if event.TaskStatus == "TASK_RUNNING" {
			order = append(order, event.AppID)
		}
	}
	if !slices.Equal(order, []string{"/shop/back/sql", "/shop/front/web"}) {
		t.Errorf("the apps ran in the order %v", order)
	}
	var group struct {
		Groups []struct {
			ID   string
			Apps []marathonApp
		}
	}
	marathon.request("GET", "/v2/groups//shop", "", http.StatusOK, &group)
	var metrics struct {
		Gauges map[string]struct{ Value int }
	}
	marathon.request("GET", "/metrics", "", http.StatusOK, &metrics)
	if running := metrics.Gauges["marathon.instances.running.gauge"].Value; running != 2 {
		t.Errorf("%d instances run by the metrics, want 2", running)
	}
	if len(group.Groups) != 2 || len(group.Groups[0].Apps) != 1 || group.Groups[0].Apps[0].TasksRunning != 1 {
		t.Errorf("the group is %+v", group)
	}

	var refused struct {
		Message string
		Details any
	}
	marathon.request("POST", "/v2/apps", `{"id": 5}`, http.StatusBadRequest, &refused)
	marathon.request("PUT", "/v2/apps", `[{"id": "/third", "cmd": "true"}, {"id": "/fourth", "cmd": "true"}]`, http.StatusForbidden, nil)
	if refused.Message != "Invalid JSON" || refused.Details == nil {
		t.Errorf("a number as the ID is rejected with %+v", refused)
	}
	marathon.request("POST", "/v2/apps", `{"id": "/x", "cmd": "true", "cpus": -1}`, http.StatusUnprocessableEntity, &refused)
	if want := []any{map[string]any{"path": "/cpus", "errors": []any{"expected 0.001 or more, not -1"}}}; !reflect.DeepEqual(refused.Details, want) {
		t.Errorf("negative CPUs are rejected with %+v", refused)
	}
	marathon.request("DELETE", "/v2/groups/shop", "", http.StatusOK, nil)
	for event := next(); event.EventType != "deployment_success"; event = next() {
	}
	marathon.request("GET", "/v2/groups/shop", "", http.StatusNotFound, nil)
}

// The app commands wait until their request is complete, and report errors.
func TestAppCommands(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	marathon := start(t, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(processtest.TempDir(t), "marathon"))
	app := func(status int, want string, args ...string) {
		t.Helper()
		got := troupe(t, []string{"MARATHON_URL=" + marathon.address, "MESOS_MASTER=" + master.address}, append([]string{"app"}, args...)...)
		if got.status != status || !strings.Contains(got.stdout+got.stderr, want) {
			t.Errorf("troupe app %v: %v\nwant status %d and %q", args, got, status, want)
		}
	}
	app(0, "", "run", "web", "--command=exec sleep 1000", "--cpus=0.1", "--mem=32", "--instances=2")
	app(0, "/web  2/2", "list")
	app(0, "", "scale", "web", "1")
	app(0, "/web: 1 of 1 instances running", "show", "web")
	app(0, "", "rollback", "web")
	app(0, "/web: 2 of 2 instances running", "show", "web")
	app(1, "App '/web' does not exist in version 2020", "rollback", "web", "2020")
	app(0, "", "restart", "web")
	app(1, "/cpus: expected 0.001 or more, not -1", "run", "web", "--cpus=-1")
	app(1, "App '/wbe' does not exist", "scale", "wbe", "2")
	app(0, "", "update", "web", "--command=echo hello $MESOS_TASK_ID; exec sleep 1000", "--instances=2")
	app(0, "/web: 2 of 2 instances running", "show", "web")
	app(1, "App '/wbe' does not exist", "update", "wbe", "--mem=64")
	app(1, "nothing to change", "update", "web")
	list := filepath.Join(t.TempDir(), "list.json")
	if err := os.WriteFile(list, []byte(`[{"id": "web"}]`), 0o600); err != nil {
		t.Fatal(err)
	}
	app(1, "list.json: expected one app", "update", "--file="+list)
	repeated := filepath.Join(t.TempDir(), "repeated.json")
	if err := os.WriteFile(repeated, []byte(`{"id": "web", "instances": 3, "instances": 2}`), 0o600); err != nil {
		t.Fatal(err)
	}
	app(0, "repeated keys, of which the last one counts: instances", "update", "--file="+repeated)

	var found struct{ App marathonApp }
	if err := marathon.get("/v2/apps/web", &found); err != nil {
		t.Fatal(err)
	}
	for _, task := range found.App.Tasks {
		eventually(t, "logs of both instances", func() error { // A task may be running before its command has written anything.
			got := troupe(t, nil, "app", "logs", "--marathon="+marathon.address, "--master="+master.address, "web")
			if want := task.ID + " | hello " + task.ID + "\n"; got.status != 0 || !strings.Contains(got.stdout, want) {
				return fmt.Errorf("%v doesn't contain %q", got, want)
			}
			return nil
		})
		app(0, "hello "+task.ID+"\n", "logs", "web", task.ID)
	}
	if got := troupe(t, nil, "logs", "--master="+master.address, "web"); got.status != 0 || strings.Count(got.stdout, " | hello web.instance-") != 2 {
		t.Errorf("logs by a name: %v", got)
	}
	app(0, "/web\n", "list", "-o", "name")
	var listed []marathonApp
	if got := troupe(t, []string{"MARATHON_URL=" + marathon.address}, "app", "list", "-o", "json"); json.Unmarshal([]byte(got.stdout), &listed) != nil || len(listed) != 1 || listed[0].Instances != 2 {
		t.Errorf("apps in JSON: %v", got)
	}
	app(0, `"result": "worked"`, "versions", "web", "-o", "json")
	first := found.App.Tasks[0].ID
	short := strings.Replace(first[:len("web.instance-")+8], "instance-", "", 1) // web.88bf72cc
	if got := troupe(t, nil, "logs", "--master="+master.address, short); got.stdout != "hello "+first+"\n" {
		t.Errorf("logs by the beginning of an ID, %s: %v", short, got)
	}
	if got := troupe(t, nil, "exec", "--master="+master.address, "web", "--", "echo", "here"); got.stdout != "here\n" || !strings.Contains(got.stderr, "one of several tasks of web") {
		t.Errorf("exec by the name of an app: %v", got)
	}
	if got := troupe(t, nil, "kill", "--master="+master.address, short); got.status != 1 || !strings.Contains(got.stderr, "use its whole id") {
		t.Errorf("kill by the beginning of an ID: %v", got)
	}
	app(1, "is not a task of app web", "logs", "web", "sql.1")
	app(3, "App '/wbe' does not exist", "logs", "wbe")
	if got := troupe(t, []string{"MARATHON_URL=" + marathon.address}, "__complete", "app", "show", "w"); !strings.HasPrefix(got.stdout, "web\n") {
		t.Errorf("a shell completes w to %v", got)
	}
	if got := troupe(t, []string{"MARATHON_URL=" + marathon.address}, "__complete", "edit", "w"); !strings.HasPrefix(got.stdout, "web\n") {
		t.Errorf("a shell completes edit w to %v", got)
	}
	app(1, `unknown command "lgos" (did you mean logs?)`, "lgos")

	app(0, "", "delete", "web")
	app(0, "", "run", "large", "--command=true", "--cpus=1000", "--detach")
	app(0, "/large: deleted", "delete", "large") // Its deployment waits for resources.
	app(1, "App '/web' does not exist", "show", "web")
}

// A new image or variable leaves the app's ports and other variables as they are.
func TestAppUpdateKeepsSettings(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	marathon := startMarathon(t, master)
	for _, step := range []struct {
		args  []string
		image string
		env   map[string]string
	}{
		{[]string{"run", "web", "--image=a:1", "--port=80", "--env=A=1", "--env=B=1", "--instances=0"}, "a:1", map[string]string{"A": "1", "B": "1"}},
		{[]string{"update", "web", "--image=a:2"}, "a:2", map[string]string{"A": "1", "B": "1"}},
		{[]string{"update", "web", "--env=A=2"}, "a:2", map[string]string{"A": "2", "B": "1"}},
		{[]string{"run", "web", "--image=a:3", "--env=A=3"}, "a:3", map[string]string{"A": "3"}},
	} {
		appCommand(t, master, marathon)(0, "/web: ", step.args...)
		var found struct {
			App struct {
				Env       map[string]string
				Container struct {
					Docker       struct{ Image string }
					PortMappings []struct{ ContainerPort int }
				}
			}
		}
		if err := marathon.get("/v2/apps/web", &found); err != nil {
			t.Fatal(err)
		}
		container := found.App.Container
		if container.Docker.Image != step.image || !reflect.DeepEqual(found.App.Env, step.env) || len(container.PortMappings) != 1 || container.PortMappings[0].ContainerPort != 80 {
			t.Errorf("after %v, the app is %+v", step.args, found.App)
		}
	}
}

// Following the logs of an app prints new output of all instances, including later ones, until the app is deleted.
func TestAppLogsFollowNewInstances(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	marathon := start(t, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(processtest.TempDir(t), "marathon"))
	app := `{"id": "/web", "cmd": "echo hello $COLOUR; exec sleep 1000", "cpus": 0.1, "mem": 32, "env": {"COLOUR": %q}}`
	marathon.request("PUT", "/v2/apps/web", fmt.Sprintf(app, "red"), http.StatusCreated, nil)
	settled(t, marathon, "/web", 1)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	following := exec.CommandContext(ctx, binary, "app", "logs", "--follow", "--marathon="+marathon.address, "--master="+master.address, "web")
	output := &log{}
	following.Stdout = output
	if err := following.Start(); err != nil {
		t.Fatal(err)
	}
	await := func(want string) {
		t.Helper()
		eventually(t, "the logs", func() error {
			if got := output.String(); got != want {
				return fmt.Errorf("it printed %q, want %q", got, want)
			}
			return nil
		})
	}
	await("hello red\n")
	marathon.request("PUT", "/v2/apps/web", fmt.Sprintf(app, "green"), http.StatusOK, nil)
	await("hello red\nhello green\n")
	settled(t, marathon, "/web", 1)
	marathon.request("DELETE", "/v2/apps/web", "", http.StatusOK, nil)
	if err := following.Wait(); err != nil {
		t.Errorf("it should exit when the app is deleted: %v", err)
	}
}

// If the agent of an instance is unreachable, the output of the others is still printed.
func TestAppLogsWithMissingAgent(t *testing.T) {
	t.Parallel()
	master, agents := cluster(t, 2)
	marathon := start(t, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(processtest.TempDir(t), "marathon"))
	marathon.request("PUT", "/v2/apps/web", `{"id": "/web", "cmd": "echo hello; exec sleep 1000", "cpus": 3, "mem": 32, "instances": 2}`, http.StatusCreated, nil)
	settled(t, marathon, "/web", 2)
	agents[0].kill(syscall.SIGKILL)
	eventually(t, "the logs of the other instance", func() error { // A task may be running before its command has written anything.
		got := troupe(t, nil, "app", "logs", "--marathon="+marathon.address, "--master="+master.address, "web")
		if got.status == 0 || strings.Count(got.stdout, "| hello\n") != 1 {
			return fmt.Errorf("%v", got)
		}
		return nil
	})
	agents[0].restart() // It stops the remaining tasks.
}

type marathonEvent struct{ EventType, AppID, TaskStatus string }

// listen returns a function that waits for the next event of these types.
func listen(t *testing.T, marathon *daemon, kinds ...string) (next func() marathonEvent) {
	t.Helper()
	return listenWith(t, marathon, http.Header{"Accept": {"text/event-stream"}}, url.Values{"event_type": kinds}.Encode())
}

// listenWith is like listen with additional headers and a query.
func listenWith(t *testing.T, marathon *daemon, headers http.Header, query string) (next func() marathonEvent) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	request, err := http.NewRequestWithContext(ctx, "GET", "http://"+marathon.address+"/v2/events?"+query, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header = headers
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { response.Body.Close() })
	lines := bufio.NewScanner(response.Body)
	return func() marathonEvent {
		t.Helper()
		for lines.Scan() {
			if data, found := strings.CutPrefix(lines.Text(), "data: "); found {
				var event marathonEvent
				if err := json.Unmarshal([]byte(data), &event); err != nil {
					t.Fatalf("%s: %v", data, err)
				}
				return event
			}
		}
		t.Fatalf("the events end: %v", lines.Err())
		return marathonEvent{}
	}
}

// The containers of a pod run in the same executor, and can read each other's files.
func TestMarathonRunsPods(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	marathon := start(t, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(processtest.TempDir(t), "marathon"))
	marathon.request("POST", "/v2/pods", `{"id": "/pair", "volumes": [{"name": "shared"}], "containers": [
		{"name": "writer", "exec": {"command": {"shell": "echo here > shared/file; exec sleep 1000"}}, "resources": {"cpus": 0.1, "mem": 32},
		 "volumeMounts": [{"name": "shared", "mountPath": "shared"}]},
		{"name": "reader", "exec": {"command": {"shell": "until grep here shared/file; do sleep 0.1; done; exec sleep 1000"}},
		 "resources": {"cpus": 0.1, "mem": 32}, "volumeMounts": [{"name": "shared", "mountPath": "shared"}],
		 "healthCheck": {"exec": {"command": {"shell": "grep here shared/file"}}, "delaySeconds": 0, "intervalSeconds": 0.1}}]}`,
		http.StatusCreated, nil)
	eventually(t, "the pod is stable", func() error {
		var pod struct{ Status string }
		if err := marathon.get("/v2/pods/pair::status", &pod); err != nil || pod.Status != "STABLE" {
			return fmt.Errorf("it is %s: %w", pod.Status, err)
		}
		return nil
	})
	env := []string{"MESOS_MASTER=" + master.address}
	own := filepath.Join(t.TempDir(), "own")
	write(t, own, "for the reader\n")
	for id := range strings.FieldsSeq(troupe(t, env, "tasks", "-o", "name").stdout) {
		if !strings.Contains(id, ".reader.") {
			continue
		}
		if got := troupe(t, env, "cp", own, id+":own"); got.status != 0 {
			t.Errorf("cp to a container of a pod: %v", got)
		}
		own = ""
		if got := troupe(t, env, "exec", id, "--", "cat", "own"); got.stdout != "for the reader\n" {
			t.Errorf("the copied file: %v", got)
		}
	}
	if own != "" {
		t.Error("the list of tasks doesn't contain the reader")
	}
	marathon.request("DELETE", "/v2/pods/pair?force=true", "", http.StatusAccepted, nil)
	eventually(t, "the pod is deleted", func() error {
		var deployments []struct{ ID string }
		if err := marathon.get("/v2/deployments", &deployments); err != nil || len(deployments) > 0 {
			return fmt.Errorf("deployments: %v, %w", deployments, err)
		}
		return nil
	})
}

// A new task finds the data of the previous one. When the app is deleted, its volume is deleted too, and all of the
// agent's resources become available.
func TestMarathonKeepsVolumes(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	marathon := start(t, "marathon", "--master="+master.address, "--mesos_role=prod", "--work_dir="+filepath.Join(processtest.TempDir(t), "marathon"))
	marathon.request("POST", "/v2/apps", `{"id": "/sql", "cmd": "echo life >> data/lives; [ $(wc -l < data/lives) = 2 ] && exec sleep 1000; sleep 0.2",
		"cpus": 0.1, "mem": 32, "backoffSeconds": 0, "container": {"volumes": [{"containerPath": "data", "persistent": {"size": 8}}]},
		"healthChecks": [{"protocol": "COMMAND", "command": {"value": "[ $(wc -l < data/lives) = 2 ]"}, "delaySeconds": 0, "intervalSeconds": 0.1}]}`,
		http.StatusCreated, nil)
	second := settled(t, marathon, "/sql", 1)
	if !strings.HasSuffix(second.Tasks[0].ID, "._app.2") {
		t.Errorf("the task that finds the volume is %s", second.Tasks[0].ID)
	}
	marathon.request("DELETE", "/v2/apps/sql", "", http.StatusOK, nil)
	awaitNoReservation(t, master)
}

// Marathon takes its principal from its credential, as in the package. It needs one for the role of a group and for a
// persistent volume.
func TestMarathonUsesPrincipalOfCredential(t *testing.T) {
	t.Parallel()
	credential := filepath.Join(t.TempDir(), "credential")
	if err := os.WriteFile(credential, []byte("troupe secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	master := start(t, "master", "--work_dir="+processtest.TempDir(t), "--credentials="+credential, "--admins=troupe", "--authenticate_http_frameworks")
	start(t, "agent", "--master="+master.address, "--work_dir="+processtest.TempDir(t), "--resources=cpus:1;mem:128;disk:64;ports:[31000-31100]")
	marathon := startMarathon(t, master, "--credential="+credential)
	marathon.request("POST", "/v2/apps", `{"id": "/prod/db", "role": "prod", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32,
		"container": {"volumes": [{"containerPath": "data", "persistent": {"size": 8}}]}}`, http.StatusCreated, nil)
	settled(t, marathon, "/prod/db", 1)
}

// The same for pods, whose containers share the volume through links or mounts.
func TestMarathonKeepsVolumesOfPods(t *testing.T) {
	t.Parallel()
	for name, isolation := range map[string]string{"links": "posix/cpu,posix/mem", "mounts": "filesystem/linux"} {
		t.Run(name, func(t *testing.T) {
			if name == "mounts" {
				hosttest.NeedRoot(t, "to mount volumes")
			}
			master, _ := cluster(t, 1, "--isolation="+isolation)
			marathon := start(t, "marathon", "--master="+master.address, "--mesos_role=prod", "--work_dir="+filepath.Join(processtest.TempDir(t), "marathon"))
			marathon.request("POST", "/v2/pods", `{"id": "/sql", "volumes": [{"name": "data", "persistent": {"size": 8}}],
				"scheduling": {"backoff": {"backoff": 0}}, "containers": [
				{"name": "db", "exec": {"command": {"shell": "echo life >> var/lives; [ $(wc -l < var/lives) = 2 ] && exec sleep 1000; exit 1"}},
				 "resources": {"cpus": 0.1, "mem": 32}, "volumeMounts": [{"name": "data", "mountPath": "var"}]},
				{"name": "backup", "exec": {"command": {"shell": "exec sleep 1000"}},
				 "resources": {"cpus": 0.1, "mem": 32}, "volumeMounts": [{"name": "data", "mountPath": "from"}],
				 "healthCheck": {"exec": {"command": {"shell": "[ $(wc -l < from/lives) = 2 ]"}}, "delaySeconds": 0, "intervalSeconds": 0.1}}]}`,
				http.StatusCreated, nil)
			var pod struct {
				Status    string
				Instances []struct {
					Containers   []struct{ ContainerID string }
					LocalVolumes []struct{ ContainerPath string }
				}
			}
			eventually(t, "the pod is stable", func() error {
				if err := marathon.get("/v2/pods/sql::status", &pod); err != nil || pod.Status != "STABLE" {
					return fmt.Errorf("it is %+v: %w", pod, err)
				}
				return nil
			})
			if i := pod.Instances[0]; !strings.HasSuffix(i.Containers[0].ContainerID, ".db.2") || len(i.LocalVolumes) != 1 || i.LocalVolumes[0].ContainerPath != "data" {
				t.Errorf("the instance that finds the volume is %+v", i)
			}
			marathon.request("DELETE", "/v2/pods/sql", "", http.StatusAccepted, nil)
			awaitNoReservation(t, master)
		})
	}
}

func awaitNoReservation(t *testing.T, master *daemon) {
	t.Helper()
	eventually(t, "there are no reservations left", func() error {
		var state struct {
			Slaves []struct {
				ReservedResources map[string]any `json:"reserved_resources"`
			}
		}
		if err := master.get("/state", &state); err != nil || len(state.Slaves) != 1 || len(state.Slaves[0].ReservedResources) > 0 {
			return fmt.Errorf("%+v, %w", state, err)
		}
		return nil
	})
}

// Apps use CSI volumes with the external volume provider csi. The plugin gets the settings and secrets of the app.
func TestMarathonCSIVolume(t *testing.T) {
	t.Parallel()
	configurations := t.TempDir()
	plugin := csitest.Start(t, configurations)
	write(t, filepath.Join(plugin.Directory, "input"), "from the volume\n")
	master, _ := cluster(t, 1, "--isolation=filesystem/linux,volume/csi", "--csi_plugin_config_dir="+configurations)
	marathon := startMarathon(t, master)
	marathon.request("POST", "/v2/apps", `{"id": "/db", "cmd": "cat data/input > data/output && exec sleep 1000", "cpus": 0.1, "mem": 32,
		"container": {"type": "MESOS", "volumes": [{"containerPath": "data", "mode": "RW", "external": {"provider": "csi", "name": "disk-1", "options": {
			"pluginName": "hostpath.test", "capability": {"accessType": "mount", "accessMode": "SINGLE_NODE_WRITER", "fsType": "xfs"},
			"volumeContext": {"share": "/a"}}}}]}}`, http.StatusCreated, nil)
	settled(t, marathon, "/db", 1)
	if got := plugin.Take(); got != "stage disk-1 map[]; publish disk-1 xfs SINGLE_NODE_WRITER map[share:/a]" {
		t.Errorf("calls after the start: %s", got)
	}
	eventually(t, "the app writes to the volume", func() error {
		if content, err := os.ReadFile(filepath.Join(plugin.Directory, "output")); err != nil || string(content) != "from the volume\n" {
			return fmt.Errorf("content %q, %v", content, err)
		}
		return nil
	})
	marathon.request("DELETE", "/v2/apps/db", "", http.StatusOK, nil)
	calls := ""
	eventually(t, "the volume is released", func() error {
		if calls += plugin.Take(); !strings.HasSuffix(calls, "unstage disk-1") {
			return fmt.Errorf("calls: %s", calls)
		}
		return nil
	})
}
