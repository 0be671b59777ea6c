package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// composeProject is the project shop on a cluster with one agent.
type composeProject struct {
	*volumeCluster
	folder, image string
	registryDown  atomic.Bool
	push          func(name, variable string, volumes ...string) string
}

// startComposeProject returns nil if the test has run in a process with its own network.
func startComposeProject(t *testing.T, masterFlags ...string) *composeProject {
	t.Parallel()
	if !networktest.Alone(t) {
		return nil
	}
	p := &composeProject{folder: t.TempDir()}
	registry := imagetest.Serve(t, func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if p.registryDown.Load() {
				http.Error(w, "closed", http.StatusForbidden)
				return
			}
			next.ServeHTTP(w, r)
		})
	})
	p.push = func(name, variable string, volumes ...string) string {
		config := v1.Config{Env: []string{"PATH=/bin", variable}, ExposedPorts: map[string]struct{}{"53/udp": {}, "8000/tcp": {}}, Volumes: map[string]struct{}{}}
		for _, at := range volumes {
			config.Volumes[at] = struct{}{}
		}
		return registry.Push(name, imagetest.Image(t, config, imagetest.Busybox(t)))
	}
	p.image = p.push("tools:1", "MODE=image")
	dir := processtest.TempDir(t)
	master := start(t, "master", append([]string{"--work_dir=" + filepath.Join(dir, "master"), "--allocation_interval=10ms", "--service_principals=marathon"}, masterFlags...)...)
	start(t, "agent", "--master="+master.address, "--work_dir="+filepath.Join(dir, "agent"), "--resources=cpus:4;mem:1024;disk:1024",
		"--registration_backoff_factor=10ms", "--isolation=filesystem/linux,docker/runtime,namespaces/pid,network/cni,volume/secret", "--image_providers=docker")
	master.awaitAgents(1)
	marathon := startMarathon(t, master, "--pin_images", "--decline_offer_duration=100", "--mesos_authentication_principal=marathon",
		"--acme_directory=https://127.0.0.1:1/directory")
	p.volumeCluster = &volumeCluster{t: t, master: master, marathon: marathon}
	return p
}

// with writes the Compose file, and returns the flag for it. In the text, BASE stands for the settings that all services have.
func (p *composeProject) with(format string, args ...any) string {
	base := fmt.Sprintf("image: %q, init: true, labels: {TROUPE_MIN_RUNNING_TIME: 3s}, x-troupe: {backoffSeconds: 0.1}", p.image)
	file := filepath.Join(p.folder, "compose.yaml")
	write(p.t, file, "{name: shop, "+strings.ReplaceAll(fmt.Sprintf(format, args...), "BASE", base)+"}")
	return "--compose=" + file
}

// The rollback that apply advises works while another service waits for the failing one, and restores both. A service with a
// plain depends_on doesn't wait, and apply says so.
func TestComposeRollbackOfDependency(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	const services = `services: {db: {BASE, command: %q},
  web: {BASE, command: %q, healthcheck: {test: [CMD, %q], interval: 1s}, depends_on: {db: {condition: %s}}}}`
	p.succeeds("", "apply", p.with(services, "sleep 999", "sleep 999", "true", "service_started"))
	for _, condition := range []string{"service_healthy", "service_started"} {
		advice := "troupe app rollback /shop/db"
		if condition == "service_started" {
			advice += "\n/shop/web: its update continues"
		}
		p.fails(advice, "apply", "--rollback=false", p.with(services, "false", "sleep 998", "false", condition))
		p.succeeds("(?s)/shop/db: running, 1 of 1.*/shop/web: running, 1 of 1", "app", "rollback", "shop/db")
		p.succeeds("(?i)nothing to change", "plan", p.with(services, "sleep 999", "sleep 999", "true", "service_started"))
	}
}

// A typing error in the database's command is undone by default, together with the other changes of the file. A new image stays.
func TestComposeDefaultRollback(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	with := func(works bool, release int) string {
		return p.with(`volumes: {data: {}}, services: {db: {%s, volumes: ["data:/data"]}, web: {%s, environment: [X=%d]}}`,
			checkedService(works), checkedService(true), release)
	}
	p.succeeds("", "apply", with(true, 1))
	p.fails("(?s)/shop/db: Restored version.*/shop/web: Restored version", "apply", with(false, 2))
	p.succeeds("(?i)^nothing to change", "plan", with(true, 1))

	p.image = p.push("tools:2", "MODE=next")
	p.fails("(?s)troupe app rollback /shop/db.*not rolled back, because a new image has started", "apply", with(false, 2))
	p.fails("--accept=revert-image:/shop/db", "app", "cancel", "shop/db")
	p.succeeds("/shop/db: running", "app", "cancel", "--accept=revert-image:/shop/db", "shop/db")
	p.await("^1image$", "exec", "shop/web", "--", "sh", "-c", "printf $X$MODE")
}

// The apply that repairs a secret doesn't report the failures that the earlier value has caused.
func TestComposeRepairedSecret(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	with := func(value string) string {
		write(t, filepath.Join(p.folder, "key"), value)
		return p.with(`secrets: {key: {file: ./key}}, services: {web: {BASE, secrets: [key], deploy: {update_config: {order: stop-first}},
  command: "sh -c 'grep -q good /run/secrets/key && exec sleep 999'"}}`)
	}
	p.succeeds("", "apply", with("good"))
	p.fails("secret shop/key: keeps its previous value", "apply", with("bad"))
	p.succeeds("app /shop/web: running", "apply", with("good"))
	p.succeeds("^good$", "exec", "shop/web", "--", "cat", "/run/secrets/key")
}

// A forced stop aborts an update whose canaries wait, so the next start doesn't promote them.
func TestComposeStopDuringCanaries(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	const services = `services: {web: {<<: {BASE}, command: sleep 999, environment: {BUILD: %q},
    x-troupe: {backoffSeconds: 0.1, upgradeStrategy: {canary: {instances: 1}}}},
  worker: {BASE, command: sleep 999, environment: {BUILD: %[1]q}, depends_on: [web]}}`
	p.succeeds("", "apply", p.with(services, "old"))
	p.succeeds("waiting for promotion", "apply", p.with(services, "new"))
	p.succeeds("(?s)/shop/worker: suspended.*/shop/web: suspended.*before the promotion of its canaries", "app", "stop", "--force", "--group", "shop")
	p.succeeds("", "app", "start", "--group", "shop")
	for _, id := range []string{"shop/web", "shop/worker"} {
		p.succeeds("^old$", "exec", id, "--", "sh", "-c", "printf %s $BUILD")
	}
}

// A forced stop doesn't wait for a migration, and the start of a service includes its dependencies. With the pull policy
// always, apply fails if the registry does.
func TestComposeStopDuringMigration(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	const services = `services: {db: {BASE, command: sleep 999, pull_policy: always}, other: {BASE, command: sleep 999},
  migrate: {BASE, command: %q, depends_on: [db]},
  web: {BASE, command: %q, depends_on: {migrate: {condition: service_completed_successfully}}}}`
	p.succeeds("", "apply", p.with(services, "true", "sleep 999"))
	p.succeeds("", "apply", "--detach", p.with(services, "sleep 999", "sleep 998"))
	p.await("the release of /shop/migrate is running", "app", "show", "shop/web")
	p.fails("no app was restarted: another deployment", "app", "restart", "--group", "shop")
	p.fails("/shop/migrate was not stopped.*--force", "app", "stop", "shop/migrate")
	p.succeeds("(?s)/shop/web: suspended.*/shop/db: suspended.*aborted the deployment", "app", "stop", "--force", "--group", "shop")

	p.succeeds("(?s)/shop/db: running.*/shop/web: running", "app", "start", "shop/web")
	p.succeeds("/shop/other +0/0", "app", "list")
	var db, web struct {
		Tasks []struct{ StagedAt, StartedAt string }
	}
	p.marathon.request("GET", "/v2/apps/shop/db/tasks", "", http.StatusOK, &db)
	p.marathon.request("GET", "/v2/apps/shop/web/tasks", "", http.StatusOK, &web)
	if web.Tasks[0].StagedAt < db.Tasks[0].StartedAt {
		t.Errorf("web was launched at %s, before db started at %s", web.Tasks[0].StagedAt, db.Tasks[0].StartedAt)
	}
	var runs struct{ Runs []struct{ ID string } }
	if p.marathon.request("GET", "/v2/runs", "", http.StatusOK, &runs); len(runs.Runs) != 2 {
		t.Errorf("got the runs %v, want only those of the two applies", runs.Runs)
	}

	p.succeeds("", "apply", p.with(services, "true", "sleep 999"))
	p.fails("is a release step.*troupe execute --app=/shop/migrate", "app", "start", "shop/migrate")
	p.fails("is a release step.*troupe execute --app=/shop/migrate", "app", "restart", "shop/migrate")
	p.succeeds("(?m)^migrated$", "execute", "--app=/shop/migrate", "--", "echo", "migrated")
	p.registryDown.Store(true)
	p.fails("app /shop/db: keeps its image, because the lookup of its tag failed", "apply", p.with(services, "true", "sleep 999"))
}

// A changed secret runs the release steps and finished services that use it. A rollback restores it, and what the steps made of it.
func TestComposeSecretWithStep(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	with := func(value string) string {
		write(t, filepath.Join(p.folder, "key"), value)
		return p.with(`secrets: {key: {file: ./key}}, volumes: {out: {}}, services: {
  render: {BASE, secrets: [key], volumes: ["out:/out"], command: "sh -c 'grep -qv broken /run/secrets/key && cat /run/secrets/key > /out/step'"},
  once: {BASE, secrets: [key], volumes: ["out:/out"], command: "sh -c 'cat /run/secrets/key > /out/once'",
    depends_on: {render: {condition: service_completed_successfully}}},
  web: {BASE, secrets: [key], volumes: ["out:/out"], command: "sh -c 'cp /out/step /seen && grep -q good /seen && exec sleep 999'",
    depends_on: {render: {condition: service_completed_successfully}}}}`)
	}
	has := func(value string) {
		t.Helper()
		p.await("^("+value+`\s*){4}$`, "exec", "shop/web", "--", "cat", "/run/secrets/key", "/seen", "/out/step", "/out/once")
	}
	p.succeeds("", "apply", with("good1"))
	p.succeeds("gets the new value of the secret shop/key", "apply", with("good2"))
	has("good2")
	p.succeeds("^nothing to change", "plan", with("good2"))

	p.fails("(?s)/shop/web: Restored.*/shop/render: Restored.*It has run again.*secret shop/key: keeps its previous value", "apply", "--rollback", with("bad"))
	has("good2")

	for range 2 { // The second command finds the value prepared, and must still run the step.
		p.fails("(?s)the release of /shop/render failed.*secret shop/key: keeps its previous value", "apply", with("broken"))
	}
	p.succeeds("^secret shop/key: rolled back\napp /shop/web: restarted\n.*the release step /shop/render doesn't run now", "secret", "rollback", "shop/key")
}

// A service never silently gets other files than its folder has.
func TestComposeFolderWithOlderVolume(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	folder := filepath.Join(p.folder, "conf")
	file := p.with(`services: {web: {BASE, command: sleep 999, volumes: ["./conf:/cfg:ro"], healthcheck: {test: [CMD, "true"], interval: 1s}}}`)
	p.succeeds("", "apply", file)
	if err := os.MkdirAll(filepath.Join(folder, "sites", "empty"), 0o755); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(folder, "site.conf"), "first")
	p.succeeds("(?s)warning: ./conf has changed since.*apply once with --content=", "apply", file)
	p.fails("", "exec", "shop/web", "--", "cat", "/cfg/site.conf")
	p.succeeds("", "apply", "--content=./conf", file)
	p.succeeds("(?m)^empty$", "exec", "shop/web", "--", "ls", "/cfg/sites")

	write(t, filepath.Join(folder, "logo"), "\xff")
	p.succeeds("", "apply", file)
	p.succeeds("^first$", "exec", "shop/web", "--", "cat", "/cfg/site.conf")

	p.with(`services: {web: {BASE, command: sleep 999, volumes: ["./conf:/cfg"]}}`)
	p.fails(`older files in the volume /shop/conf.*copy: tar -cf - -C \S+ \S+ \| troupe volume restore /shop/conf -`, "apply", file)
}

// The advice for deploying a changed folder runs the migration in it before the services start.
func TestComposeRefilledFolderOfMigration(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	folder := filepath.Join(p.folder, "code")
	if err := os.Mkdir(folder, 0o755); err != nil {
		t.Fatal(err)
	}
	key := filepath.Join(folder, "key") // With a private file of another user, the folder needs a volume.
	if err := errors.Join(os.WriteFile(key, nil, 0o600), os.Chown(key, 999, 999)); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(folder, "schema"), "first")
	file := p.with(`volumes: {rows: {}}, services: {migrate: {BASE, %s, command: busybox cp /code/schema /rows/schema},
  web: {BASE, %[1]s, command: "sh -c 'busybox cp /rows/schema /seen && exec sleep 999'", healthcheck: {test: [CMD, cat, /seen], interval: 1s},
    depends_on: {migrate: {condition: service_completed_successfully}}}}`, `volumes: ["./code:/code:ro", "rows:/rows"]`)
	p.succeeds("", "apply", file)
	write(t, filepath.Join(folder, "schema"), "second")
	p.succeeds("volume restore /shop/code -; then apply the file with --instances=file, which runs /shop/migrate", "plan", file)
	archive := filepath.Join(t.TempDir(), "code.tar")
	if output, err := exec.Command("tar", "-cf", archive, "-C", folder, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	p.succeeds("", "app", "stop", "--group", "shop")
	p.succeeds("", "volume", "restore", "/shop/code", archive)
	p.succeeds("", "apply", "--instances=file", file)
	p.succeeds("^second$", "exec", "shop/web", "--", "cat", "/seen")
	p.succeeds("(?m)^nothing to change", "plan", file)
}

// Commands treat stopped services, those without replicas and those of inactive profiles as Compose does.
func TestComposeStoppedServices(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	with := func(web, spare int, profiles string) string {
		const check = `healthcheck: {test: [CMD, "true"], interval: 1s}, command: sleep 999`
		return p.with(`services: {db: {BASE, %s}, web: {BASE, %[1]s, scale: %d, depends_on: [db]}, spare: {BASE, %[1]s, scale: %[3]d},
  debug: {BASE, %[1]s, profiles: [%[4]s]}}`, check, web, spare, profiles)
	}
	p.succeeds("", "apply", with(1, 1, ""))
	p.succeeds("", "apply", "--prune", with(1, 0, "debug"))
	p.succeeds("", "app", "stop", "--group", "shop")
	p.fails("depends on stopped services.*troupe app start /shop/db", "apply", with(2, 0, "debug"))
	p.succeeds("", "app", "restart", "--group", "shop")
	p.succeeds("(?s)/shop/db +1/1.*/shop/debug +1/1.*/shop/spare +0/0.*/shop/web +1/1", "app", "list")
}

// A published port of several replicas that nothing serves doesn't pass silently.
func TestComposeUnservedPort(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	file := p.with(`services: {web: {BASE, command: sleep 999, scale: 2, ports: ["8102:80"]}}`)
	p.fails("needs port 8102 of its host, but the cluster has 1 active host", "apply", file)
	file = p.with(`services: {web: {image: %q, command: sleep 999, scale: 2, ports: ["8102:80"], labels: {HAPROXY_GROUP: external}}}`, p.image)
	p.succeeds("warning: app /shop/web: its published port 8102 is closed.*HAPROXY_GROUP=external", "apply", "--detach", file)
	p.succeeds("its published port 8102 is closed", "why", "/shop/web")
}

// After a wrong secret, a repeated apply names it and doesn't wait for its other users. A rollback leaves versions that can start.
func TestComposeWrongSecret(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	with := func(value, variable string) string {
		write(t, filepath.Join(p.folder, "key"), value)
		return p.with(`secrets: {key: {file: ./key}}, services: {worker: {BASE, secrets: [key], command: sleep 999},
  web: {BASE, secrets: [key], environment: [X=%s], command: "sh -c 'grep -q good /run/secrets/key && exec sleep 999'"}}`, variable)
	}
	p.succeeds("", "apply", with("good", "1"))
	p.fails("(?s)/shop/web: Restored version.*secret shop/key: keeps its previous value", "apply", "--rollback", with("bad", "2"))
	p.succeeds("running, 1 of 1", "app", "restart", "shop/web")
	p.succeeds("^good$", "exec", "shop/worker", "--", "cat", "/run/secrets/key")
	for range 2 {
		p.fails("(?s)/shop/web: failed.*troupe secret set shop/key\n$", "apply", with("bad", "1"))
	}
	// The worker has accepted the value, so it isn't part of the next change.
	p.fails("/shop/worker: .*Restored version", "apply", "--rollback", with("bad", "1"))
	p.await("^good$", "exec", "shop/worker", "--", "cat", "/run/secrets/key")
}

// A rollback after a migration includes the services that have waited, and the migration's definition.
func TestComposeRollbackAfterMigration(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	const services = `services: {migrate: {BASE, command: %q},
  web: {BASE, command: %q, healthcheck: {test: [CMD, %q], interval: 1s}, depends_on: {migrate: {condition: service_completed_successfully}}},
  worker: {BASE, command: %q, depends_on: {web: {condition: service_healthy}}}}`
	p.succeeds("", "apply", p.with(services, "true", "sleep 999", "true", "sleep 999"))
	p.fails("(?s)Restored version.*/shop/migrate: Restored version.*/shop/worker: not complete.*Restored", "apply", "--rollback",
		p.with(services, "echo", "false", "false", "sleep 998"))
	p.succeeds("(?i)nothing to change", "plan", p.with(services, "true", "sleep 999", "true", "sleep 999"))

	p.fails("/shop/worker: not complete", "apply", "--rollback=false", p.with(services, "true", "false", "false", "sleep 998"))
	p.succeeds("/shop/worker: restoring version", "app", "rollback", "shop/web")
	p.succeeds("(?i)nothing to change", "plan", p.with(services, "true", "sleep 999", "true", "sleep 999"))
}

// A restart fails if the service does. The stack is then stopped completely or not at all.
func TestComposeFailingRestart(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	p.succeeds("", "apply", "--group=my-shop", p.with(`volumes: {data: }, services: {other: {BASE, command: sleep 999},
  api: {BASE, volumes: ["data:/data"], command: "sh -c 'mkdir /data/once && exec sleep 999'"}}`))
	p.fails("did you mean /my-shop", "app", "restart", "--group", "my_shop")
	p.fails("(?s)/my-shop/api: failed.*File exists", "app", "restart", "--group", "my-shop")

	// A deployment that may still succeed prevents the whole stop. One that waits for a crashing service doesn't.
	p.succeeds("", "apply", "--detach", "--group=my-shop", p.with(`services: {a: {BASE, command: sleep 999, healthcheck: {test: [CMD, "false"]}}}`))
	p.await("its health check fails", "why", "/my-shop/a")
	p.fails("no app was stopped.*/my-shop/a is", "app", "stop", "--group", "my-shop")
	p.succeeds("/my-shop/other +1/1", "app", "list")
	p.succeeds("", "app", "delete", "my-shop/a")
	p.succeeds("/my-shop/api: suspended", "app", "stop", "--group", "my-shop")
}

// A new service also waits for the health of a dependency that doesn't change.
func TestComposeUnchangedDependency(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	const services = `services: {once: {BASE, command: "true", healthcheck: {test: [CMD, "false"]}},
  db: {BASE, command: sleep 999, healthcheck: {test: [CMD, test, "!", -e, /broken], interval: 1s}}, %s}`
	const web = "web: {BASE, command: sleep 999, depends_on: {%s: {condition: service_healthy}}}"
	p.succeeds("/shop/once: finished", "apply", p.with(services, ""))
	p.fails("/shop/web: not created\n.*/shop/once has exited with status 0 and was never healthy", "apply", p.with(services, fmt.Sprintf(web, "once")))
	p.succeeds("", "exec", "shop/db", "--", "touch", "/broken")
	p.await("its health check fails", "why", "/shop/db")
	p.fails("/shop/db isn't healthy after 1s", "apply", "--timeout=1s", p.with(services, fmt.Sprintf(web, "db")))
	p.succeeds("", "exec", "shop/db", "--", "rm", "/broken")
	p.succeeds("/shop/web: running", "apply", p.with(services, fmt.Sprintf(web, "db")))
}

// The failure of an optional step is only reported. That of a required one also stops the services behind an unchanged one.
func TestComposeFailingSteps(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	const services = `services: {step: {BASE, command: %q}, web: {BASE, command: %q, environment: [MODE], depends_on: [api]},
  api: {BASE, command: sleep 999, depends_on: {step: {condition: service_completed_successfully, required: %v}}}}`
	p.succeeds("(?s)/shop/step: failed, but no service requires it.*/shop/web: running", "apply", p.with(services, "false", "sleep 999", false))
	p.succeeds("^unset$", "exec", "shop/web", "--", "sh", "-c", "printf ${MODE-unset}")
	p.fails("/shop/web: not changed", "apply", p.with(services, "false again", "sleep 998", true))
}

// A refused apply stores no secret. Repeated attempts with wrong values keep the value and the versions that worked last.
func TestComposeSeveralWrongSecrets(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	with := func(value, command string) string {
		write(t, filepath.Join(p.folder, "key"), value)
		return p.with(`secrets: {key: {file: ./key}}, services: {
  db: {BASE, secrets: [key], command: "sh -c 'grep -q good /run/secrets/key && exec sleep 999'"},
  migrate: {BASE, secrets: [key], command: %q, depends_on: [db]},
  web: {BASE, secrets: [key], command: %[1]q, depends_on: {migrate: {condition: service_completed_successfully}}}}`, command)
	}
	p.succeeds("", "apply", with("good", "true"))
	p.succeeds("", "apply", "--detach", with("good", "sleep 999"))
	p.fails("nothing was changed: another deployment", "apply", with("other", "sleep 999"))
	p.succeeds("", "apply", "--force", with("good", "echo second"))

	for _, second := range []string{"wrong", "bad"} {
		p.fails("secret shop/key: keeps its previous value", "apply", with("bad", "echo second"))
		p.fails("(?s)/shop/db: Restored version.*secret shop/key: keeps its previous value", "apply", "--rollback", with(second, "echo second"))
		p.succeeds("unchanged", "secret", "set", "--no_restart", "shop/key", "--file="+writeTemporary(t, []byte("good")))
		p.succeeds(`(?s)"echo",\s*"second"`, "app", "show", "shop/web", "--output=json")
		p.succeeds("", "apply", with("good", "echo second"))
	}
}

// After two failed attempts, a rollback returns all services with the same image to the versions that have worked together.
func TestComposeRollbackOfLastService(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	with := func(value string) string {
		const check = `healthcheck: {test: [CMD, "true"], interval: 1s}`
		return p.with(`services: {migrate: {BASE, command: "true", environment: [X=%s]},
  web: {BASE, command: sleep 999, environment: [X=%[1]s], %s, depends_on: {migrate: {condition: service_completed_successfully}}},
  worker: {BASE, command: "sh -c 'test $$X = good && exec sleep 999'", environment: [X=%[1]s], depends_on: {web: {condition: service_healthy}}}}`, value, check)
	}
	p.succeeds("", "apply", with("good"))
	p.fails("/shop/worker: failed", "apply", "--rollback=false", with("bad"))
	p.fails("(?s)/shop/worker: Restored.*/shop/migrate: Restored.*/shop/web: Restored", "apply", "--rollback", with("worse"))
	p.succeeds("(?i)^nothing to change", "plan", with("good"))

	// The failures of the previous attempt don't count while the service waits for the others.
	p.fails("/shop/worker: failed", "apply", "--rollback=false", with("bad"))
	p.succeeds("/shop/worker: running", "apply", with("good"))
}

// All commands report an update that a forced change of another service has interrupted, and the next apply completes it.
func TestComposeInterruptedUpdate(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	signals := t.TempDir()
	with := func(release int) string { // The second release of web isn't healthy until the file exists.
		return p.with(`services: {db: {%s, environment: [X=%d]}, web: {BASE, command: sleep 999, environment: [X=%[2]d], volumes: ["%s:/signals:ro"],
  healthcheck: {test: "test %[2]d = 1 -o -e /signals/ready", interval: 1s}, depends_on: {db: {condition: service_healthy}}}}`, checkedService(true), release, signals)
	}
	env := []string{"MESOS_MASTER=" + p.master.address}
	p.succeeds("", "apply", with(1))
	file, applied := with(2), make(chan result, 1)
	go func() { applied <- troupe(t, env, "apply", file) }()
	eventually(t, "both versions of web run", func() error {
		got := troupe(t, env, "app", "show", "shop/web")
		return errorUnless(strings.Count(got.stdout, "TASK_RUNNING") == 2, got)
	})
	const interrupted = "its update was interrupted"
	p.succeeds("warning: /shop/web: "+interrupted, "app", "scale", "--force", "shop/db", "2")
	if got := <-applied; got.status != 6 || !strings.Contains(got.stderr, interrupted) {
		t.Error(got)
	}
	p.succeeds(interrupted, "why", "/shop/web")
	write(t, filepath.Join(signals, "ready"), "")
	p.succeeds("completes an interrupted update", "apply", file)
	p.succeeds("^2$", "exec", "shop/web", "--", "sh", "-c", "printf $X")
	p.succeeds("(?m)^nothing to change", "plan", file)
	p.succeeds("a >b && c", "plan", p.with(`services: {web: {BASE, command: [sh, -c, "a >b && c"]}}`))
}

// An apply succeeds if its change is completed by a deployment that scales the service.
func TestComposeScaledDuringMigration(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	signals := t.TempDir()
	env, results := []string{"MESOS_MASTER=" + p.master.address}, make(chan result, 2)
	file := p.with(`services: {web: {%s, depends_on: {migrate: {condition: service_completed_successfully}}},
  migrate: {BASE, command: "sh -c 'until test -e /signals/ready; do sleep 1; done'", volumes: ["%s:/signals:ro"]}}`, checkedService(true), signals)
	for n, args := range [][]string{{"apply", file}, {"app", "scale", "--force", "shop/web", "2"}} {
		go func() { results <- troupe(t, env, args...) }()
		eventually(t, "the change is accepted", func() error {
			got := troupe(t, env, "app", "show", "shop/web")
			return errorUnless(strings.Contains(got.stdout, fmt.Sprintf("0 of %d instances", n+1)), got)
		})
	}
	write(t, filepath.Join(signals, "ready"), "")
	for range 2 {
		if got := <-results; got.status != 0 {
			t.Error(got)
		}
	}
}

// Commands for a group don't run a finished service of an inactive profile again.
func TestComposeFinishedTool(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	profiles := filepath.Join(p.folder, ".env")
	write(t, profiles, "COMPOSE_PROFILES=tools")
	const services = `volumes: {data: {}}, services: {db: {BASE, command: sleep 999, volumes: ["data:/data"], healthcheck: {test: [CMD, "true"], interval: 1s}},
  reset: {BASE, command: "sh -c 'echo run >> /data/log'", volumes: ["data:/data"], profiles: [%s]}}`
	p.succeeds("app /shop/reset: finished", "apply", p.with(services, "tools"))
	p.succeeds("", "apply", p.with(services, "tools, more"))
	p.succeeds("/shop/reset stays finished", "app", "restart", "--group", "shop")
	p.succeeds("/shop/reset: finished", "app", "stop", "--group", "shop")
	p.succeeds("/shop/reset stays finished", "app", "start", "--group", "shop")
	p.push("tools:1", "MODE=new")
	p.succeeds("", "app", "restart", "--pull", "shop/db")
	p.succeeds("^1 ", "exec", "shop/db", "--", "wc", "-l", "/data/log")
	p.succeeds("/shop/reset: finished", "app", "start", "shop/reset")
	p.succeeds("^2 ", "exec", "shop/db", "--", "wc", "-l", "/data/log")
}

// A service with `restart: "no"` runs again only on request.
func TestComposeFailureWithoutRestart(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	const services = `volumes: {data: {}}, services: {db: {BASE, command: sleep 999, volumes: ["data:/data"]}%s}`
	const tool = `, load: {BASE, restart: "no", command: "sh -c 'echo run >> /data/log; cat /data/input'", volumes: ["data:/data"]}`
	p.succeeds("", "apply", p.with(services, ""))
	p.fails("(?s)/shop/load: failed.*can't open", "apply", p.with(services, tool), "--accept=second-writer:/shop/data")
	p.fails("(?s)/shop/load: failed.*troupe app start /shop/load", "apply", p.with(services, tool))
	p.succeeds("/shop/load +0/1 .*down: its restart policy", "app", "list")
	p.succeeds("(?s)restart policy.*troupe app start /shop/load", "why", "shop/load")
	p.succeeds("^1 ", "exec", "shop/db", "--", "wc", "-l", "/data/log")
	p.fails("/shop/load: failed", "app", "start", "shop/load")
	p.succeeds("", "exec", "shop/db", "--", "touch", "/data/input")
	p.succeeds("/shop/load: finished", "app", "start", "shop/load")
	p.succeeds("^3 ", "exec", "shop/db", "--", "wc", "-l", "/data/log")
}

// No kind of rollback repeats a finished service with `restart: "no"`. A restart does, and so does its file.
func TestComposeRollbackKeepsServiceFinished(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	const services = `volumes: {data: {}}, services: {db: {BASE, command: sleep 999, volumes: ["data:/data"], healthcheck: {test: [CMD, "true"], interval: 1s}},
  load: {BASE, restart: "no", command: "sh -c 'printf %d >> /data/log; %s'", volumes: ["data:/data"]}}`
	hasRun := func(versions string) {
		t.Helper()
		p.await("/shop/load .*finished", "app", "list")
		p.succeeds(`^`+versions+`\b`, "exec", "shop/db", "--", "cat", "/data/log")
	}
	p.succeeds("", "apply", p.with(services, 1, "true"))
	p.fails("/shop/load: Restored version", "apply", "--rollback", p.with(services, 2, "false"))
	hasRun("12")
	p.fails("/shop/load: failed", "apply", "--rollback=false", p.with(services, 3, "false"))
	p.succeeds("", "app", "rollback", "shop/load")
	hasRun("123")
	p.succeeds("", "app", "restart", "shop/load")
	hasRun("1231")
	p.succeeds("", "apply", p.with(services, 4, "true"))
	p.succeeds("", "app", "rollback", "--group", "shop")
	hasRun("12314")
	p.succeeds("", "apply", p.with(services, 4, "true"))
	hasRun("123144")
}

// A rollback doesn't give an earlier version to a failed service that its revision hasn't changed.
func TestComposeRollbackKeepsUnchangedService(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	const services = `volumes: {data: {}}, services: {db: {BASE, command: sleep %d, volumes: ["data:/data"], %[3]s},
  api: {BASE, restart: "no", command: "sh -c 'until rm /data/crash; do sleep 1; done; exit %[2]d'", volumes: ["data:/data"], %[3]s}}`
	const check = `healthcheck: {test: [CMD, "true"], interval: 1s}`
	p.succeeds("", "apply", p.with(services, 998, 1, check))
	p.succeeds("", "apply", p.with(services, 998, 2, check))
	p.succeeds("", "exec", "shop/db", "--", "touch", "/data/crash")
	p.await("/shop/api +0/1 .*down: its restart policy", "app", "list")
	p.fails("(?s)/shop/api: failed.*keeps its version", "apply", "--rollback", p.with(services, 999, 2, check))
	p.succeeds("exit 2", "app", "show", "shop/api", "-o", "json")
}

// `app start` fails while a service does, although it was not stopped, and succeeds when the cause is gone.
func TestComposeStartOfFailingService(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	const services = `volumes: {data: {}}, services: {db: {BASE, command: sleep 999, volumes: ["data:/data"]},
  job: {BASE, command: "test ! -e /data/ready", volumes: ["data:/data"]}%s}`
	p.succeeds("", "apply", p.with(services, ""))
	p.fails("/shop/web: failed", "apply", "--accept=second-writer:/shop/data",
		p.with(services, `, web: {BASE, command: "sh -c 'cat /data/ready && exec sleep 999'", volumes: ["data:/data"]}`))
	p.fails("(?s)/shop/web: failed.*can't open", "app", "start", "shop/web")
	p.fails("/shop/web: failed", "app", "start", "--group", "shop")
	p.fails("/shop/web: failed", "app", "scale", "shop/web", "1")
	p.succeeds("", "exec", "shop/db", "--", "touch", "/data/ready")
	p.succeeds("/shop/web: running, 1 of 1", "app", "start", "shop/web")
	p.fails("/shop/job: failed", "app", "start", "shop/job")
}
