package e2e

import (
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// networkCommands runs commands against a master, and checks their exit status and output.
type networkCommands struct {
	t      *testing.T
	master string
}

func (c networkCommands) check(status int, want, line string) error {
	got := troupe(c.t, []string{"MESOS_MASTER=" + c.master}, strings.Fields(line)...)
	if got.status != status || !strings.Contains(got.stdout+got.stderr, want) {
		return fmt.Errorf("troupe %s: %v; expected status %d and %q", line, got, status, want)
	}
	return nil
}

func (c networkCommands) expect(status int, want, line string) {
	c.t.Helper()
	if err := c.check(status, want, line); err != nil {
		c.t.Fatal(err)
	}
}

func (c networkCommands) await(want, line string) {
	c.t.Helper()
	eventually(c.t, "troupe "+line+" prints "+want, func() error { return c.check(0, want, line) })
}

// In a cluster without the network troupe, a new app uses the bridge, and the commands explain why.
func TestCommandsWithoutNetwork(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	startMarathon(t, master)
	c := networkCommands{t, master.address}
	c.await("APP", "app list")
	const reason = "the cluster has no network troupe: the masters run without --network_range"
	c.expect(0, "note: the app uses the bridge, where other apps can't reach it by name; "+reason, "app run web --image=web --instances=0")
	c.expect(0, "container/bridge", "app show web --output=json")
	c.expect(1, reason, "app update web --network=troupe")
	c.expect(1, "expected troupe, bridge or host", "app update web --network=blue")
	c.expect(0, reason, "why /web --to=db:5432")
	c.expect(1, "expected NAME:PORT", "why /web --to=db:postgres")
}

// The commands put apps and jobs on the network, list their names, and name each step at which a connection fails.
func TestCommandsOfNetwork(t *testing.T) {
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	image := imagetest.Serve(t, nil).Push("web", imagetest.Image(t, v1.Config{
		Env: []string{"PATH=/bin"}, Cmd: []string{"sh", "-c", "trap exit TERM; busybox httpd -p 80; sleep 1000 & wait"},
	}, imagetest.Busybox(t)))
	d := startLocal(t, "--marathon", "--chronos", "--agents=2", "--work_dir="+processtest.TempDir(t)) // The default ports are free in this network.
	defer d.kill(syscall.SIGINT)
	d.awaitAgents(2)
	c, small := networkCommands{t, d.address}, " --cpus=0.1 --mem=32 --image="+image
	c.await("APP", "app list")

	c.expect(0, "", "app run /shop/web"+small)
	c.expect(0, "hostPort", "app show /shop/web --output=json") // PORT0 is published, as on the bridge.
	c.expect(0, "no app on the network troupe has the name or alias db", "why /shop/web --to=db:80")
	c.expect(0, "", "app run /data/db --instances=0 --network_aliases=postgres"+small)
	c.await("db is /data/db in the group /data, but /shop/web reaches only /shop", "why /shop/web --to=db:80")
	c.expect(0, "", "app update /data/db --network_groups=/data,/shop --port=80")
	c.await("names: db, postgres, db.data.marathon.vip.mesos (10.111.192.2), for apps in /data, /shop", "app show /data/db")
	c.await("has no running instance", "why /shop/web --to=postgres:80")
	c.expect(0, "", "app scale /data/db 2")
	c.await("It works: db is /data/db, with 2 instances.", "why /shop/web --to=db:80")
	c.await("doesn't listen on TCP port 81", "why /shop/web --to=db:81")

	t.Run("host names", func(t *testing.T) {
		shell := func(app, line string) string {
			return troupe(t, []string{"MESOS_MASTER=" + d.address}, "exec", "-i=false", app, "--", "sh", "-c", line).stdout
		}
		c.expect(0, "", "app run /shop/queue --volume=data:/data"+small)
		for _, app := range []string{"/data/db", "/shop/queue"} {
			name, address, _ := strings.Cut(strings.TrimSpace(shell(app, "echo $(busybox hostname) $MESOS_CONTAINER_IP")), " ")
			eventually(t, "another app resolves "+name+" and "+address, func() error {
				got := shell("/shop/web", "busybox nslookup -type=A "+name+".; busybox nslookup "+address)
				return errorUnless(strings.Contains(got, "Address: "+address) && strings.Contains(got, "name = "+name), got)
			})
		}
	})

	t.Run("page of the app", func(t *testing.T) {
		b := openBrowser(t)
		b.must("Page.navigate", map[string]any{"url": "http://" + d.address + "/#/apps/data/db"}, nil)
		b.awaitText("db, postgres, db.data.marathon.vip.mesos (10.111.192.2)", "/data, /shop")
	})

	eventually(t, "Chronos accepts the job", func() error {
		got := troupe(t, []string{"MESOS_MASTER=" + d.address}, "job", "add", "report", "--schedule=R1//PT1H", "--network=troupe", "--network_groups=/shop",
			"--command=until busybox nc db 80 </dev/null; do sleep 0.2; done; echo connected")
		if got.status != 0 {
			return fmt.Errorf("%v", got)
		}
		return nil
	})
	c.await("connected", "job logs report")

	if output, err := exec.Command("ip", "route", "add", "10.110.7.0/24", "dev", "lo").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	awaitTrouble := func(want string) {
		t.Helper()
		eventually(t, "troupe trouble names "+want, func() error {
			if got := troupe(t, []string{"MESOS_MASTER=" + d.address}, "trouble"); !strings.Contains(got.stdout, want) {
				return fmt.Errorf("%v", got)
			}
			return nil
		})
	}
	awaitTrouble("the route 10.110.7.0/24 of host 127.0.0.1 overlaps the range 10.108.0.0/14")

	response, err := d.client.Post("http://"+d.address+"/network/revoke?hostname=127.0.0.1", "", nil)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatal(response, err)
	}
	response.Body.Close()
	awaitTrouble("its host was revoked")
}
