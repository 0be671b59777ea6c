package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// membersProject has members that become healthy only after they have reached all others by name. Each start adds a line to the
// member's volume, and the client serves as a shell.
const membersProject = `name: shop
services:
  db:
    image: IMAGE
    environment: {VERSION: "%s"}
    volumes: ["db:/data"]
    command:
      - sh
      - -c
      - |
        trap exit TERM
        echo $$(busybox hostname) $$TROUPE_MEMBER $$TROUPE_MEMBERS $$TROUPE_MEMBER_STATE $$VERSION >> /data/index.html
        echo started as $$TROUPE_MEMBER
        busybox httpd -p 80 -h /data
        for other in $$(echo $$TROUPE_MEMBERS | busybox tr , ' '); do
          until busybox timeout 2 busybox wget -qO /dev/null http://$$other; do sleep 0.2; done
        done
        echo > /ready; sleep 1000 & wait
    healthcheck: {test: [CMD-SHELL, "[ -e /ready ]"], interval: 1s}
    x-troupe: {members: %d, memberPolicy: {shareHosts: %t}}
  client:
    image: IMAGE
    command: [sh, -c, "trap exit TERM; sleep 1000 & wait"]
volumes: {db: {}}
`

// The members of a Compose service find each other, and keep their names and volumes through an update, scaling and a restart.
// Commands take their names, and restore one of them or all.
func TestMembers(t *testing.T) {
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	image := imagetest.Serve(t, nil).Push("db", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t)))
	d := startLocal(t, "--marathon", "--agents=2", "--work_dir="+processtest.TempDir(t)) // The default ports are free in this network.
	defer d.kill(syscall.SIGINT)
	d.awaitAgents(2)
	c, file := networkCommands{t, d.address}, filepath.Join(t.TempDir(), "compose.yaml")
	define := func(version string, members int, shareHosts bool) {
		write(t, file, strings.ReplaceAll(fmt.Sprintf(membersProject, version, members, shareHosts), "IMAGE", image))
	}
	expectStarts := func(member string, want ...string) {
		t.Helper()
		c.await(strings.Join(want, "\n"), "exec -i=false /shop/client -- busybox wget -qO- http://"+member)
	}
	c.await("APP", "app list")

	define("a", 3, false) // Both agents have the same host.
	eventually(t, "the plan is refused", func() error { return c.check(1, "the cluster has hosts for only 1 of 3 members", "plan "+file) })
	define("a", 3, true)
	c.expect(0, "3 members", "apply "+file)
	expectStarts("db-1", "db-1 1 db-0,db-1,db-2 new a")
	c.expect(1, "bad address", "exec -i=false /shop/client -- busybox wget -qO- http://db")
	c.expect(0, "/shop/db-2", "volume list")

	b := openBrowser(t)
	b.must("Page.navigate", map[string]any{"url": "http://" + d.address + "/#/apps/shop/db"}, nil)
	b.awaitText("3 of 3 running", "db-0, db-1, db-2")
	b.await("each member has its volume", `[...document.querySelectorAll('[data-key=Members] tbody tr')].map((row) =>
		row.cells[0].textContent + row.querySelector('a[href^="#/volumes"]')?.textContent).join() === 'db-0/shop/db-0,db-1/shop/db-1,db-2/shop/db-2'`)
	b.fits("app-members", os.Getenv("PICTURES"))
	b.click("Logs")
	b.awaitText("started as 0", "started as 2")
	b.must("Page.navigate", map[string]any{"url": "about:blank"}, nil)

	define("b", 3, true)
	c.expect(0, "", "apply "+file)
	expectStarts("db-0", "db-0 0 db-0,db-1,db-2 new a", "db-0 0 db-0,db-1,db-2 join b")

	define("b", 4, true)
	c.expect(0, "adds the member db-3", "apply "+file)
	expectStarts("db-3", "db-3 3 db-0,db-1,db-2,db-3 join b")

	c.expect(0, "", "app restart /shop/db --together")
	expectStarts("db-2", "db-2 2 db-0,db-1,db-2 new a", "db-2 2 db-0,db-1,db-2 join b", "db-2 2 db-0,db-1,db-2,db-3 join b")
	c.expect(1, "Only apps with members", "app restart /shop/client --together")

	c.expect(0, "db-1", "exec -i=false shop/db-1 -- busybox hostname")
	c.expect(0, "started as 1", "logs shop/db-1")
	c.expect(0, "started as 1", "logs shop/db-1 --grep=started")
	c.expect(0, "running and healthy", "why shop/db-1")
	c.expect(1, "does not exist", "why shop/db-4")

	c.expect(0, "4 of 4 instances", "volume restore shop/db-3 --empty")
	c.expect(0, "1 /data/index.html", "exec -i=false shop/db-3 -- busybox wc -l /data/index.html")

	archive := filepath.Join(t.TempDir(), "db.tar")
	c.expect(0, "saved", "volume backup shop/db-1 "+archive)
	c.expect(1, "troupe volume restore --whole_set", "volume restore shop/db-1 --yes "+archive)
	c.expect(0, "/shop/db-2@1 on", "volume restore shop/db-1 --whole_set "+archive)
	expectStarts("db-1", "db-1 1 db-0,db-1,db-2,db-3 join b", "db-1 1 db-0,db-1,db-2,db-3 restored b")
	c.expect(0, "1 /data/index.html", "exec -i=false shop/db-2 -- busybox wc -l /data/index.html")
	expectStarts("db-2", "db-2 2 db-0,db-1,db-2,db-3 join b")

	c.expect(0, "", "app stop /shop/db")
	c.expect(0, "its app is stopped", "why shop/db-1")
	b.must("Page.navigate", map[string]any{"url": "http://" + d.address + "/#/apps/shop/db"}, nil)
	b.awaitText("Members 4", "db-3\tstopped", "/shop/db-3")
	b.press("Scale…")
	b.await("all members would start", "document.querySelector('dialog [name=instances]').value === '4'")
	c.expect(5, "no healthy majority (0 of 4 members)", "volume restore shop/db-1 --empty")
	c.expect(0, "generation 3", "volume restore shop/db-1 --empty --accept=lose-majority:/shop/db")

	// The volume of a removed member is emptied, too.
	c.expect(0, "", "app scale shop/db 3 --accept=lose-majority:/shop/db")
	c.expect(0, "return to all of /shop/db-0@2, /shop/db-1@3, /shop/db-2@2, /shop/db-3@3", "volume restore shop/db-1 --whole_set "+archive)
}
