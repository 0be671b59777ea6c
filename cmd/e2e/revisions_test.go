package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/crane"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// revisedShop is a project whose services and job all have a build and a secret. web fails unless both are good.
type revisedShop struct {
	*sharedCluster
	commands      *volumeCluster
	group, folder string
	// extension contains more settings of web, and services more services.
	extension, services string
}

// startRevisionCluster returns nil if the test has run in a process with its own network.
func startRevisionCluster(t *testing.T) *sharedCluster {
	t.Parallel()
	if !networktest.Alone(t) {
		return nil
	}
	c := startSharedCluster(t, binary, "--network_range=auto")
	c.chronos = c.start("chronos", "--master="+c.master.address, "--decline_offer_duration=100", "--mesos_authentication_principal=marathon")
	c.chronos.awaitLogged(`"message":"subscribed"`)
	return c
}

func newRevisedShop(t *testing.T, c *sharedCluster, group string) *revisedShop {
	return &revisedShop{sharedCluster: c, commands: &volumeCluster{t: t, master: c.master, marathon: c.marathon}, group: group, folder: t.TempDir()}
}

// file writes the project, and returns the path of its Compose file.
func (s *revisedShop) file(build, secret string) string {
	const project = `{name: GROUP, secrets: {key: {file: ./key}}, volumes: {data: {}}, services: {
  web: {BASE, command: "sh -c 'IS_GOOD && exec sleep 1000'", healthcheck: {test: "IS_GOOD", ONCE}, x-troupe: {backoffSeconds: 0.5, EXTENSION}},
  worker: {BASE, command: sleep 1000, healthcheck: {test: "true", ONCE}},
  report: {BASE, command: "sh -c 'echo $$BUILD $$(cat /run/secrets/key)'", x-troupe: {schedule: "0 0 29 2 *"}}, SERVICES}}`
	file := filepath.Join(s.folder, "compose.yaml")
	write(s.commands.t, filepath.Join(s.folder, "key"), secret)
	write(s.commands.t, file, strings.NewReplacer(
		"GROUP", s.group, "EXTENSION", s.extension, "IS_GOOD", "test $$BUILD != bad && grep -q good /run/secrets/key",
		"BASE", fmt.Sprintf("image: %q, stop_signal: SIGKILL, secrets: [key], environment: [BUILD=%s]", s.image, build),
		"ONCE", "start_period: 10m, start_interval: 1s, interval: 10m",
	).Replace(strings.Replace(project, "SERVICES", s.services, 1)))
	return file
}

// awaitApps waits until the instances of apps have a build and a secret.
func (s *revisedShop) awaitApps(want string, names ...string) {
	s.commands.t.Helper()
	for _, name := range names {
		s.commands.await("^"+want+"\n", "exec", s.group+"/"+name, "--", "sh", "-c", "echo $BUILD $(cat /run/secrets/key)")
	}
}

// checkJob runs the job, which must get a build and a secret.
func (s *revisedShop) checkJob(want string) {
	s.commands.t.Helper()
	name := s.group + "_report"
	await := func(what string, matches func(job string, successes int) bool) {
		eventually(s.commands.t, what, func() error {
			var jobs []struct {
				SuccessCount         int
				EnvironmentVariables []struct{ Name, Value string }
			}
			if err := s.chronos.get("/v1/scheduler/jobs/search?name="+name, &jobs); err != nil || len(jobs) != 1 || !matches(fmt.Sprint(jobs), jobs[0].SuccessCount) {
				return fmt.Errorf("got %v, %v", jobs, err)
			}
			return nil
		})
	}
	var before int
	await("the job has "+want, func(job string, successes int) bool {
		before = successes
		return strings.Contains(job, "{BUILD "+strings.Fields(want)[0]+"}")
	})
	s.commands.await("", "job", "run", name)
	await("the run has finished", func(_ string, successes int) bool { return successes > before })
	s.commands.await("(?m)^"+want+"$", "job", "logs", name)
}

// has waits until all parts of the project have a build and a secret.
func (s *revisedShop) has(want string) {
	s.commands.t.Helper()
	s.awaitApps(want, "web", "worker")
	s.checkJob(want)
}

// Jobs and secrets change only when the apps have succeeded, and later changes stay.
func TestRevisionsCommit(t *testing.T) {
	c := startRevisionCluster(t)
	if c == nil {
		return
	}
	s := newRevisedShop(t, c, "shop")
	p := s.commands
	p.succeeds("job shop_report: created", "apply", s.file("1", "good1"))

	p.fails("(?s)job shop_report: not changed, because revision 2.*troupe secret set shop/key", "apply", s.file("2", "typo"))
	s.awaitApps("2 typo", "worker")
	s.checkJob("1 good1")
	eventually(t, "the problem is reported", func() error {
		got := troupe(t, c.env(), "trouble", "--output=json")
		return errorUnless(strings.Contains(got.stdout, "held back: job shop_report, secret shop/key"), got)
	})
	p.succeeds("restoring revision 1", "app", "rollback", "--group", "shop")
	s.awaitApps("1 good1", "web", "worker")
	p.succeeds("nothing to change", "plan", s.file("1", "good1"))

	s.extension = "upgradeStrategy: {canary: {instances: 1}}"
	p.succeeds("job shop_report: is changed after the promotion", "apply", s.file("3", "good3"))
	p.succeeds("", "app", "cancel", "shop/web")
	p.await(`(?m)^4 +\S+ +failed`, "app", "versions", "--group", "shop")
	s.checkJob("1 good1")
	p.succeeds("", "apply", s.file("4", "good4"))
	p.succeeds("", "secret", "set", "--no_restart", "shop/key", "--file="+writeTemporary(t, []byte("good5")))
	p.succeeds("", "app", "promote", "shop/web")
	s.checkJob("4 good5")
	p.succeeds(`(?s)\n5 +\S+ +current.*rollback to 1.*changed since revision 5: secret shop/key`, "app", "versions", "--group", "shop")
}

// A rollback of a project changes code and settings, but no data.
func TestRevisionsRollBack(t *testing.T) {
	c := startRevisionCluster(t)
	if c == nil {
		return
	}
	s := newRevisedShop(t, c, "shop")
	p := s.commands
	withDatabase := func(tag string) {
		image := c.registry.Push("db:"+tag, imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin", "TAG=" + tag}}, imagetest.Busybox(t)))
		s.services = fmt.Sprintf(`db: {image: %q, stop_signal: SIGKILL, command: sleep 1000, volumes: ["data:/data"], healthcheck: {test: "true", ONCE}}`, image)
	}
	withDatabase("1")
	s.extension = `release: "true", dependencies: [/shop/db]`
	p.succeeds("", "apply", s.file("1", "good1"))
	p.fails("has no earlier revision", "app", "rollback", "--group", "shop")
	withDatabase("2")
	p.fails("/shop/db: keeps its new version, because its new image", "apply", "--rollback", s.file("bad", "good2"))
	s.has("1 good1")
	p.succeeds("(?s)job shop_report: changed.*secret shop/key: changed", "apply", s.file("2", "good2"))
	p.succeeds("nothing to change", "plan", s.file("2", "good2"))

	p.succeeds("", "app", "stop", "shop/worker")
	p.fails("has never been current", "app", "rollback", "--group", "shop", "--revision=2")
	p.fails("(?s)nothing was changed.*--accept=revert-image:/shop/db", "app", "rollback", "--group", "shop")
	p.succeeds("(?s)~ app /shop/db.*~ job shop_report.*secret shop/key has changed.*release of /shop/web has run.*job shop_report: restored",
		"app", "rollback", "--group", "shop", "--force")
	s.awaitApps("1 good2", "web")
	s.checkJob("1 good2")
	p.succeeds("/shop/worker +0/0", "app", "list")
	var runs struct{ Runs []any }
	if c.marathon.request("GET", "/v2/runs", "", http.StatusOK, &runs); len(runs.Runs) != 3 {
		t.Errorf("got the releases %v, want only those of the three applies", runs.Runs)
	}
	p.fails("has no earlier version", "app", "rollback", "shop/web")
	p.fails("has no earlier revision", "app", "rollback", "--group", "shop")
	p.succeeds(`current +- +rollback to 1`, "app", "versions", "--group", "shop")
	p.succeeds("TAG=1", "exec", "shop/db", "--", "env")

	p.succeeds("", "secret", "delete", "--force", "shop/key")
	p.fails("nothing was changed: revision 3 needs the secret shop/key", "app", "rollback", "--group", "shop", "--revision=3")
	p.succeeds("", "app", "delete", "--group", "shop")
	p.fails("has no revisions", "app", "versions", "--group", "shop")
}

// A rollback undoes renames only with --prune. Only a user can make it lift a restriction.
func TestRevisionsRollBackRenames(t *testing.T) {
	c := startRevisionCluster(t)
	if c == nil {
		return
	}
	s := newRevisedShop(t, c, "shop")
	p := s.commands
	apply := func(app, job, allowed string) {
		s.services = fmt.Sprintf(`%s: {BASE, command: "busybox httpd -f -p 8000", expose: [8000], healthcheck: {test: "true", ONCE},
    labels: {TROUPE_DOMAIN: shop.localhost, TROUPE_ALLOW: %s}}, %s: {BASE, command: "true", x-troupe: {schedule: "0 0 29 2 *"}}`, app, allowed, job)
		p.succeeds("", "apply", "--prune", s.file("1", "good"))
	}
	apply("front", "mail", "10.0.0.0/24")
	apply("site", "post", "10.0.0.0/24")
	p.fails("app /shop/front, job shop_mail would run again in addition to the later app /shop/site, job shop_post", "app", "rollback", "--group", "shop")
	p.succeeds("(?s)/shop/site: deleted.*job shop_mail: restored.*job shop_post: removed", "app", "rollback", "--group", "shop", "--prune")
	p.await("/shop/front, /shop/web, /shop/worker, job shop_mail, job shop_report\n", "secret", "list")

	apply("front", "mail", "10.0.0.8/30")
	p.succeeds("10.0.0.8/30 → 10.0.0.0/24", "app", "rollback", "--group", "shop")

	s.services = strings.Replace(s.services, "/30", "/32", 1)
	p.fails("not rolled back, because .*/shop/front is less restricted", "apply", s.file("bad", "good"))
	p.fails("Rollback failed: .*/shop/front is less restricted", "apply", "--rollback", s.file("bad", "good"))
}

// A rollback that hides data from a database, or leaves that of a later service, has a consequence.
func TestRevisionsRollBackDatabase(t *testing.T) {
	c := startRevisionCluster(t)
	if c == nil {
		return
	}
	s := newRevisedShop(t, c, "shop")
	p := s.commands
	apply := func(build, name, directory string, flags ...string) {
		s.services = fmt.Sprintf(`%s: {image: %q, stop_signal: SIGKILL, command: sleep 1000, volumes: ["data:/data"], environment: [PGDATA=%s],
    healthcheck: {test: "true", ONCE}}`, name, s.image, directory)
		p.succeeds("", append([]string{"apply", "--prune", s.file(build, "good")}, flags...)...)
	}
	apply("1", "db", "/data/a")
	apply("1", "db", "/data/b", "--accept=leave-data:/shop/db")
	p.fails("(?s)nothing was changed.*--accept=leave-data:/shop/db", "app", "rollback", "--group", "shop")
	var next struct{ Key string }
	c.marathon.request("GET", "/v2/revisions/shop?newKey=true", "", http.StatusOK, &next)
	c.marathon.request("POST", "/v2/operations", `{"kind": "apply", "revision": {"group": "/shop", "restores": 1, "key": "`+next.Key+`"}}`, http.StatusConflict, nil)

	apply("2", "pg", "/data/b")
	p.fails("app /shop/db would run again in addition to the later app /shop/pg", "app", "rollback", "--group", "shop")
	p.succeeds("/shop/pg: deleted", "app", "rollback", "--group", "shop", "--prune")
	p.succeeds("PGDATA=/data/b", "exec", "shop/db", "--", "env")

	s.services = strings.Replace(s.services, "pg:", "db:", 1) + `, cache: {BASE, command: sleep 1000, volumes: ["/cache"], healthcheck: {test: "true", ONCE}}`
	p.succeeds("", "apply", s.file("3", "good"))
	p.fails("--accept=leave-data:/shop/cache", "app", "rollback", "--group", "shop", "--prune")
	p.succeeds("(?s)restoring revision 4 .*/shop/cache: deleted", "app", "rollback", "--group", "shop", "--prune", "--force")
	p.succeeds("PGDATA: /data/b → /data/a", "app", "rollback", "--group", "shop", "--force")
}

// A project without revisions, as after an upgrade, can return from its first one. A rollback of only a secret fails.
func TestFirstRevisionRollsBack(t *testing.T) {
	c := startRevisionCluster(t)
	if c == nil {
		return
	}
	s := newRevisedShop(t, c, "shop")
	p, exported := s.commands, filepath.Join(s.folder, "former")
	p.succeeds("", "apply", s.file("1", "good"))
	p.succeeds("", "export", "--dir="+exported)
	p.succeeds("", "app", "delete", "--group", "shop")
	p.await("^$", "app", "list", "-o", "name")
	p.succeeds("", "apply", exported+"/apps", exported+"/jobs")
	p.succeeds("", "apply", s.file("2", "good"))
	p.succeeds(`(?m)^1 +\S+ +worked +- +found running`, "app", "versions", "--group", "shop")
	p.succeeds("job shop_report: restored", "app", "rollback", "--group", "shop")
	s.has("1 good")

	p.succeeds("", "apply", s.file("1", "good2"))
	p.fails("troupe secret rollback shop/key", "app", "rollback", "--group", "shop")
	p.fails("troupe secret rollback shop/key", "app", "rollback", "shop/web")
}

// A saved plan is a revision, and undoes no later change. A job that becomes an app stays until the app has succeeded.
func TestRevisionOfSavedPlan(t *testing.T) {
	c := startRevisionCluster(t)
	if c == nil {
		return
	}
	s := newRevisedShop(t, c, "shop")
	p, plan := s.commands, filepath.Join(s.folder, "plan")
	const isApp = `mail: {BASE, command: sleep 1000, healthcheck: {test: "true", ONCE}, x-troupe: {release: "%t"}}`
	s.services = `mail: {BASE, command: "true", x-troupe: {schedule: "0 0 29 2 *"}}`
	p.succeeds("", "apply", s.file("1", "good"))

	s.services = fmt.Sprintf(isApp, false)
	p.succeeds("becomes the app /shop/mail", "plan", "--save="+plan, s.file("1", "good"))
	p.fails("job shop_mail: not removed, because revision 2", "apply", plan)
	p.succeeds("shop_mail", "job", "list")
	p.fails("project /shop has been modified", "apply", plan)

	s.services = fmt.Sprintf(isApp, true)
	p.succeeds("", "plan", "--save="+plan, s.file("1", "good"))
	var found []json.RawMessage
	c.chronos.request("GET", "/v1/scheduler/jobs/search?name=shop_report", "", http.StatusOK, &found)
	c.chronos.request("PUT", "/v1/scheduler/iso8601", strings.Replace(string(found[0]), `"disabled":false`, `"disabled":true`, 1), http.StatusNoContent, nil)
	p.succeeds("(?s)app /shop/mail: running.*job shop_mail: removed", "apply", plan)
	p.succeeds("shop_report .*disabled", "job", "list")
	p.succeeds(`(?m)^3 +\S+ +current +- +mail, job shop_mail$`, "app", "versions", "--group", "shop")
}

// startShopOfDeployer starts a cluster with authentication. The commands use a token that is limited to the group.
func startShopOfDeployer(t *testing.T) *revisedShop {
	dir := processtest.TempDir(t)
	write(t, dir+"/ops", "ops secret\n")
	run := func(name string, args ...string) *daemon {
		return startAt(t, "http", &http.Client{Transport: user{"ops", "secret"}}, name, append(args, "--work_dir="+filepath.Join(dir, name+".d"))...)
	}
	c := &sharedCluster{}
	c.master = run("master", "--credentials="+dir+"/ops", "--allocation_interval=100ms", "--service_principals=ops", "--network_range=auto",
		"--authenticate_agents", "--authenticate_http_readonly", "--authenticate_http_readwrite", "--authenticate_frameworks", "--authenticate_http_frameworks")
	master := "--master=" + c.master.address
	c.agent = run("agent", master, "--resources=cpus:200;mem:65536;disk:1024", "--isolation=auto", ownCgroups(t, "revisions"), "--credential="+dir+"/ops",
		"--docker_store_dir="+dir+"/images", "--http_authenticators=master", "--authenticate_http_readonly", "--authenticate_http_readwrite")
	service := []string{master, "--mesos_authentication_principal=ops", "--mesos_authentication_secret=secret", "--http_master_credentials", "--decline_offer_duration=100"}
	c.marathon, c.chronos = run("marathon", append(service, "--pin_images", "--acme_directory=")...), run("chronos", service...)
	c.master.awaitAgents(1)
	s := newRevisedShop(t, c, "shop")
	s.commands.env = []string{"MESOS_CREDENTIAL=" + dir + "/ops"}
	s.commands.await("", "app", "list")
	s.commands.await("", "job", "list")
	eventually(t, "the master creates a token", func() error {
		got := troupe(t, append(c.env(), s.commands.env...), "token", "create", "ann", "--deployer=/shop")
		write(t, dir+"/ann", got.stdout)
		return errorUnless(got.status == 0, got)
	})
	s.commands.env = []string{"MESOS_CREDENTIAL=" + dir + "/ann"}
	return s
}

// A deployer of one group applies revisions, changes a password although the update fails, and returns to an image that a prune has kept.
func TestRevisionsOfDeployer(t *testing.T) {
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	s := startShopOfDeployer(t)
	p := s.commands
	for _, tag := range []string{"1", "2"} {
		archive := filepath.Join(s.folder, "image.tar")
		if err := crane.Save(imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin", "TAG=" + tag}}, imagetest.Busybox(t)), "any", archive); err != nil {
			t.Fatal(err)
		}
		p.succeeds("", "image", "push", "shop/tools:"+tag, "--from="+archive)
		s.image = "troupe.internal/shop/tools:" + tag
		p.succeeds("job shop_report: (created|changed)", "apply", s.file(tag, "good"+tag))
	}
	p.succeeds(`(?m)^2 +\S+ +current +\S*ann\S* +web, worker, job shop_report, secret shop/key$`, "app", "versions", "--group", "shop")
	p.fails("Not authorized", "app", "rollback", "--group", "blog")

	// The last steps of docs/operations/database-recovery.md: the database has the new password already, and the new code fails.
	p.fails("troupe secret set shop/key", "apply", s.file("bad", "good3"))
	p.succeeds("", "secret", "set", "--no_restart", "shop/key", "--file="+filepath.Join(s.folder, "key"))
	s.checkJob("2 good3")
	p.succeeds("", "apply", s.file("2", "good3"))
	s.awaitApps("2 good3", "web", "worker")

	p.succeeds("", "image", "prune", "shop", "--keep=1")
	p.succeeds("job shop_report: restored", "app", "rollback", "--group", "shop", "--revision=1")
	s.has("1 good3")
	p.succeeds("TAG=1", "exec", "shop/web", "--", "env")

	// An admin's job on the host reserves the secret before the commit.
	s.extension = "upgradeStrategy: {canary: {instances: 1}}"
	p.succeeds("secret shop/key: is changed after the promotion", "apply", s.file("4", "good4"))
	s.chronos.request("POST", "/v1/scheduler/iso8601", `{"name": "dump", "command": "true", "schedule": "0 0 29 2 *", "confined": false,
		"environmentVariables": [{"name": "TROUPE_GROUP", "value": "/shop"}, {"name": "KEY", "secret": "shop/key"}]}`, http.StatusNoContent, nil)
	p.await("job dump", "secret", "list")
	p.succeeds("", "app", "promote", "shop/web")
	s.checkJob("4 good3")
	s.awaitApps("4 good4", "web", "worker")
	eventually(t, "the problem is reported", func() error {
		got := troupe(t, append(s.env(), p.env...), "trouble", "--output=json")
		return errorUnless(strings.Contains(got.stdout, "secret shop/key is held back"), got)
	})
}

// commitJobRevisions creates two revisions of a project that has only a job. It uses the API, because Compose needs agents with images.
func commitJobRevisions(c *secretCluster, marathon, chronos *daemon) {
	for _, command := range []string{"echo first", "echo second"} {
		var next struct{ Key string }
		eventually(c.t, "Marathon issues a key", func() error {
			err := marathon.get("/v2/revisions/blog?newKey=true", &next)
			return errorUnless(next.Key != "", err)
		})
		chronos.request("PUT", "/v1/scheduler/revisions/blog?key="+next.Key, fmt.Sprintf(`{"jobs": [{"name": "blog_feed", "command": %q,
			"schedule": "0 0 29 2 *", "environmentVariables": [{"name": "TROUPE_GROUP", "value": "/blog"}]}]}`, command), http.StatusOK, nil)
		marathon.request("POST", "/v2/operations", fmt.Sprintf(`{"kind": "apply",
			"revision": {"group": "/blog", "key": %q, "jobs": ["blog_feed"], "changedJobs": ["blog_feed"]}}`, next.Key), http.StatusCreated, nil)
		c.await("job list -o json", command)
	}
}

// checkJobRevisions returns to the first revision of commitJobRevisions.
func checkJobRevisions(c *secretCluster) {
	c.await("job list -o json", "echo second")
	c.awaitMatch("app versions --group blog", `\n2 +\S+ +current.*\n1 +\S+ +worked`)
	c.run(0, "", "app rollback --group blog", "job blog_feed: restored")
	c.run(0, "", "job list -o json", "echo first")
}

// The page of a group lists its jobs and revisions. That of an app names the change of a secret.
func TestWebUIRevisions(t *testing.T) {
	hosttest.Slow(t, "webui")
	c := startRevisionCluster(t)
	if c == nil {
		return
	}
	s := newRevisedShop(t, c, "shop")
	s.commands.succeeds("", "apply", s.file("1", "good1"))
	s.commands.succeeds("", "apply", s.file("2", "good2"))
	b := openBrowser(t)
	b.must("Page.navigate", map[string]any{"url": "http://" + c.master.address + "/#/group/shop"}, nil)
	b.awaitText("Apps in the group 2", "Jobs in the group 1", "Revisions 2", "current", "web, worker, job shop_report, secret shop/key")
	b.fits("group", os.Getenv("PICTURES"))
	b.visit("#/apps/shop/web")
	b.awaitText("secret changed", "latest")
	b.awaitGone("TROUPE_ROTATED_AT")
	b.fits("revised-app", os.Getenv("PICTURES"))

	b.visit("#/group/shop")
	b.press("Delete…")
	b.awaitText("All apps and jobs in the group")
	b.fits("delete-group", os.Getenv("PICTURES"))
	b.press("Delete")
	s.commands.await("^$", "job", "list", "-o", "name")
	s.commands.await("^$", "app", "list", "-o", "name")
}

// `apply` is killed after each of its requests that change something, alone and together with each server. Each server is also killed
// at the commit. Without a repetition, the project ends as it was, or as without the kill.
func TestKilledRevision(t *testing.T) {
	hosttest.Slow(t, "failures")
	c := startRevisionCluster(t)
	if c == nil {
		return
	}
	steps := []string{"PUT /v1/scheduler/revisions/", "PUT /secrets/", "POST /v2/operations", "GET /v2/revisions/"}
	const start = 2
	s, state, builds := newRevisedShop(t, c, "shop"), "0 good0", 0
	s.commands.succeeds("", "apply", s.file("0", "good0"))
	try := func(step int, server *daemon, fails bool) {
		builds++
		build, secret := fmt.Sprint(builds), fmt.Sprint("good", builds)
		if fails {
			build = "bad"
		} else if step >= start {
			state = build + " " + secret
		}
		proxy := &killer{request: steps[step], server: server}
		if got := proxy.run(t, c, s.folder, "apply --rollback "+s.file(build, secret)); got.status >= 0 {
			t.Fatalf("the command was not killed at %q, after %q: %v", steps[step], proxy.points, got)
		}
		if t.Log("build", build, "is killed after", steps[step]); server != nil {
			t.Log("together with", server.name)
			server.restart()
		}
		eventually(t, "the operation has ended", func() error { return c.checkNoOperation("shop") })
		s.has(state)
		s.commands.await("nothing to change", "plan", s.file(strings.Fields(state)[0], strings.Fields(state)[1]))
	}
	for _, server := range []*daemon{nil, c.master, c.marathon, c.chronos} {
		for step := range steps {
			try(step, server, false)
		}
		try(start, server, true)
	}
}
