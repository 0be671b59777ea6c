package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/docker/dockertest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

const primaryProject = `name: shop
services:
  db:
    image: IMAGE
    volumes: ["data:/data", "log:/log"]
    command:
      - sh
      - -c
      - |
        trap exit TERM
        busybox hostname > /data/index.html
        busybox httpd -p 80 -h /data
        until [ -e /data/crash ]; do sleep 1; done; exit 1
    healthcheck: {test: [CMD-SHELL, "[ ! -e /log/behind ]"], interval: 1s, retries: 1}
    x-troupe: {members: 3, memberPolicy: {shareHosts: true}, primary: "[ -e /data/leads ]"}
volumes: {data: {}, log: {}}
`

// The name of an app follows the check for its primary, and commands repair and replace a member by its name.
func TestPrimary(t *testing.T) {
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	image := imagetest.Serve(t, nil).Push("db", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t)))
	d := startLocal(t, "--marathon", "--work_dir="+processtest.TempDir(t))
	defer d.kill(syscall.SIGINT)
	c, file := networkCommands{t, d.address}, filepath.Join(t.TempDir(), "compose.yaml")
	write(t, file, strings.ReplaceAll(primaryProject, "IMAGE", image))
	c.await("APP", "app list")
	c.expect(0, "3 members", "apply "+file)
	in := func(name, command string) string { return "exec -i=false shop/" + name + " -- busybox " + command }
	c.expect(0, "no member passes the check for the primary", "why shop/db")
	c.expect(1, "Connection refused", in("db-0", "wget -qO- http://db"))

	c.expect(0, "", in("db-1", "touch /data/leads"))
	c.await("db-1", in("db-0", "wget -qO- http://db"))
	c.expect(0, "", in("db-2", "touch /data/leads"))
	c.await("its name stays with db-1", "why shop/db")
	c.expect(0, "", in("db", "rm /data/leads"))
	c.await("db-2", in("db-0", "wget -qO- http://db"))
	c.expect(0, "db-2", in("db", "hostname"))

	c.expect(0, "", in("db-1", "touch /log/behind"))
	c.await("db-1    standby  unhealthy", "app show shop/db")
	c.expect(0, "db-2    primary  healthy", "app show shop/db")
	b := openBrowser(t)
	b.must("Page.navigate", map[string]any{"url": "http://" + d.address + "/#/apps/shop/db"}, nil)
	b.awaitText("db-1\tstandby", "db-2\tprimary")
	b.fits("app-primary", os.Getenv("PICTURES"))
	b.must("Page.navigate", map[string]any{"url": "about:blank"}, nil)

	c.expect(1, "db-2 is healthy", "execute --app=shop/db-2 -- busybox true")
	c.check(0, "", in("db-1", "touch /data/crash")) // The member can exit before the command does.
	c.expect(0, "", "execute --app=shop/db-1 -- busybox mv /data/crash /data/repaired")
	c.await("repaired", in("db-1", "ls /data"))

	c.expect(0, "3 of 3 instances", "volume restore shop/db-1 --empty")
	c.expect(0, "", in("db-1", "test ! -e /data/repaired -a ! -e /log/behind"))
}

// The check for the primary also runs in the containers of a Docker engine.
func TestPrimaryInDocker(t *testing.T) {
	hosttest.Slow(t, "databases")
	t.Parallel()
	engine := dockertest.Start(t)
	engine.Load("db:1", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t)))
	c := startVolumeCluster(t, "--containerizers=docker,mesos", "--docker_socket="+engine.Socket)
	file := filepath.Join(t.TempDir(), "db.yaml")
	write(t, file, `{id: /db, members: 2, memberPolicy: {shareHosts: true}, primary: "[ -e /leads ]", cmd: exec sleep 1000, cpus: 0.1, mem: 32,
  portDefinitions: [], networks: [{mode: host}],
  container: {type: DOCKER, docker: {image: "db:1"}, volumes: [{containerPath: /data, persistent: {name: db}}]},
  healthChecks: [{protocol: COMMAND, command: {value: "test -e /.dockerenv"}, intervalSeconds: 1}]}`)
	c.succeeds("", "apply", file)
	for _, member := range []string{"db-1", "db-0"} {
		c.succeeds("", "exec", member, "--", "touch", "/leads")
		c.await(member+" +primary", "app", "show", "db")
		c.succeeds("", "exec", "db", "--", "busybox", "rm", "/leads")
	}
}
