package e2e

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/reverseproxy"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
)

// killedCommand is a command that changes apps. In its texts, GROUP stands for the group of one run.
type killedCommand struct {
	name string
	// setup contains the commands that prepare the group.
	setup   []string
	command string
	// status is its exit status without a kill.
	status int
	// spansServers means that it changes a secret in the master and then apps in Marathon, so it is repeated after a kill.
	spansServers bool
	// want lists the apps in the end, each with its variable BUILD and whether its tasks are from before the command.
	want string
	// file is read in an instance of the app reader, and must have this content.
	reader, file, content string
}

var killedCommands = []killedCommand{
	{name: "create", command: "apply stack1.yaml", want: "api 1 [new], db 1 [new], web 1 [new]"},
	{
		name: "update", setup: []string{"apply stack1.yaml"}, command: "apply released.yaml", want: "api 2 [new], db 2 [new], web 1 [kept]",
		reader: "api", file: "FOLDER/releases", content: "2\n",
	},
	{
		name: "rename", setup: []string{"apply db.yaml"}, command: "apply --prune pg.yaml", want: "pg 2 [new]",
		reader: "pg", file: "data/rows", content: "1\n2\n",
	},
	{
		name: "failed-rename", setup: []string{"apply db.yaml"}, command: "apply --prune --rollback failingpg.yaml", status: 6, want: "db 1 [new]",
		reader: "db", file: "data/rows", content: "1\n1\n",
	},
	{name: "failed-apply", setup: []string{"apply web1.json"}, command: "apply --rollback failing.json", status: 6, want: "web 1 [kept]"},
	{name: "failed-run", command: "app run --rollback --file=failing.json", status: 6},
	{name: "failed-update", setup: []string{"apply web1.json"}, command: "app update --rollback --file=failing.json", status: 6, want: "web 1 [kept]"},
	{name: "scale", setup: []string{"apply web1.json"}, command: "app scale GROUP/web 2", want: "web 1 [kept new]"},
	{name: "stop", setup: []string{"apply stack1.yaml"}, command: "app stop --group GROUP", want: "api 1 [], db 1 [], web 1 []"},
	{name: "start", setup: []string{"apply stack1.yaml", "app stop --group GROUP"}, command: "app start --group GROUP", want: "api 1 [new], db 1 [new], web 1 [new]"},
	{name: "restart", setup: []string{"apply stack1.yaml"}, command: "app restart --group GROUP", want: "api 1 [new], db 1 [new], web 1 [new]"},
	{name: "rollback", setup: []string{"apply web1.json", "apply web2.json"}, command: "app rollback GROUP/web", want: "web 1 [new]"},
	{name: "promote", setup: []string{"apply web1.json", "apply canary.json"}, command: "app promote GROUP/web", want: "web 2 [kept]"},
	{name: "cancel", setup: []string{"apply web1.json", "apply canary.json"}, command: "app cancel GROUP/web", want: "web 1 [kept]"},
	{name: "delete", setup: []string{"apply stack1.yaml"}, command: "app delete --group --yes GROUP"},
	{
		name: "secret", setup: []string{"secret set GROUP/key --file=good1", "apply users.yaml"}, command: "secret set GROUP/key --file=good2",
		spansServers: true, want: "api 1 [new], web 1 [new]", reader: "web", file: "key", content: "good2",
	},
	{
		name: "compose-secret", setup: []string{"apply --compose=good1.yaml"}, command: "apply --compose=good2.yaml",
		spansServers: true, want: "web 1 [new]", reader: "web", file: "/run/secrets/key", content: "good2",
	},
	{
		name: "failed-compose-secret", setup: []string{"apply --compose=good1.yaml"}, command: "apply --rollback --compose=bad.yaml", status: 6,
		spansServers: true, want: "web 1 [new]", reader: "web", file: "/run/secrets/key", content: "good1",
	},
}

// killedFiles returns the files that killedCommands use, by name.
func killedFiles() map[string]string {
	// app returns a definition. A failing one never runs long enough to be ready.
	app := func(name string, build int, command, more string) string {
		minRunningTime := "100ms"
		if command == "false" {
			minRunningTime = "1h"
		}
		return fmt.Sprintf(`{"id": "/GROUP/%s", "cmd": %q, "cpus": 0.01, "mem": 32, "portDefinitions": [], "backoffSeconds": 0.1,
  "labels": {"TROUPE_MIN_RUNNING_TIME": %q}, "env": {"BUILD": "%d"}%s}`, name, command, minRunningTime, build, more)
	}
	group := func(apps ...string) string { return `{"id": "/GROUP", "apps": [` + strings.Join(apps, ", ") + "]}" }
	const (
		sleep    = "exec sleep 1000"
		addRow   = "trap 'sleep 0.5; exit' TERM; echo $BUILD >> data/rows; sleep 1000 & wait"
		volume   = `, "container": {"volumes": [{"containerPath": "data", "persistent": {"name": "data", "size": 16}}]}`
		secret   = `, "secrets": {"key": {"source": "GROUP/key"}}, "container": {"volumes": [{"containerPath": "key", "secret": "key"}]}`
		afterDB  = `, "dependencies": ["/GROUP/db"]`
		afterAPI = `, "dependencies": ["/GROUP/api"]`
	)
	files := map[string]string{
		"stack1.yaml":    group(app("db", 1, sleep, ""), app("api", 1, sleep, afterDB), app("web", 1, sleep, afterAPI)),
		"released.yaml":  group(app("db", 2, sleep, ""), app("api", 2, sleep, afterDB+`, "release": {"cmd": "echo $BUILD >> FOLDER/releases"}`), app("web", 1, sleep, afterAPI)),
		"db.yaml":        group(app("db", 1, addRow, volume)),
		"pg.yaml":        group(app("pg", 2, addRow, volume)),
		"failingpg.yaml": group(app("pg", 2, "false", volume)),
		"users.yaml":     group(app("api", 1, sleep, secret), app("web", 1, sleep, secret+afterAPI)),
		"web1.json":      app("web", 1, sleep, ""),
		"web2.json":      app("web", 2, sleep, ""),
		"canary.json":    app("web", 2, sleep, `, "upgradeStrategy": {"canary": {"instances": 1}}`),
		"failing.json":   app("web", 2, "false", ""),
	}
	for _, value := range []string{"good1", "good2", "bad"} {
		files[value] = value
		files[value+".yaml"] = `{name: GROUP, secrets: {key: {file: ./` + value + `}}, services: {web: {image: "IMAGE", init: true, secrets: [key],
  environment: [BUILD=1], command: "sh -c 'grep -q good /run/secrets/key && exec sleep 1000'", deploy: {update_config: {order: stop-first}},
  healthcheck: {test: [CMD, grep, -q, good, /run/secrets/key], start_period: 10m, start_interval: 1s, interval: 10m}, x-troupe: {backoffSeconds: 0.1}}}}`
	}
	return files
}

// Each command is killed after each of its requests that change something, and after the read that follows. The cluster then ends as
// without the kill; if the change spans servers, after one repetition.
func TestKilledCommands(t *testing.T) {
	hosttest.Slow(t, "failures")
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	c := startSharedCluster(t, binary)
	var cases sync.WaitGroup
	for _, command := range killedCommands {
		cases.Go(func() { // They mostly wait, so -parallel shouldn't limit them.
			t.Run(command.name, func(t *testing.T) {
				points := command.run(t, c, 0)
				if points == 0 {
					t.Fatal("the proxy has seen no change")
				}
				for point := 1; point <= points; point++ {
					command.run(t, c, point)
				}
			})
		})
	}
	cases.Wait()
}

// run kills the command at a point, of which the first is 1, and checks the result. It returns the number of points that the command
// has reached.
func (k killedCommand) run(t *testing.T, c *sharedCluster, point int) int {
	group, folder := fmt.Sprintf("%s-%d", k.name, point), t.TempDir()
	expand := strings.NewReplacer("GROUP", group, "FOLDER", folder, "IMAGE", c.image).Replace
	for name, content := range killedFiles() {
		write(t, filepath.Join(folder, name), expand(content))
	}
	for _, line := range k.setup {
		if got := (&killer{}).run(t, c, folder, expand(line)); got.status != 0 {
			t.Fatalf("%s: %v", expand(line), got)
		}
	}
	before, err := c.apps(group)
	if err != nil {
		t.Fatal(err)
	}

	proxy := &killer{point: point}
	got := proxy.run(t, c, folder, expand(k.command))
	what := fmt.Sprintf("%s, killed at point %d of %q", expand(k.command), point, proxy.points)
	if wasKilled := got.status < 0 && point > 0; wasKilled && k.spansServers {
		eventually(t, what, func() error { return c.checkNoOperation(group) }) // Until then, a repetition can be refused.
		if again := (&killer{}).run(t, c, folder, expand(k.command)); again.status != k.status {
			t.Fatalf("%s, and repeated: %v\nwant status %d", what, again, k.status)
		}
	} else if !wasKilled && got.status != k.status {
		t.Fatalf("%s: %v\nwant status %d", what, got, k.status)
	}
	eventually(t, what, func() error {
		apps, err := c.apps(group)
		if state := describeApps(apps, before); err == nil && state != k.want {
			return fmt.Errorf("the apps are %q, want %q", state, k.want)
		} else if err != nil {
			return err
		}
		if err := c.checkNoOperation(group); err != nil || k.reader == "" {
			return err
		}
		read := troupe(t, c.env(), "exec", group+"/"+k.reader, "--", "cat", expand(k.file))
		return errorUnless(read.stdout == k.content, read)
	})
	return len(proxy.points)
}

// describeApps returns the format of killedCommand.want.
func describeApps(apps, before []groupApp) string {
	var all []string
	for _, app := range apps {
		tasks := []string{}
		for _, task := range app.Tasks {
			switch {
			case task.State != "TASK_RUNNING":
				tasks = append(tasks, task.State)
			case slices.ContainsFunc(before, func(former groupApp) bool { return slices.Contains(former.Tasks, task) }):
				tasks = append(tasks, "kept")
			default:
				tasks = append(tasks, "new")
			}
		}
		slices.Sort(tasks)
		text := fmt.Sprint(path.Base(app.ID), " ", app.Env["BUILD"], " ", tasks)
		if len(app.Deployments) > 0 || len(tasks) != app.Instances {
			text += " incomplete"
		}
		all = append(all, text)
	}
	return strings.Join(all, ", ")
}

// checkNoOperation fails if an operation is in progress for a group.
func (c *sharedCluster) checkNoOperation(group string) error {
	var found struct {
		Operations []struct {
			ID, EndedAt string
			Parts       []struct{ Targets []struct{ ID string } }
		}
	}
	err := c.marathon.get("/v2/operations", &found)
	for _, operation := range found.Operations {
		if operation.EndedAt == "" && strings.Contains(fmt.Sprint(operation.Parts), "/"+group+"/") {
			return fmt.Errorf("the operation %s is in progress", operation.ID)
		}
	}
	return err
}

// killer is a proxy for the servers that kills one command. The server has then responded, and the command has not
// received the response.
type killer struct {
	// point is the number of the request in points after which the command is killed; 0 means none.
	point int
	// request, unless it is empty, begins a request after which the command is killed, once it has changed something.
	request string
	// server is killed with the command. It can be nil.
	server *daemon
	// env contains further variables of the command.
	env []string

	mu      sync.Mutex
	command *exec.Cmd
	// points contains the requests that have changed something, and the first read after each.
	points  []string
	changed bool // by the last request
}

// run runs a command line in a folder.
func (k *killer) run(t *testing.T, c *sharedCluster, folder, line string) result {
	master, marathon := k.serve(c.master), k.serve(c.marathon)
	defer master.Close()
	defer marathon.Close()
	var stdout, stderr bytes.Buffer
	command := exec.Command(binary, strings.Fields(line)...)
	command.Env = append(os.Environ(), "MESOS_MASTER="+master.Listener.Addr().String(), "MARATHON_URL="+marathon.URL)
	command.Env = append(command.Env, k.env...)
	if c.chronos != nil {
		chronos := k.serve(c.chronos)
		defer chronos.Close()
		command.Args = append(command.Args, "--chronos="+chronos.URL)
	}
	command.Dir, command.Stdout, command.Stderr = folder, &stdout, &stderr
	k.mu.Lock()
	k.command = command
	err := command.Start()
	k.mu.Unlock()
	if err != nil {
		t.Fatal(err)
	}
	timer := time.AfterFunc(patience, func() { command.Process.Kill() })
	command.Wait()
	if !timer.Stop() {
		t.Fatalf("%s has not exited: %s%s", line, &stdout, &stderr)
	}
	return result{stdout.String(), stderr.String(), command.ProcessState.ExitCode()}
}

func (k *killer) serve(server *daemon) *httptest.Server {
	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		proxy := reverseproxy.To(&url.URL{Scheme: "http", Host: server.address})
		proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
		proxy.ModifyResponse = func(response *http.Response) error {
			if isDryRun := r.URL.Path == "/v2/operations" && response.StatusCode == http.StatusNoContent; !isDryRun {
				k.count(r.Method+" "+r.URL.RequestURI(), isChange(r) && response.StatusCode < http.StatusMultipleChoices)
			}
			return nil
		}
		proxy.ServeHTTP(w, r)
	}))
}

// isChange reports whether a request asks for a change. These commands only read with the calls of /api/v1.
func isChange(r *http.Request) bool {
	return r.Method != http.MethodGet && r.URL.Path != "/api/v1" && !strings.HasSuffix(r.URL.Path, "/plan") && !r.URL.Query().Has("dry_run")
}

// count is called before each response.
func (k *killer) count(request string, changes bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if changes || k.changed {
		if k.points = append(k.points, request); len(k.points) == k.point {
			k.command.Process.Kill()
		}
	}
	if k.request != "" && k.points != nil && strings.HasPrefix(request, k.request) {
		k.command.Process.Kill()
		if k.server != nil {
			k.server.kill(syscall.SIGKILL)
		}
	}
	k.changed = changes
}
