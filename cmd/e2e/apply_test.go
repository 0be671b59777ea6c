package e2e

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// applied runs troupe plan, apply and export against a cluster with Marathon and Chronos.
type applied struct {
	t                 *testing.T
	folder            string
	env               []string
	marathon, chronos *daemon
}

func startApplied(t *testing.T) *applied {
	master, _ := cluster(t, 2)
	env := []string{"MESOS_MASTER=" + master.address} // The commands find Marathon and Chronos through the master.
	if got := troupe(t, env, "app", "list"); got.status != 1 || !strings.Contains(got.stderr, "has no active framework named marathon") {
		t.Errorf("apps of a cluster without Marathon: %v", got)
	}
	a := &applied{t: t, folder: t.TempDir(), env: env, marathon: startMarathon(t, master), chronos: start(t, "chronos", "--master="+master.address, "--work_dir="+processtest.TempDir(t))}
	awaitService := func(list ...string) {
		eventually(t, "the service for "+list[0], func() error {
			if got := troupe(t, env, list...); got.status != 0 {
				return errors.New(got.stderr)
			}
			return nil
		})
	}
	awaitService("app", "list")
	awaitService("job", "list")
	return a
}

func (a *applied) write(name, content string) {
	a.t.Helper()
	path := filepath.Join(a.folder, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		a.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
		a.t.Fatal(err)
	}
}

// run expects a status and texts in the output. The last argument is a file or folder.
func (a *applied) run(status int, want []string, args ...string) {
	a.t.Helper()
	args[len(args)-1] = filepath.Join(a.folder, args[len(args)-1])
	got := troupe(a.t, a.env, args...)
	for _, text := range want {
		if !strings.Contains(got.stdout+got.stderr, strings.ReplaceAll(text, "FOLDER", a.folder)) {
			a.t.Errorf("troupe %v lacks %q:\n%v", args, text, got)
		}
	}
	if got.status != status {
		a.t.Errorf("troupe %v: status %d, want %d:\n%v", args, got.status, status, got)
	}
}

func (a *applied) app(id string) (found marathonDefinition) {
	a.t.Helper()
	var answer struct{ App marathonDefinition }
	if err := a.marathon.get("/v2/apps"+id, &answer); err != nil {
		a.t.Fatal(err)
	}
	return answer.App
}

type marathonDefinition struct {
	Cmd, Version string
	Instances    int
	Mem          float64
	Env, Labels  map[string]string
}

const shopFile = `id: /shop
apps:
  - {id: web, cmd: 'exec sleep ${HOME:+1000} $PORT0', instances: 3, cpus: 0.1, mem: 64, env: {TAG: "${var.tag:-1.4}", PORT: 8080}, labels: {team: a}}
  - {id: db, cmd: exec sleep 1000, cpus: 0.1, mem: 32}
jobs:
  - {name: report, schedule: 30 2 * * *, command: report}
  - {name: mail, parents: [report], command: mail}
`

// The files describe apps and jobs completely: what they leave out gets its default, and what the cluster has since
// gained is removed on request.
func TestApply(t *testing.T) {
	t.Parallel()
	a := startApplied(t)
	a.write("shop/shop.yaml", shopFile)
	a.run(0, []string{"+ app /shop/web", "+ job mail", "4 to create, 0 to change, 0 to remove"}, "plan", "shop")
	a.run(2, nil, "plan", "--detailed-exitcode", "shop")
	a.run(0, []string{"app /shop/web: running", "job report: created"}, "apply", "shop")
	a.run(0, []string{"nothing to change"}, "apply", "shop")
	if web := a.app("/shop/web"); web.Cmd != "exec sleep ${HOME:+1000} $PORT0" || web.Env["PORT"] != "8080" || web.Env["TAG"] != "1.4" {
		t.Errorf("the app is %+v", web)
	}
	before := a.app("/shop/web").Version
	a.run(0, []string{"nothing to change"}, "apply", "shop")
	if after := a.app("/shop/web").Version; after != before {
		t.Errorf("the same file led to version %s after %s", after, before)
	}

	// Whoever scales the app keeps its number of instances, until the file has another one.
	appCommand(t, &daemon{address: a.env[0][len("MESOS_MASTER="):]}, a.marathon)(0, "", "scale", "shop/web", "4")
	a.run(0, []string{"keeps 4 instances"}, "plan", "--detailed-exitcode", "shop")
	a.run(0, []string{"instances  4 → 3"}, "plan", "--instances=file", "shop")
	a.run(0, []string{"env.TAG  1.4 → 1.5", "4 instances are replaced"}, "apply", "--var=tag=1.5", "shop")
	a.run(0, []string{"env.TAG  1.5 → 1.6"}, "apply", "--var=tag=1.6", "shop")
	if web := a.app("/shop/web"); web.Instances != 4 {
		t.Errorf("%d instances after two changes of the image", web.Instances)
	}
	a.write("shop/shop.yaml", strings.NewReplacer("instances: 3", "instances: 5", ", labels: {team: a}", "", "mem: 64, ", "", "exec sleep 1000,", "exec sleep 999,").Replace(shopFile))
	a.run(0, []string{"instances    4 → 5", "labels.team  a → none", "mem          64 → 128"}, "apply", "--var=tag=1.6", "shop")
	if web := a.app("/shop/web"); web.Instances != 5 || web.Mem != 128 || len(web.Labels) > 0 {
		t.Errorf("the app is %+v, without the removed fields", web)
	}

	a.write("shop/shop.yaml", "id: /shop\napps:\n  - {id: db, cmd: exec sleep 999, cpus: 0.1, mem: 32}\n")
	a.run(0, []string{"app /shop/web  not in any file; --prune removes it", "nothing to change"}, "apply", "shop")
	a.run(0, []string{"- app /shop/web", "- job mail", "- job report", "app /shop/web: removed"}, "apply", "--prune", "shop")
	a.write("shop/pair.yaml", "id: /shop/pair\ncontainers: [{name: a, exec: {command: {shell: exec sleep 1000}}, resources: {cpus: 0.1, mem: 32}}]\n")
	a.write("shop/large.yaml", "{id: /shop/zlarge, cmd: exec sleep 1000, cpus: 1000, mem: 32}\n")
	a.run(0, []string{"pod /shop/pair: deploying"}, "apply", "--detach", "shop")
	if err := errors.Join(os.Remove(filepath.Join(a.folder, "shop/pair.yaml")), os.Remove(filepath.Join(a.folder, "shop/large.yaml"))); err != nil {
		t.Fatal(err)
	}
	a.run(0, []string{"pod /shop/pair: removed", "app /shop/zlarge: removed"}, "apply", "--prune", "shop")
	a.write("empty/shop.yaml", "id: /shop\napps: []\n")
	a.run(1, []string{"no definitions in FOLDER/empty; if that is intended, set --allow-empty"}, "apply", "--prune", "empty")
	a.run(0, []string{"nothing to change"}, "apply", "shop")
}

// An app that fails ends the wait for those that depend on it. Its fix replaces the deployment, and completes theirs. A
// rollback includes them.
func TestApplyFixesDependency(t *testing.T) {
	t.Parallel()
	a := startApplied(t)
	const shop = `id: /shop
apps:
  - {id: api, cmd: "exec sleep ${var.api:-1000}", cpus: 0.1, mem: 32, dependencies: [db]}
  - {id: db, cmd: "${var.db}", cpus: 0.1, mem: 32, backoffSeconds: 0, healthChecks: [{protocol: COMMAND, command: {value: test -e up}, delaySeconds: 0, intervalSeconds: 0.1}]}
`
	a.write("shop.yaml", shop)
	a.run(6, []string{"/shop/db: failed", "/shop/api: not complete"}, "apply", "--var=db=exit 1", "shop.yaml")
	a.run(0, []string{"app /shop/api: running", "app /shop/db: running"}, "apply", "--var=db=touch up; exec sleep 1000", "shop.yaml")
	settled(t, a.marathon, "/shop/api", 1)

	a.run(6, []string{"together with /shop/db. Restored version"}, "apply", "--rollback", "--var=db=exit 1", "--var=api=999", "shop.yaml")
	a.run(0, []string{"nothing to change"}, "apply", "--var=db=touch up; exec sleep 1000", "shop.yaml")
}

// The same applies to a pod.
func TestApplyFixesPod(t *testing.T) {
	t.Parallel()
	a := startApplied(t)
	a.write("shop.yaml", `{id: /shop/api, cmd: exec sleep 1000, cpus: 0.1, mem: 32, dependencies: [/shop/db]}
---
id: /shop/db
scheduling: {backoff: {backoff: 0.01}}
containers:
  - name: db
    resources: {cpus: 0.1, mem: 32}
    exec: {command: {shell: "${var.db}"}}
    healthCheck: {exec: {command: {shell: test -e up}}, delaySeconds: 0, intervalSeconds: 0.1}
`)
	a.run(6, []string{"/shop/db: failed", "/shop/api: not complete"}, "apply", "--var=db=exit 1", "shop.yaml")
	a.run(0, []string{"app /shop/api: running", "pod /shop/db: running"}, "apply", "--var=db=touch up; exec sleep 1000", "shop.yaml")
	settled(t, a.marathon, "/shop/api", 1)
}

// An error in any definition prevents all changes. It names the file and the line.
func TestInvalidFiles(t *testing.T) {
	t.Parallel()
	a := startApplied(t)
	a.write("all/a.yaml", "id: /a\ncmd: exec sleep 1\n---\nid: /b\ncmd: exec sleep 1\ncontainer:\n  docker:\n    image: x\n    imag: y\n")
	a.write("all/c.json", `{"id": "/c", "cmd": "exec sleep 1"}`)
	a.run(1, []string{"FOLDER/all/a.yaml:9: app /b: container.docker.imag: unknown field; did you mean 'image'?"}, "apply", "all")
	a.write("all/a.yaml", "id: /a\ncmd: exec sleep 1\n---\nid: /b\ncmd: exec sleep 1\nmem: -1\n---\nname: j\nschedule: never\ncommand: a\n")
	a.run(1, []string{"a.yaml:6: app /b: mem: expected 0 or more", "a.yaml:8: Cannot parse schedule 'never'"}, "apply", "all")
	a.write("all/a.yaml", "name: j\nschedule: 30 2 * * *\ncommand: a\nscheduleTimezone: UTC\n")
	a.run(1, []string{"a.yaml:1: There is no field 'scheduleTimezone'; did you mean 'scheduleTimeZone'?"}, "apply", "all")
	if err := a.marathon.get("/v2/apps/a", nil); err == nil {
		t.Error("a valid app was created beside an invalid one")
	}
	a.write("b.yaml", "id: /b\ncmd: a\n$schema: a\n__cmd__: b\ncontainer: {volumes: [{hostPath: /a, containerPath: b, mode: RO, driver: c}]}\nreplicas: 3\n")
	a.run(0, []string{"warning: FOLDER/b.yaml:5: unknown field driver of volume is ignored\nwarning: FOLDER/b.yaml:6: unknown field replicas of app is ignored\n"}, "plan", "b.yaml")
	a.write("b.yaml", "id: /b\ncmd: a\nmem: 32\nmem: 64\n")
	a.run(0, []string{"b.yaml:4: mem is set more than once; the last value is used\n", "+ app /b"}, "plan", a.folder+"/../"+filepath.Base(a.folder)+"/b.yaml", "b.yaml")
	a.write("all/a.yaml", "id: /c\ncmd: exec sleep 1\n")
	a.run(1, []string{"FOLDER/all/c.json:1: /c is also defined in FOLDER/all/a.yaml:1"}, "plan", "all")
	a.write("all/a.yaml", "id: /a\ncmd: exec sleep ${var.seconds}\n")
	a.run(1, []string{"a.yaml:2: variable seconds has no value"}, "plan", "all")
	a.run(1, []string{"no definition uses the variable second"}, "plan", "--var=seconds=1", "--var=second=1", "all")
	a.write("all/c.json", "{\"id\": \"/c\",\n \"cmd\": \"exec sleep 1\",}")
	a.run(1, []string{"FOLDER/all/c.json:2:24: invalid character '}'"}, "plan", "all")
	a.write("all/c.json", "// an app\n{\"id\": \"/c\"}")
	a.run(1, []string{"FOLDER/all/c.json:1:1: invalid character '/'"}, "plan", "all")
	a.write("all/c.json", `{}`)
	a.write("all/a.yaml", "id: /a\nenv:\n\tA: b\n")
	a.run(1, []string{"a.yaml:3: invalid YAML", "indent it with spaces"}, "plan", "all")
	a.write("all/a.yaml", "id: /a\ncmd: exec sleep ${var.seconds}\n")
	a.write("all/c.json", `{"apiVersion": "apps/v1", "kind": "Deployment"}`)
	a.run(1, []string{"this is a definition for Kubernetes"}, "plan", "--var=seconds=1", "all")
}

// A saved plan is only applied to the apps with which it was compared.
func TestSavedPlans(t *testing.T) {
	t.Parallel()
	a := startApplied(t)
	a.write("web.yaml", "id: /web\ncmd: exec sleep 1000\ncpus: 0.1\nmem: 32\n")
	a.run(0, nil, "apply", "web.yaml")
	a.write("web.yaml", "id: /web\ncmd: exec sleep 999\ncpus: 0.1\nmem: 32\n")
	plan := "--save=" + filepath.Join(a.folder, "plan")
	a.run(0, []string{"cmd  exec sleep 1000 → exec sleep 999"}, "plan", plan, "web.yaml")
	a.marathon.request("PUT", "/v2/apps/web", `{"mem": 33}`, 200, nil)
	settled(t, a.marathon, "/web", 1)
	a.run(1, []string{"/web has been modified since it was compared with the file"}, "apply", "plan")
	if web := a.app("/web"); web.Cmd != "exec sleep 1000" {
		t.Errorf("an outdated plan has changed the app to %+v", web)
	}
	a.run(0, nil, "plan", plan, "web.yaml")
	a.run(0, []string{"app /web: running"}, "apply", "plan")

	// Scaling doesn't make a plan outdated.
	a.write("web.yaml", "id: /web\ncmd: exec sleep 998\ncpus: 0.1\nmem: 32\n")
	a.run(0, nil, "plan", plan, "web.yaml")
	a.marathon.request("PUT", "/v2/apps/web", `{"instances": 0}`, 200, nil)
	settled(t, a.marathon, "/web", 0)
	a.run(0, []string{"app /web: stopped"}, "apply", "plan")

	const report = "name: report\nschedule: 30 2 * * *\ncommand: report\nmem: 32\n"
	a.write("job.yaml", report)
	a.run(0, nil, "plan", plan, "job.yaml")
	a.run(0, []string{"job report: created"}, "apply", "plan")
	a.write("job.yaml", report+"retries: 5\n")
	a.run(0, nil, "plan", plan, "job.yaml")
	a.write("other.yaml", report+"retries: 4\n")
	a.run(0, []string{"job report: changed"}, "apply", "other.yaml")
	a.run(1, []string{"job report has been modified since it was compared with the file"}, "apply", "plan")
	a.run(0, nil, "plan", plan, "job.yaml")
	a.run(0, []string{"job report: changed"}, "apply", "plan")

	// One app that fails doesn't block the others.
	a.write("all.yaml", "[{id: /bad, cmd: 'echo no config >&2; exit 1', cpus: 0.1, mem: 32}, {id: /good, cmd: exec sleep 1000, cpus: 0.1, mem: 32}]")
	a.run(6, []string{"app /good: running", "/bad: failed", "> no config"}, "apply", "all.yaml")
	a.run(6, []string{"app /bad  an earlier change is incomplete", "nothing to change", "/bad: failed"}, "apply", "all.yaml") // another attempt of a pipeline
}

// An outdated plan changes nothing, also if the app that differs is one that it removes.
func TestOutdatedPlanWithRemoval(t *testing.T) {
	t.Parallel()
	a := startApplied(t)
	const old = "{id: old, cmd: exec sleep 1000, cpus: 0.1, mem: 32, instances: 0, container: {volumes: [{containerPath: data, persistent: {size: 1}}]}}"
	const apps = "id: /shop\napps:\n- {id: a, cmd: 'exec sleep ${var.n}', instances: 0}\n- {id: b, cmd: 'exec sleep ${var.n}', instances: 0}\n"
	a.write("before.yaml", apps+"- "+old)
	a.write("after.yaml", apps)
	a.run(0, nil, "apply", "--var=n=1", "before.yaml")
	for _, change := range []struct{ id, fields, refusal string }{
		{"/shop/b", `{"mem": 33}`, "/shop/b has been modified"},
		{"/shop/old", `{"mem": 33}`, "/shop/old has been modified"},
		{"/shop/old", `{"instances": 1}`, "/shop/old has volumes that the plan hasn't shown"},
	} {
		a.run(0, nil, "plan", "--prune", "--var=n=2", "--save="+filepath.Join(a.folder, "plan"), "after.yaml")
		a.marathon.request("PUT", "/v2/apps"+change.id, change.fields, 200, nil)
		settled(t, a.marathon, change.id, strings.Count(change.fields, "instances"))
		a.run(1, []string{change.refusal}, "apply", "plan")
		if first := a.app("/shop/a"); first.Cmd != "exec sleep 1" {
			t.Fatalf("an outdated plan has changed the app to %+v", first)
		}
	}
	a.run(0, nil, "plan", "--prune", "--var=n=2", "--save="+filepath.Join(a.folder, "plan"), "after.yaml")
	a.run(0, []string{"app /shop/old: removed"}, "apply", "--accept=delete-data:/shop/old", "plan")
}

// Exported files describe exactly what runs.
func TestExport(t *testing.T) {
	t.Parallel()
	a := startApplied(t)
	a.write("shop.yaml", shopFile+`quotas: {shop: {limit: "cpus:10"}}
weights: {shop: 2}
dependencies: [/other]
---
id: /other/pod
environment: {TEMPLATE: "$${var.tag}"}
containers: [{name: a, exec: {command: {shell: exec sleep 1000}}, resources: {cpus: 0.1, mem: 32}}]
`)
	a.run(0, []string{"quota shop: created", "group /shop: dependencies changed", "pod /other/pod: deploying"}, "apply", "--detach", "shop.yaml")
	got := troupe(t, a.env, "export", "--dir="+filepath.Join(a.folder, "cluster"))
	if got.status != 0 {
		t.Fatal(got)
	}
	a.run(0, []string{"nothing to change"}, "plan", "cluster")
	content, err := os.ReadFile(filepath.Join(a.folder, "cluster/apps/shop/db.yaml"))
	if want := "id: /shop/db\ncmd: exec sleep 1000\ncpus: 0.1\ninstances: 1\nmem: 32\n"; string(content) != want {
		t.Errorf("the file of an app is %q, %v; want %q", content, err, want)
	}
	if again := troupe(t, a.env, "export", "--dir="+filepath.Join(a.folder, "cluster")); again.status != 1 || !strings.Contains(again.stderr, "use an empty folder") {
		t.Errorf("export to existing files: %v", again)
	}
}

// A cluster without Chronos can be exported and planned, too.
func TestExportWithoutChronos(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	marathon := startMarathon(t, master)
	appCommand(t, master, marathon)(0, "/shop/web: suspended", "run", "shop/web", "--command=exec sleep 1000", "--instances=0")
	a := &applied{t: t, folder: t.TempDir(), env: []string{"MESOS_MASTER=" + master.address}}
	if got := troupe(t, a.env, "export", "--dir="+filepath.Join(a.folder, "cluster")); got.status != 0 || !strings.Contains(got.stdout, "apps/shop/web.yaml") {
		t.Error(got)
	}
	a.run(0, []string{"nothing to change"}, "plan", "cluster")
	a.run(0, []string{"nothing to change"}, "plan", "--save="+filepath.Join(a.folder, "plan"), "cluster")
	a.run(0, []string{"nothing to change"}, "apply", "plan")
	a.run(1, []string{"a saved plan can't be applied together with other files"}, "apply", filepath.Join(a.folder, "plan"), "cluster")
}

const composeFile = `services:
  web:
    image: nginx:${TAG:-1.27}
    ports: ["8080:80"]
    environment: {DB_URL: "postgres://user:x@db:5432/shop", EMPTY: "$$HOME"}
    depends_on: [db]
    deploy: {replicas: 2, resources: {limits: {memory: 256M}, reservations: {memory: 128M}}}
    healthcheck: {test: [CMD, curl, -f, "http://localhost"], interval: 1m30s}
  db:
    image: postgres:16
    command: postgres -c 'max_connections=100'
    entrypoint: [docker-entrypoint.sh]
    volumes: ["data:/var/lib/postgresql/data"]
volumes: {data: {}}
`

// A Compose file becomes a group of apps. What has no equivalent is an error that names the line.
func TestCompose(t *testing.T) {
	t.Parallel()
	a := &applied{t: t, folder: t.TempDir()}
	a.write("docker-compose.yml", composeFile)
	a.run(0, []string{"id: /shop\n", "image: nginx:1.27", "hostPort: 8080", "instances: 2", "EMPTY: $HOME", "dependencies:\n      - db", "mem: 128", "mem: 256",
		"intervalSeconds: 90", "value: docker-entrypoint.sh", "- max_connections=100", "size: 512", "name: troupe"},
		"import", "compose", "--group=/shop", "--volume-size=512", "docker-compose.yml")
	a.write("own.yaml", "id: /own\ncmd: exec sleep 1\n")
	compose := "--compose=" + filepath.Join(a.folder, "docker-compose.yml")
	a.run(0, []string{"3 valid definitions"}, "plan", "--offline", compose, "own.yaml")
	a.run(0, []string{"3 valid definitions"}, "plan", "--offline", filepath.Join(a.folder, "docker-compose.yml"), "own.yaml")
	a.run(1, []string{"docker-compose.yml:1: this is a Compose file"}, "plan", "--offline", ".")
	a.write("docker-compose.yml", strings.Replace(composeFile, "replicas: 2", "replicas: -2", 1))
	a.run(1, []string{"docker-compose.yml:7: services.web.deploy.replicas: must be greater"}, "plan", "--offline", compose, "own.yaml")

	a.write("bad.yml", "services:\n  api: {build: .}\n  web:\n    image: web\n    prots: [80]\n")
	a.run(1, []string{"bad.yml:5: service web: unknown field prots (did you mean ports?)"}, "import", "compose", "bad.yml")
	a.run(0, []string{"bad.yml:5: left out: ", "id: web", "context: ."}, "import", "compose", "--skip", "bad.yml")
}

// troupe edit shows the effect of the changes, and asks before they are made.
func TestEdit(t *testing.T) {
	t.Parallel()
	a := startApplied(t)
	a.write("web.yaml", "[{id: /web, cmd: exec sleep 1000, cpus: 0.1, mem: 32}, {name: report, schedule: 30 2 * * *, command: report}]")
	a.run(0, nil, "apply", "web.yaml")
	edit := func(status int, editor string, args ...string) {
		t.Helper()
		got := troupe(t, append([]string{"VISUAL=", "EDITOR=" + editor, "TMPDIR=" + a.folder}, a.env...), append([]string{"edit"}, args...)...)
		if got.status != status {
			t.Errorf("%s %v: %v", editor, args, got)
		}
	}
	edit(0, "true", "web")
	edit(1, "sed -i s/32/33/", "web") // The answer is missing.
	if web := a.app("/web"); web.Mem != 32 {
		t.Errorf("changed without an answer: %+v", web)
	}
	if kept, err := filepath.Glob(filepath.Join(a.folder, "troupe-*.yaml")); len(kept) != 1 {
		t.Errorf("the user's changes are lost: %v, %v", kept, err)
	}
	edit(1, "sed -i s/mem/mme/", "-y", "web")
	edit(0, "sed -i s/32/33/", "-y", "web")
	if web := a.app("/web"); web.Mem != 33 {
		t.Errorf("not changed: %+v", web)
	}
	edit(0, "sed -i s/30/40/", "-y", "report")
	edit(3, "true", "wbe")
	if got := troupe(t, a.env, "job", "list"); !strings.Contains(got.stdout, "40 2 * * *") {
		t.Error(got)
	}
}

// The defaults in `troupe explain` and docs/reference/definitions.md are those that Marathon and Chronos use.
func TestDocumentedDefaults(t *testing.T) {
	t.Parallel()
	a := startApplied(t)
	var schema struct {
		Definitions map[string]struct {
			Properties map[string]struct{ Default any }
		}
	}
	if got := troupe(t, nil, "schema"); json.Unmarshal([]byte(got.stdout), &schema) != nil || len(schema.Definitions) == 0 {
		t.Fatal(got)
	}
	type object = map[string]any
	type changes struct{ Changes []struct{ After object } }
	var planned, scheduled changes
	a.marathon.request("POST", "/v2/plan", `[{"id": "a", "cmd": "a", "healthChecks": [{}], "portDefinitions": [{"name": "http-api"}], "readinessChecks": [{}], "fetch": [{"uri": "http://a"}], "upgradeStrategy": {}},
		{"id": "b", "containers": [{"name": "c", "resources": {}, "exec": {"command": {"shell": "d"}}, "healthCheck": {"exec": {"command": {"shell": "d"}}}}]}]`, 200, &planned)
	app, pod := planned.Changes[0].After, planned.Changes[1].After
	a.chronos.request("POST", "/v1/scheduler/plan", `[{"name": "a", "command": "a"}]`, 200, &scheduled)
	first := func(list any) object { return list.([]any)[0].(object) }
	container := first(pod["containers"])
	compared := 0
	for name, completed := range map[string]object{
		"app": app, "HealthCheck": first(app["healthChecks"]), "ReadinessCheck": first(app["readinessChecks"]), "Artifact": first(app["fetch"]),
		"UpgradeStrategy": app["upgradeStrategy"].(object), "PortDefinition": first(app["portDefinitions"]), "Scaling": pod["scaling"].(object),
		"PodResources": container["resources"].(object), "PodHealthCheck": container["healthCheck"].(object), "job": scheduled.Changes[0].After,
	} {
		for field, property := range schema.Definitions[name].Properties {
			if value, shown := completed[field]; shown && property.Default != nil {
				compared++
				if !reflect.DeepEqual(value, property.Default) {
					t.Errorf("the default of %s.%s is %v, but the documentation says %v", name, field, value, property.Default)
				}
			}
		}
	}
	if compared < 40 {
		t.Errorf("only %d defaults were compared", compared)
	}
}
