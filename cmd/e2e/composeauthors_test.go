package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// startAuthors starts a cluster with authentication. The deployer has the groups /shop and /shop-staging.
func startAuthors(t *testing.T) (admin, deployer *volumeCluster) {
	dir, registry := processtest.TempDir(t), imagetest.Serve(t, nil)
	registry.Push("busybox", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t)))
	write(t, dir+"/ops", "ops secret\n")
	run := func(name string, args ...string) *daemon {
		return startAt(t, "http", &http.Client{Transport: user{"ops", "secret"}}, name, append(args, "--work_dir="+filepath.Join(dir, name+".d"))...)
	}
	leader := run("master", "--credentials="+dir+"/ops", "--allocation_interval=100ms", "--service_principals=ops", "--network_range=auto",
		"--authenticate_agents", "--authenticate_http_readonly", "--authenticate_http_readwrite", "--authenticate_frameworks", "--authenticate_http_frameworks")
	master := "--master=" + leader.address
	run("agent", master, "--hostname=127.0.0.1", "--resources=cpus:8;mem:4096;disk:1024;ports:[31000-31100]", "--isolation=auto", "--named_ports",
		ownCgroups(t, "authors"), "--credential="+dir+"/ops", "--docker_registry="+registry.URL, "--docker_store_dir="+dir+"/images",
		"--http_authenticators=master", "--authenticate_http_readonly", "--authenticate_http_readwrite")
	leader.awaitAgents(1)
	service := []string{master, "--mesos_authentication_principal=ops", "--mesos_authentication_secret=secret", "--http_master_credentials"}
	marathon := run("marathon", append(service, "--decline_offer_duration=100", "--acme_directory=")...)
	run("chronos", service...)
	run("batch-queue", service...)
	as := func(name string) *volumeCluster {
		return &volumeCluster{t: t, master: leader, marathon: marathon, env: []string{"MESOS_MASTER=" + leader.address, "MESOS_CREDENTIAL=" + dir + "/" + name}}
	}
	admin = as("ops")
	for _, kind := range []string{"app", "job", "batch"} {
		admin.await("", kind, "list")
	}
	eventually(t, "the master creates a token", func() error {
		got := troupe(t, admin.env, "token", "create", "ci", "--deployer=/shop", "--deployer=/shop-staging")
		write(t, dir+"/ci", got.stdout)
		return errorUnless(got.status == 0, got)
	})
	return admin, as("ci")
}

// An admin applies production first, and a deployer staging; then each changes the project of the other. Both projects run the same way
// at each step. Each has its own database, although their network has one name. A public port stays with the group that has got it.
func TestSameFilesForEveryAuthor(t *testing.T) {
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	admin, deployer := startAuthors(t)
	folder := t.TempDir()
	file, public := filepath.Join(folder, "compose.yaml"), filepath.Join(folder, "public.yaml")
	write(t, file, `name: ${COMPOSE_PROJECT_NAME:?use --env-file}
x-base: &base {image: busybox, stop_signal: SIGKILL, healthcheck: {test: "true", interval: 1s}}
services:
  db:
    <<: *base
    command: sh -c 'echo $COMPOSE_PROJECT_NAME > /data/index.html; exec busybox httpd -f -p 5432 -h /data'
    volumes: ["data:/data"]
  web: {<<: *base, command: busybox httpd -f -p 80, ports: ["80"], environment: [VERSION]}
  report: {image: busybox, command: "true", x-troupe: {schedule: "0 0 29 2 *"}}
networks: {default: {name: inner}}
volumes: {data: {}}`)
	write(t, public, `services: {db: {ports: ["2222:5432"]}}`)
	applying := func(project string, version int, more ...string) []string {
		variables := filepath.Join(folder, project+".env")
		write(t, variables, fmt.Sprintf("COMPOSE_PROJECT_NAME=%s\nVERSION=%d\n", project, version))
		return append([]string{"apply", "--rollback", "--env-file=" + variables, file}, more...)
	}
	output := func(who *volumeCluster, args ...string) (text string) {
		t.Helper()
		eventually(t, fmt.Sprint(args, " succeeds"), func() error {
			got := troupe(t, who.env, args...)
			text = got.stdout
			return errorUnless(got.status == 0, got)
		})
		return text
	}
	assigned := regexp.MustCompile(`servicePort: \d+`)
	describe := func(project string) string {
		t.Helper()
		const probe = "echo version $VERSION; grep -E 'NoNewPrivs|CapBnd|Seccomp:' /proc/1/status"
		deployer.await("^"+project+"\n", "exec", project+"/web", "--", "busybox", "wget", "-qO-", "db:5432")
		text, exported := "", t.TempDir()
		for _, name := range []string{"/web", "/db"} {
			text += output(deployer, "exec", project+name, "--", "sh", "-c", probe)
		}
		admin.succeeds("", "export", "--dir="+exported)
		for _, name := range []string{"apps/%s/web.yaml", "apps/%s/db.yaml", "jobs/%s_report.yaml"} {
			text += string(readFile(t, filepath.Join(exported, fmt.Sprintf(name, project))))
		}
		return assigned.ReplaceAllString(strings.ReplaceAll(text, project, "PROJECT"), "")
	}
	compare := func(version int) {
		t.Helper()
		production, staging := describe("shop"), describe("shop-staging")
		isExpected := strings.HasPrefix(production, fmt.Sprintf("version %d\n", version)) && strings.Count(production, "NoNewPrivs:\t1") == 2
		if production != staging || !isExpected {
			t.Fatalf("version %d: production is\n%s\nand staging\n%s", version, production, staging)
		}
	}

	admin.fails("use --env-file", "apply", file)
	admin.succeeds("", applying("shop", 1)...)
	deployer.succeeds("", applying("shop-staging", 1)...)
	compare(1)
	deployer.succeeds("nothing to change", applying("shop", 1)...)
	admin.succeeds("nothing to change", applying("shop-staging", 1)...)
	deployer.succeeds("NoNewPrivs:\t1", "execute", "--app=shop/web", "--", "grep", "NoNewPrivs", "/proc/self/status")
	deployer.succeeds("", applying("shop", 2)...)
	admin.succeeds("", applying("shop-staging", 2)...)
	compare(2)
	for _, project := range []string{"shop", "shop-staging"} {
		deployer.succeeds("", "app", "rollback", "--group", project)
	}
	compare(1)

	deployer.succeeds("", "batch", "submit", "--group=shop", "--image=busybox", "--cpus=0.1", "--mem=32", "--", "busybox", "wget", "-qO-", "db:5432")
	deployer.succeeds("", "batch", "wait", "1")
	deployer.await("(?m)shop$", "batch", "logs", "1")

	deployer.fails("the port 2222/tcp doesn't belong to /shop", applying("shop", 1, public)...)
	admin.succeeds("", applying("shop", 1, public)...)
	write(t, public, `services: {db: {ports: ["2222:5432"], environment: [VERSION]}}`)
	deployer.succeeds(`/shop/db: tcp://\S+:2222`, applying("shop", 3, public)...)
	eventually(t, "the public port answers", func() error {
		response, err := http.Get("http://127.0.0.1:2222/")
		if err != nil {
			return err
		}
		response.Body.Close()
		return errorUnless(response.StatusCode == http.StatusOK, response.Status)
	})
	deployer.fails("the port 2222/tcp doesn't belong to /shop-staging", applying("shop-staging", 1, public)...)
}
