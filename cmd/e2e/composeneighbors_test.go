package e2e

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/miekg/dns"

	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// The stack with a shared network and fixed addresses gives the same answer on two agents as under Docker Compose (see
// cmd/package), also after its services were replaced. A service with its own name server still resolves the others,
// a privileged one can mount, and a large file arrives in a volume. The agent mounts a file system whose password the
// definition doesn't contain. A stack that needs a GPU is refused.
func TestComposeNeighbors(t *testing.T) {
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	if output, err := exec.Command("ip", "address", "add", "192.0.2.53/32", "dev", "lo").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	serveOneAddress(t, "192.0.2.53:53", "192.0.2.77")
	registry := imagetest.Serve(t, nil)
	registry.Push("busybox", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t), imagetest.Layer(t, imagetest.Link("bin/httpd", "busybox"))))
	first, err := strconv.Atoi(freePorts(t, 4))
	if err != nil {
		t.Fatal(err)
	}
	d := asDaemon(t, "local", []string{"local", "--work_dir=" + processtest.TempDir(t), "--agents=2", fmt.Sprintf("--port=%d", first), "--marathon", fmt.Sprintf("--marathon_port=%d", first+3)})
	d.address, d.env = fmt.Sprintf("127.0.0.1:%d", first), []string{"MESOS_DOCKER_REGISTRY=" + registry.URL}
	d.restart()
	await := func(want string, args ...string) {
		t.Helper()
		eventually(t, fmt.Sprint(args, " prints ", want), func() error {
			got := troupe(t, []string{"MESOS_MASTER=" + d.address}, args...)
			return errorUnless(got.status == 0 && strings.Contains(got.stdout, want), got)
		})
	}
	awaitReport := func() {
		t.Helper()
		eventually(t, "the stack answers", func() error {
			response, err := d.client.Get("http://127.0.0.1:8006/cgi-bin/report")
			if err != nil {
				return err
			}
			defer response.Body.Close()
			body, _ := io.ReadAll(response.Body)
			return errorUnless(strings.Join(strings.Fields(string(body)), " ") == "gateway search tunnel.test lo0 172.29.7.9", string(body))
		})
	}
	folder := filepath.Join(t.TempDir(), "tunnel")
	if err := os.CopyFS(folder, os.DirFS("../package/testdata/compose/tunnel")); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(folder, "compose.override.yaml"), `services:
  vpn: {labels: {TROUPE_MIN_RUNNING_TIME: 1s}}
  store: {labels: {TROUPE_MIN_RUNNING_TIME: 1s}}
  outside: {image: busybox, command: sleep 9999, init: true, dns: 192.0.2.53}
  peer: {image: busybox, command: httpd -f -h /etc, init: true, hostname: far, privileged: true, volumes: [./large:/etc/large, memory:/memory]}
volumes:
  memory: {driver_opts: {type: ramfs, device: ram, o: "mode=711,password=s4me"}}`)
	write(t, filepath.Join(folder, "large"), strings.Repeat("x", 300_000))
	await("", "app", "list")
	file, override := filepath.Join(folder, "compose.yaml"), filepath.Join(folder, "compose.override.yaml")
	if got := troupe(t, []string{"MESOS_MASTER=" + d.address}, "apply", file, override); got.status != 0 {
		t.Fatal(got)
	}
	awaitReport()
	await("172.29.7.9", "exec", "tunnel/app", "--", "busybox", "wget", "-qO-", "http://store/cgi-bin/client")
	await("192.0.2.77", "exec", "tunnel/outside", "--", "busybox", "nslookup", "-type=a", "other.test")
	await("far", "exec", "tunnel/outside", "--", "busybox", "wget", "-qO-", "http://peer/hostname")
	await("300000", "exec", "tunnel/peer", "--", "wc", "-c", "/etc/large")
	await("ram /memory ramfs rw,relatime,mode=711", "exec", "tunnel/peer", "--", "cat", "/proc/mounts")
	if got := troupe(t, []string{"MESOS_MASTER=" + d.address}, "app", "show", "--output=json", "tunnel/peer"); !strings.Contains(got.stdout, "passwordSecret") || strings.Contains(got.stdout, "s4me") {
		t.Error(got)
	}
	write(t, filepath.Join(folder, "gpu.yaml"), "services: {model: {image: busybox, gpus: all}}")
	if got := troupe(t, []string{"MESOS_MASTER=" + d.address}, "apply", filepath.Join(folder, "gpu.yaml")); got.status == 0 || !strings.Contains(got.stderr, "isolation: auto,gpu/nvidia") {
		t.Error(got)
	}
	await("mounted", "exec", "tunnel/peer", "--", "sh", "-c", "mount -t tmpfs none /tmp && grep ' /sys sysfs rw' /proc/mounts && echo mounted")

	for _, app := range []string{"tunnel/vpn", "tunnel/store"} {
		await("", "app", "restart", app)
		awaitReport()
	}
	await("whose network the container uses has ended", "tasks", "--all", "--output=json") // A later launch can fail, too.
	await("/tunnel/same-host", "app", "delete", "--group", "tunnel")

	// A running service that starts to write to a path stays on its agent, which has less free disk space than the other.
	files := filepath.Join(folder, "files.yaml")
	apply := func(volume string) result {
		write(t, files, fmt.Sprintf("name: files\nservices: {app: {image: busybox, command: sleep 9999, init: true, volumes: [%q], labels: {TROUPE_MIN_RUNNING_TIME: 0s}}}", volume))
		return troupe(t, []string{"MESOS_MASTER=" + d.address}, "apply", files)
	}
	agentOfApp := func() string {
		return regexp.MustCompile(`"slaveId": *"([^"]+)"`).FindStringSubmatch(troupe(t, []string{"MESOS_MASTER=" + d.address}, "app", "show", "--output=json", "files/app").stdout)[1]
	}
	path := t.TempDir()
	if got := apply(path + ":/data:ro"); got.status != 0 {
		t.Fatal(got)
	}
	agent := agentOfApp()
	await("ready", "volume", "create", "filler", "--host="+agent, "--size=256MB")
	if got := apply(path + ":/data"); got.status != 0 || !strings.Contains(got.stdout, "keeps the users of "+path) || agentOfApp() != agent {
		t.Errorf("the service has moved from %s to %s: %v", agent, agentOfApp(), got)
	}

	// A folder that can't be read doesn't count as empty. Even root can't follow this link.
	if err := os.Symlink("unreadable", filepath.Join(folder, "unreadable")); err != nil {
		t.Fatal(err)
	}
	if got := apply("./unreadable:/data"); got.status == 0 || !strings.Contains(got.stderr, "fill the volume /files/unreadable from ./unreadable") {
		t.Error(got)
	}
	await("", "app", "delete", "--group", "files")
}

// serveOneAddress runs a name server that knows one address for all names.
func serveOneAddress(t *testing.T, listen, address string) {
	packets, err := net.ListenPacket("udp4", listen)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { packets.Close() })
	go dns.ActivateAndServe(nil, packets, dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		response := new(dns.Msg).SetReply(query)
		response.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: query.Question[0].Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.ParseIP(address)}}
		w.WriteMsg(response)
	}))
}
