package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/network/router/routertest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// The port of `app run` and those of a protected app are closed to other machines. On a host with a firewall, so is a port of Compose
// without an address, and an open one is reported. Confined apps on the bridge and on the network troupe reach only the chosen ports of
// their own group.
func TestWhoReachesPorts(t *testing.T) {
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	spaces := routertest.New(t.TempDir(), "", func(err error) { t.Fatal(err) })
	defer spaces.Close()
	outside := spaces.NewNamespace()
	setUp := `ip link add other type veth peer name eth0 netns $0; ip address add 198.51.100.1/24 dev other; ip link set other up
		ip address add 2001:db8::1/64 nodad dev other; nsenter --net=$0 ip address add 2001:db8::2/64 nodad dev eth0
		nsenter --net=$0 sh -ec 'ip address add 198.51.100.2/24 dev eth0; ip link set eth0 up'
		nft 'add table inet wall; add chain inet wall input { type filter hook input priority 0; policy drop; }
			add rule inet wall input iif lo accept; add rule inet wall input ct state established,related accept'`
	if output, err := exec.Command("sh", "-ec", setUp, outside.Path()).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	registry := imagetest.Serve(t, nil)
	image := registry.Push("web", imagetest.Image(t, v1.Config{
		Env: []string{"PATH=/bin"}, Cmd: []string{"sh", "-c", "trap exit TERM; busybox httpd -p 80; sleep 1000 & wait"},
	}, imagetest.Busybox(t)))
	// The default ports are free in this network. Confined apps can use a registry on loopback only if the agents configure it.
	d := asDaemon(t, "local", []string{"local", "--marathon", "--agents=2", "--work_dir=" + processtest.TempDir(t)})
	d.address, d.env = "127.0.0.1:5050", []string{"MESOS_DOCKER_REGISTRY=" + registry.URL}
	d.restart()
	defer d.kill(syscall.SIGINT)
	d.awaitAgents(2)
	c, environment := networkCommands{t, d.address}, []string{"MESOS_MASTER=" + d.address}
	c.await("APP", "app list")

	define := func(id, network string, isConfined bool, hostPort int) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "app.json")
		if err := os.WriteFile(file, fmt.Appendf(nil, `{"id": %q, "cpus": 0.1, "mem": 32, "confined": %t, "networks": [%s],
			"container": {"type": "DOCKER", "docker": {"image": %q}, "portMappings": [{"containerPort": 80, "hostPort": %d}]}}`,
			id, isConfined, network, image, hostPort), 0o600); err != nil {
			t.Fatal(err)
		}
		c.await("", "app run --detach --file="+file)
	}
	const bridge, shared = `{"mode": "container/bridge"}`, `{"mode": "container", "name": "troupe"}`
	define("/staging/bridged", bridge, true, 0) // It waits until the cluster knows its versions.
	define("/staging/member", shared, true, 0)
	define("/prod/fixed", bridge, false, 31005)
	c.await("1 of 1", "app show /prod/fixed")
	c.expect(0, "", "app run /prod/db --port=80 --cpus=0.1 --mem=32 --image="+image)
	c.await("open only to the cluster's hosts, because it is private; closed to confined apps of other groups",
		"app run /prod/db --port=80 --cpus=0.1 --mem=32") // The port stays private.
	c.await("  cluster\n", "app show /prod/db")
	c.await("  anyone, despite firewall\n", "app show /prod/fixed")
	addressOf := func(id string) (address string) {
		t.Helper()
		eventually(t, id+" runs", func() error {
			var app struct {
				TasksRunning int
				Tasks        []struct{ Ports []int }
			}
			if err := json.Unmarshal([]byte(troupe(t, environment, "app", "show", id, "--output=json").stdout), &app); err != nil || app.TasksRunning != 1 {
				return errors.Join(err, fmt.Errorf("%+v", app))
			}
			address = fmt.Sprint("198.51.100.1:", app.Tasks[0].Ports[0])
			return nil
		})
		return address
	}
	db, fixed, bridged, member := addressOf("/prod/db"), addressOf("/prod/fixed"), addressOf("/staging/bridged"), addressOf("/staging/member")

	if got := troupe(t, environment, "trouble").stdout; !strings.Contains(got, "31005 of /prod/fixed") || strings.Contains(got, "of /prod/db") {
		t.Errorf("troupe trouble: %s", got)
	}
	dial := func(address string) error {
		connection, err := outside.DialAddress("tcp", address)
		if err == nil {
			connection.Close()
		}
		return err
	}
	eventually(t, "another machine reaches the fixed port", func() error { return dial(fixed) })
	if dial(db) == nil {
		t.Error("another machine reaches the private port")
	}

	reaches := func(app, address string) error {
		host, port, _ := strings.Cut(address, ":")
		if got := troupe(t, environment, "exec", app, "--", "sh", "-c", "busybox nc "+host+" "+port+" </dev/null"); got.status != 0 {
			return fmt.Errorf("%v", got)
		}
		return nil
	}
	eventually(t, "an app that is not confined reaches the private port", func() error { return reaches("/prod/fixed", db) })
	for _, app := range []string{"/staging/bridged", "/staging/member"} {
		for _, address := range []string{fixed, bridged, member} {
			eventually(t, app+" reaches "+address, func() error { return reaches(app, address) })
		}
		if err := reaches(app, db); err == nil || !strings.Contains(err.Error(), "Connection refused") {
			t.Errorf("%s to /prod/db: %v", app, err)
		}
		for to, isBlocked := range map[string]bool{db: true, "[2001:db8::2]:80": true, fixed: false, bridged: false} {
			if got := troupe(t, environment, "why", app, "--to="+to); strings.Contains(got.stdout, "`confined: false`") != isBlocked {
				t.Errorf("why %s --to=%s: %v", app, to, got)
			}
		}
	}

	stack := func(ports string) string {
		file := filepath.Join(t.TempDir(), "compose.yaml")
		write(t, file, fmt.Sprintf(`{name: shop, services: {db: {image: %q, ports: [%q]},
  admin: {image: %[1]q, ports: ["31007:80"], labels: {TROUPE_DOMAIN: admin.localhost, TROUPE_ALLOW: 127.0.0.1}}}}`, image, ports))
		return file
	}
	c.expect(0, "", "apply "+stack("0.0.0.0:31006:80"))
	published, admin := addressOf("/shop/db"), addressOf("/shop/admin")
	eventually(t, "another machine reaches the port with an address", func() error { return dial(published) })
	c.expect(cli.StatusRefused, "closes port 31006 to machines outside the cluster", "apply "+stack("31006:80"))
	const note = "port 31006 of /shop/db is private: only the cluster's hosts reach it, because its host has a firewall"
	c.expect(0, note, "apply --accept=close-port:/shop/db "+stack("31006:80"))
	c.await(note, "why /shop/db")
	published = addressOf("/shop/db")
	eventually(t, "the cluster reaches the port of Compose", func() error { return reaches("/prod/fixed", published) })
	if dial(published) == nil {
		t.Error("another machine reaches the port of Compose")
	}

	// Without a firewall, only the port of Compose opens.
	if output, err := exec.Command("nft", "delete table inet wall").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	c.await("  anyone\n", "app show /shop/db")
	c.await("  cluster\n", "app show /prod/db")
	c.await("port 31007 of /shop/admin is private: only the cluster's hosts reach it, because its domains are protected", "why /shop/admin")
	eventually(t, "the cluster reaches the protected port", func() error { return reaches("/prod/fixed", admin) })
	for _, host := range []string{"198.51.100.1", "[2001:db8::1]"} {
		at := strings.NewReplacer("198.51.100.1", host).Replace
		eventually(t, "another machine reaches the port of Compose at "+host, func() error { return dial(at(published)) })
		for _, closed := range []string{at(db), at(admin)} {
			if dial(closed) == nil {
				t.Errorf("another machine reaches %s", closed)
			}
		}
	}

	// Agents can't close the ports of an app on the host's network.
	c.expect(0, "without the protection of its domains",
		"app run /prod/host --cpus=0.1 --mem=32 --domain=open.localhost --allow=127.0.0.1 --file="+writeTemporary(t, []byte(
			`{"id": "/prod/host", "cmd": "exec busybox httpd -f -p $PORT0"}`)))
}
