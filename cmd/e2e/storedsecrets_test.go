package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/cluster/zookeeper/zktest"
	"github.com/troupe-project/troupe/isolation/docker/dockertest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// secretCluster is a cluster with Marathon and Chronos in which a user works with secrets and files.
type secretCluster struct {
	t *testing.T
	// dir contains the work directories and recordings, and files the user's definitions.
	dir, files                       string
	masters                          string
	master, agent, marathon, chronos *daemon
	// env contains further variables for commands.
	env []string
	// printed is the output of all commands.
	printed strings.Builder
}

func newSecretCluster(t *testing.T) *secretCluster {
	c := &secretCluster{t: t, dir: processtest.TempDir(t), files: processtest.TempDir(t)}
	hosttest.LetOthersIn(t, c.dir)
	return c
}

// own returns the flags for the directories of a daemon.
func (c *secretCluster) own(name string) []string {
	return []string{"--work_dir=" + filepath.Join(c.dir, name), "--trace=" + filepath.Join(c.dir, "trace", name)}
}

func (c *secretCluster) startSingleMaster() {
	c.master = start(c.t, "master", append(c.own("master"), "--allocation_interval=10ms", "--service_principals=ops")...)
	c.masters = c.master.address
}

func (c *secretCluster) startAgent(args ...string) {
	c.agent = start(c.t, "agent", slices.Concat(c.own("agent"), args, []string{"--master=" + c.masters, "--registration_backoff_factor=10ms",
		"--resources=cpus:4;mem:2048;disk:2048;ports:[31000-31100]", "--runtime_dir=" + filepath.Join(c.dir, "run")})...)
}

// startService starts Marathon or Chronos, and waits until the master forwards requests to it.
func (c *secretCluster) startService(name string, flags ...string) *daemon {
	d := start(c.t, name, slices.Concat(c.own(name), []string{"--master=" + c.masters, "--mesos_authentication_principal=ops"}, flags)...)
	c.await(map[string]string{"marathon": "app list", "chronos": "job list"}[name], "")
	return d
}

// try runs a command line without quotes in the user's folder.
func (c *secretCluster) try(input, line string) result {
	c.t.Helper()
	var stdout, stderr bytes.Buffer
	command := exec.CommandContext(c.t.Context(), binary, strings.Fields(line)...)
	command.Env, command.Dir = slices.Concat(os.Environ(), []string{"MESOS_MASTER=" + c.masters}, c.env), c.files
	command.Stdin, command.Stdout, command.Stderr = strings.NewReader(input), &stdout, &stderr
	if err := command.Run(); command.ProcessState == nil {
		c.t.Fatal(err)
	}
	c.printed.WriteString(stdout.String() + stderr.String())
	return result{stdout.String(), stderr.String(), command.ProcessState.ExitCode()}
}

// run expects an exit status and texts in the output.
func (c *secretCluster) run(status int, input, line string, want ...string) string {
	c.t.Helper()
	got := c.try(input, line)
	if got.status != status || slices.ContainsFunc(want, func(text string) bool { return !strings.Contains(got.stdout+got.stderr, text) }) {
		c.t.Fatalf("troupe %s: want status %d and %q:\n%v", line, status, want, got)
	}
	return got.stdout + got.stderr
}

// await repeats a command until it succeeds and prints a text.
func (c *secretCluster) await(line, want string) {
	c.t.Helper()
	eventually(c.t, "troupe "+line+" prints "+want, func() error {
		if got := c.try("", line); got.status != 0 || !strings.Contains(got.stdout, want) {
			return errors.New(got.String())
		}
		return nil
	})
}

func (c *secretCluster) write(name, content string) {
	c.t.Helper()
	path := filepath.Join(c.files, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		c.t.Fatal(err)
	}
	write(c.t, path, content)
}

// tasks returns the IDs of an app's tasks.
func (c *secretCluster) tasks(id string) []string {
	c.t.Helper()
	var answer struct{ App marathonApp }
	if err := c.marathon.get("/v2/apps"+id, &answer); err != nil {
		c.t.Fatal(err)
	}
	return answer.App.taskIDs()
}

// outdated returns the number of tasks that are older than the value of a secret.
func (c *secretCluster) outdated(name string) (n int) {
	c.t.Helper()
	var list []struct{ Users []struct{ Outdated int } }
	if err := json.Unmarshal([]byte(c.run(0, "", "secret list -o json "+name)), &list); err != nil || len(list) != 1 {
		c.t.Fatalf("%v, %v", list, err)
	}
	for _, user := range list[0].Users {
		n += user.Outdated
	}
	return n
}

// checkAbsent fails if a value is in a file of the cluster or the user, in a log, or in the output of a command.
func (c *secretCluster) checkAbsent(value string) {
	c.t.Helper()
	texts := map[string]string{"the output of commands": c.printed.String()}
	for _, d := range []*daemon{c.master, c.agent, c.marathon, c.chronos} {
		if d != nil {
			texts["the log of "+d.name] = d.log.String()
		}
	}
	for _, root := range []string{c.dir, c.files} {
		filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Type().IsRegular() {
				content, _ := os.ReadFile(path) // Daemons may remove files.
				texts[path] = string(content)
			}
			return nil
		})
	}
	for place, text := range texts {
		if strings.Contains(text, value) {
			c.t.Errorf("%s contains the value %s", place, value)
		}
	}
}

// Tasks print only the length of a value, so that it doesn't reach their logs. The check appends it to a file.
const secretShop = `id: /shop
apps:
  - id: web
    cmd: '[ ${#PASSWORD} -gt 3 ] && echo "length ${#PASSWORD}" && exec sleep 1000'
    cpus: 0.1
    mem: 32
    backoffSeconds: 0
    secrets: {db: {source: shop/db}}
    env: {PASSWORD: {secret: db}}
    healthChecks:
      - {protocol: COMMAND, command: {value: 'echo ${#PASSWORD} >> CHECKS'}, delaySeconds: 1, intervalSeconds: 1, timeoutSeconds: 0.9, maxConsecutiveFailures: 0}
jobs:
  - name: report
    schedule: 0 0 1 1 *
    command: echo "length ${#PASSWORD}"
    environmentVariables: [{name: PASSWORD, secret: shop/db}]
`

// The life of a secret on a single master, from the first plan to its deletion.
func TestStoredSecrets(t *testing.T) {
	t.Parallel()
	c := newSecretCluster(t)
	c.startSingleMaster()
	c.startAgent()
	c.master.awaitAgents(1)
	c.marathon, c.chronos = c.startService("marathon"), c.startService("chronos")
	checks := filepath.Join(c.files, "checks")
	awaitChecks := func(length string) {
		t.Helper()
		os.Remove(checks)
		eventually(t, "checks see a value of length "+length, func() error {
			if content, _ := os.ReadFile(checks); !strings.HasSuffix(string(content), length+"\n"+length+"\n") {
				return fmt.Errorf("they have written %q", content)
			}
			return nil
		})
	}
	const first, second = "first-Zq81", "the-second-Xw27"

	c.write("shop.yaml", strings.Replace(secretShop, "CHECKS", checks, 1))
	c.run(1, "", "plan shop.yaml", "shop.yaml:8: app /shop/web: the secret shop/db doesn't exist; create it with: troupe secret set shop/db", "shop.yaml:16: job report")
	c.run(1, "\n", "secret set shop/db", "the value is empty")
	c.run(1, strings.Repeat("x", 64<<10+1), "secret set shop/db", "limit of 64 KB")
	c.run(0, first+"\n", "secret set shop/db", "secret shop/db: created")
	c.run(0, "", "apply shop.yaml", "app /shop/web: running")
	c.await("app logs shop/web", "length 10")
	c.run(0, "", "job run report")
	c.await("job logs report", "length 10")
	c.run(0, "", "execute --name=probe --group=/shop --env_secret=P=shop/db --command=true") // The master decides by the name, also in a replay.

	// Another group gets the secret neither by a plan nor by a launch.
	blog := `{"id": "/blog/web", "cmd": "sleep 1000", "cpus": 0.1, "mem": 32, "secrets": {"db": {"source": "shop/db"}}, "env": {"P": {"secret": "db"}}}`
	c.write("blog.json", blog)
	c.run(1, "", "plan blog.json", "blog.json:1: app /blog/web: the secret shop/db is only for apps and jobs in /shop")
	c.run(6, "", "app run --file=blog.json", "the secret shop/db is only for apps and jobs in /shop")
	c.run(0, "", "app delete --force blog/web")
	c.master.request("GET", "/secrets/shop/db", "", http.StatusForbidden, nil)
	task := fmt.Sprintf(`{"name": "shop/db", "agent_id": %q, "task_id": %q}`, agentIDs(t, c.master)[0], c.tasks("/shop/web")[0])
	c.master.request("POST", "/secret-values", task, http.StatusServiceUnavailable, nil) // without the agent's token

	// Without a restart, as after an interruption, the task and its checks keep the old value until the command is repeated.
	c.run(0, second, "secret set shop/db --no_restart", "changed")
	if n := c.outdated("shop/db"); n != 1 {
		t.Errorf("%d tasks are outdated, want 1", n)
	}
	awaitChecks("10")
	c.run(0, second, "secret set shop/db", "unchanged", "app /shop/web: restarted")
	awaitChecks("15")
	serving := c.tasks("/shop/web")
	if printed := c.run(0, second, "secret set shop/db", "unchanged"); strings.Contains(printed, "restarted") || c.outdated("shop/db") != 0 {
		t.Errorf("the same value restarts current tasks: %s", printed)
	}

	c.run(6, "bad", "secret set shop/db", "The old instance still serves", "troupe secret rollback shop/db")
	if now := c.tasks("/shop/web"); !slices.Contains(now, serving[0]) {
		t.Errorf("after a wrong value the tasks are %v, want %v among them", now, serving)
	}
	c.run(0, "", "secret rollback shop/db", "rolled back", "app /shop/web: restarted")
	c.run(0, "", "secret rollback shop/db", "already rolled back")
	serving = c.tasks("/shop/web")

	// Checks continue without a master. An agent that restarts meanwhile postpones them.
	c.master.kill(syscall.SIGKILL)
	awaitChecks("15")
	c.agent.kill(syscall.SIGKILL)
	c.agent.restart()
	eventually(t, "the agent postpones a check", func() error {
		if !strings.Contains(c.agent.log.String(), "postponed a check") {
			return errors.New("not in its log")
		}
		return nil
	})
	c.master.restart()
	awaitChecks("15")
	if now := c.tasks("/shop/web"); !slices.Equal(now, serving) {
		t.Errorf("after the restarts the tasks are %v, want %v", now, serving)
	}

	c.await("app list", "/shop/web")
	c.await("job list", "report")
	c.run(0, "", "backup first.backup", "state of marathon", "state of chronos", "troupe secret export-key")
	c.run(0, "", "secret export-key data.key")
	c.run(0, "", "secret export-key data.key")
	c.run(1, "", "secret export-key shop.yaml", "already exists")
	if printed := c.run(0, "", "backup second.backup"); strings.Contains(printed, "warning") {
		t.Errorf("a backup after the export of the key: %s", printed)
	}
	c.run(0, "", "export --dir=exported")

	c.run(5, "", "secret delete shop/db", "is used by /shop/web, job report")
	c.master.request("DELETE", "/secrets/shop/db", "", http.StatusConflict, nil)
	c.run(0, "", "secret delete --force shop/db", "deleted")
	c.run(0, "", "trouble", "warning: app /shop/web uses the secret shop/db, which no longer exists", "next: troupe secret set shop/db")
	c.run(0, second, "secret set shop/db", "created")
	if printed := c.run(0, "", "trouble"); strings.Contains(printed, "no longer exists") {
		t.Errorf("after the secret was set again: %s", printed)
	}
	c.run(0, "", "app delete shop/web")
	c.run(0, "", "job delete report")
	c.run(0, "", "secret delete shop/db", "deleted")
	c.run(3, "", "secret delete shop/db", "no secret shop/db")

	for _, d := range []*daemon{c.marathon, c.chronos, c.agent, c.master} {
		d.kill(syscall.SIGTERM)
	}
	c.run(0, "", "trace replay "+filepath.Join(c.dir, "trace"), "identical")
	c.run(0, "", "trace show "+filepath.Join(c.dir, "trace"), "change_secrets") // in case recordings are compressed
	c.checkAbsent(first)
	c.checkAbsent(second)
}

// Files, secrets and a registry's password reach an app, a job and a pod, whose user is not root.
const filesShop = `id: /shop
apps:
  - id: web
    cmd: 'stat -c "%n %a %u" /etc/web.conf /etc/site/* /run/db && cat /etc/web.conf && wc -c < /run/db && exec sleep 1000'
    cpus: 0.1
    mem: 32
    secrets: {db: {source: shop/db}, pull: {source: shop/pull}}
    healthChecks: [{protocol: COMMAND, command: {value: 'true'}, delaySeconds: 0, intervalSeconds: 1, timeoutSeconds: 0.9, maxConsecutiveFailures: 0}]
    container:
      type: DOCKER
      docker: {image: "IMAGE", pullConfig: {secret: pull}}
      volumes:
        - {containerPath: /etc/web.conf, file: ./web.conf}
        - {containerPath: /etc/site, file: ./site, permissions: 0555}
        - {containerPath: /run/db, secret: db}
        - {containerPath: relative.conf, content: text}
pods:
  - id: pair
    secrets: {db: {source: shop/db}, pull: {source: shop/pull}}
    volumes: [{name: conf, content: "of the pod\n"}, {name: db, secret: db}]
    containers:
      - name: one
        resources: {cpus: 0.1, mem: 32}
        image: {kind: DOCKER, id: "IMAGE", pullConfig: {secret: pull}}
        exec: {command: {shell: 'grep -q "of the pod" /etc/conf && test -s /run/db && exec sleep 1000'}}
        healthCheck: {exec: {command: {shell: 'test -s /run/db'}}, delaySeconds: 0, intervalSeconds: 1, timeoutSeconds: 0.9, maxConsecutiveFailures: 0}
        volumeMounts: [{name: db, mountPath: /run/db}, {name: conf, mountPath: /etc/conf}]
jobs:
  - name: report
    schedule: 0 0 1 1 *
    command: cat /etc/web.conf && wc -c < /run/db
    container:
      image: "IMAGE"
      forcePullImage: true
      pullConfig: {secret: shop/pull}
      volumes: [{containerPath: /etc/web.conf, file: web.conf}, {containerPath: /run/db, secret: shop/db}]
`

func TestFilesWithoutDocker(t *testing.T) {
	t.Parallel()
	hosttest.NeedRoot(t, "to unpack and mount images")
	useFiles(t, newSecretCluster(t), nil)
}

func TestFilesInDocker(t *testing.T) {
	hosttest.Slow(t, "apps")
	t.Parallel()
	c := newSecretCluster(t)
	c.dir, _, _ = hosttest.FreezableDisk(t, 1024) // In memory, the agent may keep secrets in its runtime directory.
	hosttest.LetOthersIn(t, c.dir)
	processtest.EndAllIn(t, c.dir)
	useFiles(t, c, dockertest.Start(t))
}

func useFiles(t *testing.T, c *secretCluster, engine *dockertest.Engine) {
	const password, value = "pull-Lk39", "value-Pm62"
	registry := imagetest.Serve(t, func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if user, given, _ := r.BasicAuth(); user != "ci" || given != password {
				w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
				w.WriteHeader(http.StatusUnauthorized)
				return
			}
			next.ServeHTTP(w, r)
		})
	})
	host := strings.TrimPrefix(registry.URL, "http://")
	users := imagetest.Layer(t, imagetest.Folder("etc"), imagetest.File("etc/passwd", "root:x:0:0::/:/bin/sh\nweb:x:1234:1234::/:/bin/sh\n"))
	image := registry.PushAs("ci", password, "private:1", imagetest.Image(t, v1.Config{User: "web", Env: []string{"PATH=/bin"}}, imagetest.Busybox(t), users))
	c.startSingleMaster()
	flags := []string{"--isolation=posix/cpu,posix/mem,filesystem/linux,docker/runtime,volume/secret", "--image_providers=docker"}
	if engine != nil {
		engine.Reach(host)
		flags = append(flags, "--containerizers=docker,mesos", "--docker_socket="+engine.Socket)
	}
	c.startAgent(flags...)
	c.master.awaitAgents(1)
	c.marathon, c.chronos = c.startService("marathon"), c.startService("chronos")

	c.run(0, password+"\n", "secret set shop/pull --user=ci --registry="+host)
	c.run(0, value+"\n", "secret set shop/db --file=-")
	c.write("shop/shop.yaml", strings.NewReplacer("IMAGE", image, "stat -c", "busybox stat -c", "wc -c", "busybox wc -c", "grep -q", "busybox grep -q").Replace(filesShop))
	c.write("shop/web.conf", "workers 2\nport 80\n")
	c.write("shop/site/rules.yaml", "groups: [not, a, definition]\n")
	c.write("shop/site/empty", "")
	c.run(0, "", "apply shop", "app /shop/web: running", "pod /shop/pair: running")
	c.await("app logs shop/web", "/etc/web.conf 444 1234\n/etc/site/empty 555 1234\n/etc/site/rules.yaml 555 1234\n/run/db 400 1234\nworkers 2\nport 80\n11\n")
	c.run(1, "", "cat shop/web relative.conf", "no such file") // The sandbox has only its empty mount point.
	c.run(3, "", "cp shop/web:relative.conf copy", "no such file")
	c.run(0, "", "job run report")
	c.await("job logs report", "workers 2\nport 80\n11\n")
	c.run(0, "", "secret list", "/shop/pair, /shop/web")
	c.checkAbsent(value)
	c.checkAbsent(password)

	c.write("shop/web.conf", "workers 4\nport 80\n")
	c.run(0, "", "plan shop", "1 instance is replaced", "file /etc/web.conf", "-workers 2\n", "+workers 4\n", "0 to create, 2 to change")
	c.run(0, "", "apply shop", "app /shop/web: running")
	c.await("app logs shop/web", "workers 4")
	c.run(0, "", "app rollback shop/web")
	c.run(0, "", "export --dir=exported", "exported/apps/shop/web_files/web.conf", "exported/jobs/report_files/web.conf")
	if restored := string(readFile(t, filepath.Join(c.files, "exported/apps/shop/web_files/web.conf"))); restored != "workers 2\nport 80\n" {
		t.Errorf("after the rollback the file is %q", restored)
	}
	c.run(0, "", "plan exported", "nothing to change")
	c.run(0, "another", "secret set shop/db", "pod /shop/pair: restarted", "app /shop/web: restarted")

	c.write("shop/web.conf", strings.Repeat("x", 256<<10+1))
	c.run(1, "", "plan --offline shop", "shop/shop.yaml:13: app /shop/web:", "256 KB", "an image or a volume")
	c.run(0, "", "app delete shop/web")
	c.marathon.request("DELETE", "/v2/pods/shop/pair", "", http.StatusAccepted, nil)
	eventually(t, "the tasks have stopped", func() error {
		if list := c.run(0, "", "secret list"); strings.Contains(list, "/shop/") {
			return errors.New(list)
		}
		return nil
	})
}

// With a quorum and with ZooKeeper, the next leading master delivers the secrets, if the masters share a key.
func TestSecretsAfterFailover(t *testing.T) {
	t.Parallel()
	for name, startMasters := range electorates {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newSecretCluster(t)
			c.write("masters.key", strings.Repeat("random", 8))
			e := startMasters(t, c.dir, "--service_principals=ops", "--secrets_key="+filepath.Join(c.files, "masters.key"))
			c.masters = e.zk
			c.startAgent()
			leader := e.leader()
			c.marathon = c.startService("marathon")
			eventually(t, "the masters accept a secret", func() error { // when they know each other's versions
				if got := c.try("a value", "secret set shop/db"); got.status != 0 {
					return errors.New(got.String())
				}
				return nil
			})
			leader.kill(syscall.SIGKILL)
			c.await("app list", "")
			c.await("app run --file="+c.lengthApp("/shop/web"), "")
			c.await("app logs shop/web", "length 7")
			c.run(0, "", "app delete shop/web")
		})
	}
}

// lengthApp writes an app that prints the length of shop/db, and returns the name of its file.
func (c *secretCluster) lengthApp(id string) string {
	c.write("length.json", fmt.Sprintf(`{"id": %q, "cmd": "echo length ${#P}; exec sleep 1000", "cpus": 0.1, "mem": 32, "maxLaunchDelaySeconds": 1,
		"secrets": {"db": {"source": "shop/db"}}, "env": {"P": {"secret": "db"}}}`, id))
	return "length.json"
}

// electorates starts three masters with each kind of election.
var electorates = map[string]func(t *testing.T, dir string, args ...string) *electorate{
	"quorum": startQuorumWith,
	"ZooKeeper": func(t *testing.T, dir string, args ...string) *electorate {
		return startCandidates(t, dir, "60secs", zktest.Start(t, 1), 3, args...)
	},
}

// startQuorumWith starts three masters with a built-in quorum.
func startQuorumWith(t *testing.T, dir string, args ...string) *electorate {
	ports := []string{freePort(t), freePort(t), freePort(t)}
	e := &electorate{t: t, zk: "127.0.0.1:" + strings.Join(ports, ",127.0.0.1:")}
	for _, port := range ports {
		d := asDaemon(t, "master", append([]string{"master", "--masters=" + e.zk, "--ip=127.0.0.1", "--hostname=127.0.0.1", "--port=" + port,
			"--work_dir=" + filepath.Join(dir, "master-"+port), "--allocation_interval=10ms"}, args...))
		d.address = "127.0.0.1:" + port
		d.restart()
		e.masters = append(e.masters, d)
	}
	return e
}

// A single master's backup is restored on a quorum with another key. Until it has the data key, only apps without secrets
// start. The backup also contains the revisions of projects.
func TestRestoreWithoutDataKey(t *testing.T) {
	t.Parallel()
	c := newSecretCluster(t)
	c.startSingleMaster()
	c.marathon = c.startService("marathon")
	c.run(0, "a value", "secret set shop/db")
	c.run(0, "", "app run --detach --file="+c.lengthApp("/shop/web"))
	c.chronos = c.startService("chronos")
	commitJobRevisions(c, c.marathon, c.chronos)
	c.run(0, "", "backup cluster.backup", "state of marathon")
	c.chronos.kill(syscall.SIGKILL)
	c.run(0, "", "secret export-key data.key")
	c.marathon.kill(syscall.SIGKILL)
	c.master.kill(syscall.SIGKILL)

	c.write("masters.key", strings.Repeat("random", 8))
	e := startQuorumWith(t, c.dir, "--service_principals=ops", "--secrets_key="+filepath.Join(c.files, "masters.key"))
	c.masters = e.zk
	e.leader()
	c.await("secret export-key other.key", "data key")
	restore := "restore cluster.backup --force --masters=" + e.zk
	c.run(1, "", restore+" --data_key=other.key", "nothing was changed", "but the backup needs")
	c.run(0, "", restore, "warning: tasks with secrets can't start")
	c.startAgent()
	c.marathon = start(t, "marathon", "--master="+c.masters, "--mesos_authentication_principal=ops")
	c.chronos = start(t, "chronos", "--master="+c.masters, "--mesos_authentication_principal=ops")
	c.await("app run plain --command=sleep${IFS}1000 --cpus=0.1 --mem=32", "")
	eventually(t, "trouble names the key", func() error {
		if got := c.try("", "trouble"); !strings.Contains(got.stdout, "lacks the data key") || !strings.Contains(got.stdout, "troupe secret import-key") {
			return errors.New(got.String())
		}
		return nil
	})
	c.run(5, "new", "secret set shop/other", "troupe secret import-key")
	c.run(5, "", "secret import-key other.key", "but the secrets of this cluster need")
	c.run(0, "", "secret import-key data.key", "imported")
	c.await("app logs shop/web", "length 7")
	checkJobRevisions(c)
	c.run(0, "", "app delete --force shop/web")
	c.run(0, "", "app delete plain")
}

// A value that is still being deployed may work, so a second change must not discard it.
func TestSecretChangedDuringRestart(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := newSecretCluster(t)
	c.startSingleMaster()
	c.startAgent()
	c.marathon = c.startService("marathon")
	c.run(0, "first", "secret set shop/db")
	c.write("web.yaml", `{id: /shop/web, cmd: sleep 1000, cpus: 0.1, mem: 32, secrets: {db: {source: shop/db}}, env: {P: {secret: db}},
  healthChecks: [{protocol: COMMAND, command: {value: 'test $P != slow'}, intervalSeconds: 2, timeoutSeconds: 1, gracePeriodSeconds: 1000}]}`)
	c.run(0, "", "apply web.yaml")
	c.run(6, "slow", "secret set shop/db --timeout=1ms", "no progress")
	c.run(5, "third", "secret set shop/db", "the secret was not changed", "--force")
	c.run(0, "slow", "secret set shop/db --no_restart", "unchanged")
	c.run(0, "third", "secret set shop/db --force", "secret shop/db: changed", "restarted")
	c.run(0, "", "secret rollback shop/db --no_restart", "rolled back")
	c.run(0, "first", "secret set shop/db --no_restart", "unchanged")
}

// Marathon restarts the users of a secret in one operation. A wrong value reaches only the first, and the restarts continue
// without the command.
func TestRestartOfSecretUsers(t *testing.T) {
	t.Parallel()
	c := newSecretCluster(t)
	c.startSingleMaster()
	c.startAgent()
	c.marathon = c.startService("marathon")
	c.run(0, "first", "secret set shop/db")
	c.write("shop.yaml", `{id: /shop, apps: [&a {id: a, cmd: 'test $P != bad && exec sleep 1000', cpus: 0.1, mem: 32, maxLaunchDelaySeconds: 1,
  secrets: {db: {source: shop/db}}, env: {P: {secret: db}}, labels: {TROUPE_MIN_RUNNING_TIME: 1s}, dependencies: [b]}, {<<: *a, id: b, dependencies: []}]}`)
	c.run(0, "", "apply shop.yaml")
	before := c.tasks("/shop/a")
	c.run(6, "bad", "secret set shop/db", "/shop/b: failed", "Not restarted yet: /shop/b, /shop/a")
	if now := c.tasks("/shop/a"); !slices.Equal(now, before) {
		t.Errorf("the wrong value has reached /shop/a: its tasks are %v, want %v", now, before)
	}
	c.run(0, "", "secret rollback shop/db", "app /shop/b: restarted\napp /shop/a: restarted")
	c.run(6, "second", "secret set shop/db --timeout=1ms", "no progress")
	eventually(t, "all instances have the new value", func() error {
		if n := c.outdated("shop/db"); n > 0 {
			return fmt.Errorf("%d tasks are outdated", n)
		}
		return nil
	})
}
