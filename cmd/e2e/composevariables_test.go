package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-containerregistry/pkg/crane"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
)

// passwordShop writes a project whose app, release step and job need the password in .env, and returns the path of its Compose file.
func passwordShop(s *revisedShop, password, mode string) string {
	const project = `{name: shop, services: {
  web: {BASE, command: sleep 1000, environment: [URL, MODE=%s], depends_on: {migrate: {condition: service_completed_successfully}},
    healthcheck: {test: "echo $$URL | grep -q @db", start_period: 10m, start_interval: 1s, interval: 10m},
    x-troupe: {release: 'test -n "$$URL"'}},
  migrate: {BASE, command: [sh, -c, 'test -n "$$URL"'], environment: [URL]},
  report: {BASE, command: [sh, -c, 'echo $$URL'], environment: [URL], x-troupe: {schedule: "0 0 29 2 *"}}}}`
	file := filepath.Join(s.folder, "compose.yaml")
	write(s.commands.t, filepath.Join(s.folder, ".env"), "DB_PASSWORD="+password)
	write(s.commands.t, file, strings.NewReplacer("BASE", fmt.Sprintf("image: %q, stop_signal: SIGKILL", s.image),
		"[URL", `["URL=db://app:${DB_PASSWORD}@db"`).Replace(fmt.Sprintf(project, mode)))
	return file
}

// A password from .env reaches only its services, is stored nowhere in plain text, and doesn't return with a rollback.
func TestComposeVariablesBecomeSecrets(t *testing.T) {
	c := startRevisionCluster(t)
	if c == nil {
		return
	}
	s := newRevisedShop(t, c, "shop")
	p := s.commands
	awaitWeb := func(want string) {
		t.Helper()
		p.await("^"+want+"\n", "exec", "shop/web", "--", "sh", "-c", "echo $MODE $URL")
	}
	p.succeeds("secret shop/web__env.URL: created", "apply", passwordShop(s, "first5d20aa", "1"))
	p.succeeds("secret shop/report__env.URL: changed", "apply", passwordShop(s, "second93be17", "2"))
	p.succeeds("nothing to change", "plan", passwordShop(s, "second93be17", "2"))
	p.succeeds("keeps its present value", "app", "rollback", "--group", "shop")
	awaitWeb("1 db://app:second93be17@db")
	p.succeeds("", "job", "run", "shop_report")
	p.await("db://app:second93be17@db", "job", "logs", "shop_report")
	p.succeeds("db://app:second93be17@db", "execute", "--app=shop/web", "--", "sh", "-c", "echo $URL")

	backup, plan := filepath.Join(s.folder, "backup"), filepath.Join(s.folder, "plan")
	p.succeeds("", "backup", backup)
	p.succeeds("", "plan", "--save="+plan, passwordShop(s, "second93be17", "3"))
	p.succeeds("^(\\S+\\.yaml\n)+$", "export", "--dir="+s.folder)
	for _, name := range []string{backup, plan, filepath.Join(s.folder, "apps/shop/web.yaml")} {
		content, _ := os.ReadFile(name)
		text := string(content)
		if !strings.Contains(text, "shop/web__env.URL") || strings.Contains(text, "first5d20aa") || strings.Contains(text, "second93be17") {
			t.Errorf("%s has a password, or lacks its secret", name)
		}
	}

	const refusal = "only for the service /shop/web"
	p.fails(refusal, "app", "run", "shop/other", "--command=sleep 1000", "--env_secret=URL=shop/web__env.URL")
	p.fails(refusal, "job", "add", "other", "--group=/shop", "--schedule=0 0 29 2 *", "--command=true", "--env_secret=URL=shop/web__env.URL")
	p.succeeds("app /shop/web: restarted", "secret", "set", "shop/web__env.URL", "--file="+writeTemporary(t, []byte("db://app:third@db")))
	awaitWeb("1 db://app:third@db")

	// The secret of a removed variable stays for rollbacks, until the project is purged.
	file := filepath.Join(s.folder, "compose.yaml")
	write(t, file, fmt.Sprintf(`{name: shop, services: {web: {image: %q, command: sleep 1000, stop_signal: SIGKILL, environment: [MODE=4],
  labels: {TROUPE_MIN_RUNNING_TIME: 0s}}}}`, s.image))
	p.succeeds("", "apply", "--prune", file)
	awaitWeb("4")
	p.succeeds("", "app", "rollback", "--group", "shop")
	awaitWeb("1 db://app:third@db")
	p.succeeds("secret shop/migrate__env.URL: deleted", "app", "delete", "--group", "shop", "--purge", "--yes")
}

// A failed change is rolled back by default although it has added a password, which is a new secret.
func TestRollbackOfNewPassword(t *testing.T) {
	c := startRevisionCluster(t)
	if c == nil {
		return
	}
	s := newRevisedShop(t, c, "shop")
	file := filepath.Join(s.folder, "compose.yaml")
	const project = `{name: shop, services: {web: {image: %q, stop_signal: SIGKILL, %s}}}`
	write(t, filepath.Join(s.folder, ".env"), "DB_PASSWORD=first5d20aa")
	write(t, file, fmt.Sprintf(project, s.image, "command: sleep 1000"))
	s.commands.succeeds("", "apply", file)
	write(t, file, fmt.Sprintf(project, s.image, `command: "false", environment: [DB_PASSWORD]`))
	s.commands.fails("/shop/web: Restored version", "apply", file)
	s.commands.succeeds("shop/web__env.DB_PASSWORD", "secret", "list")
}

// A deployer stores and changes the secrets of variables, and a viewer can still plan the project.
func TestComposeVariablesOfDeployer(t *testing.T) {
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	s := startShopOfDeployer(t)
	p, archive := s.commands, filepath.Join(s.folder, "image.tar")
	if err := crane.Save(imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t)), "any", archive); err != nil {
		t.Fatal(err)
	}
	p.succeeds("", "image", "push", "shop/tools:1", "--from="+archive)
	s.image = "troupe.internal/shop/tools:1"
	p.succeeds("secret shop/web__env.URL: created", "apply", passwordShop(s, "first5d20aa", "1"))
	p.succeeds("secret shop/web__env.URL: changed", "apply", passwordShop(s, "second93be17", "1"))
	p.await("URL=db://app:second93be17@db", "exec", "shop/web", "--", "env")

	admin := strings.TrimSuffix(p.env[0], "ann") + "ops"
	token := troupe(t, append(s.env(), admin), "token", "create", "bob", "--viewer=/shop").stdout
	p.env = []string{"MESOS_CREDENTIAL=" + writeTemporary(t, []byte(token))}
	p.succeeds("secret shop/web__env.URL +values .* are hidden", "plan", passwordShop(s, "guess", "1"))
	p.fails("hidden", "apply", passwordShop(s, "guess", "1"))
}

// A cluster without secrets stores a password only if the user accepts that. Once it has them, a service gets its secret with the next
// change that replaces it.
func TestComposeVariablesInPlainText(t *testing.T) {
	c := startRevisionCluster(t)
	if c == nil {
		return
	}
	s := newRevisedShop(t, c, "shop")
	p, args := s.commands, c.master.args
	restartMaster := func(flags ...string) {
		c.master.kill(syscall.SIGKILL)
		c.master.args = append(args[:len(args):len(args)], flags...)
		c.master.restart()
		c.master.awaitAgents(1)
	}
	apply := func(password, mode string, flags ...string) []string {
		return append([]string{"apply", "--marathon=" + c.marathon.address, "--chronos=" + c.chronos.address, passwordShop(s, password, mode)}, flags...)
	}
	restartMaster("--service_principals=")
	p.fails("(?s)stores URL unencrypted.*--service_principals.*--accept=expose-secret:/shop", apply("first5d20aa", "1")...)
	p.succeeds("", apply("first5d20aa", "1", "--accept=expose-secret:/shop")...)
	p.succeeds("stay unencrypted because", apply("first5d20aa", "2")...)
	p.fails("expose-secret:/shop", apply("second93be17", "2")...)

	restartMaster()
	p.await("(?s)nothing to change.*until the next change|until the next change.*nothing to change", apply("first5d20aa", "2")...)
	p.await("URL of /shop/migrate, URL of /shop/report\n", apply("first5d20aa", "3")...)
	p.succeeds("shop/web__env.URL", "app", "show", "--output=json", "shop/web")
	p.await("^3 db://app:first5d20aa@db\n", "exec", "shop/web", "--", "sh", "-c", "echo $MODE $URL")
	if got := troupe(t, c.env(), "plan", passwordShop(s, "second93be17", "3")); got.status != 0 ||
		strings.Contains(got.stdout, "first5d20aa") || !strings.Contains(got.stdout, "+ secret shop/report__env.URL") {
		t.Error(got)
	}
}

// A project of 0.4.0 loses the settings of its override file only if the user accepts that, and is asked only once.
func TestOverrideOfFormerProject(t *testing.T) {
	c := startRevisionCluster(t)
	if c == nil {
		return
	}
	s := newRevisedShop(t, c, "shop")
	p, file, override := s.commands, filepath.Join(s.folder, "compose.yaml"), filepath.Join(s.folder, "compose.override.yaml")
	setMode := func(mode string) {
		write(t, file, fmt.Sprintf("{name: shop, services: {web: {image: %q, scale: 0, environment: [MODE=%s]}}}", s.image, mode))
	}
	asFormer := func() { // The revisions of 0.4.0 lack the parameter exactFiles.
		var next struct{ Key string }
		c.marathon.request("GET", "/v2/revisions/shop?newKey=true", "", http.StatusOK, &next)
		c.marathon.request("POST", "/v2/operations", fmt.Sprintf(`{"kind": "apply", "definitions": [],
			"revision": {"group": "/shop", "key": %q, "apps": ["/shop/web"]}}`, next.Key), http.StatusCreated, nil)
	}
	setMode("1")
	write(t, override, "services: {web: {environment: [DEBUG=1]}}")
	p.succeeds("", "apply", file, override)
	p.succeeds("env.DEBUG +1 → none", "apply", file)

	p.succeeds("", "apply", file, override)
	asFormer()
	p.succeeds("nothing to change", "apply", file, override)
	p.fails("(?s)troupe apply \\S+compose.yaml \\S+compose.override.yaml.*--accept=drop-override:/shop", "apply", file)
	p.succeeds("", "apply", "--accept=drop-override:/shop", file)
	setMode("2")
	p.succeeds("", "apply", file)
	p.succeeds("", "app", "rollback", "--group", "shop")
	p.succeeds("env.MODE +1 → 2", "apply", file)

	asFormer()
	setMode("3")
	write(t, filepath.Join(s.folder, ".env"), "COMPOSE_FILE=compose.yaml:production.yaml")
	write(t, filepath.Join(s.folder, "production.yaml"), "services: {web: {user: app}}")
	p.fails("(?s)production.yaml.*--accept=drop-override:/shop", "apply", file)
	write(t, filepath.Join(s.folder, "production.yaml"), "services: {web: {attach: false}}")
	p.succeeds("env.MODE +2 → 3", "apply", file)
}
