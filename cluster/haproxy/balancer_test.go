package haproxy

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/haproxy/haproxytest"
	"github.com/troupe-project/troupe/cluster/loopback"
)

// accepted fails the test if HAProxy rejects the configuration.
func accepted(t *testing.T, text string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "haproxy.cfg")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if output, err := exec.Command(haproxytest.Program(t), "-c", "-f", file).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s\n%s", err, output, text)
	}
	// HAProxy 3.3 and later reject duplicate names, which the installed version may accept.
	names := map[string]bool{}
	for _, section := range regexp.MustCompile(`(?m)^(?:frontend|backend|listen) (\S+)`).FindAllStringSubmatch(text, -1) {
		if names[section[1]] {
			t.Errorf("two sections have the name %s:\n%s", section[1], text)
		}
		names[section[1]] = true
	}
}

// TestAppConfiguration runs testdata/*.txt. Scripts contain responses of Marathon to /v2/apps?embed=apps.tasks and
// the resulting configurations. Their arguments are those of the balancer, except for `part`, which shows only sections
// that contain a word, and `taken`, which marks a port as used by another program.
func TestAppConfiguration(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			apps, err := readApps(strings.NewReader(d.Input))
			if err != nil {
				return err.Error() + "\n"
			}
			hosts := names{lookUp: onlyLocalhost}
			hosts.complete(t.Context(), apps)
			options := Options{Groups: []string{"external"}, Listener: "0.0.0.0", HTTP: 80, AppID: 9091, Stats: 9090}
			part, taken := "", map[refusal]error{}
			for _, argument := range d.CmdArgs {
				switch argument.Key {
				case "groups":
					options.Groups = argument.Vals
				case "health-check":
					options.Healthy = true
				case "strict-mode":
					options.Strict = true
				case "ssl-certs":
					options.HTTPS, options.Certificates = 443, argument.Vals
				case "template-labels":
					options.TemplateLabels = true
				case "listener":
					options.Listener = argument.Vals[0]
				case "part":
					part = argument.Vals[0]
				case "taken":
					var port int
					argument.Scan(t, 0, &port)
					taken[refusal{port: port}] = errors.New("another program listens on its service port")
				}
			}
			c := Configure(apps, options, taken)
			accepted(t, sslOptions.ReplaceAllString(c.Text, "$1")) // These files don't exist.
			var out strings.Builder
			for _, section := range strings.SplitAfter(c.Text, "\n\n") {
				if strings.Contains(section, part) {
					out.WriteString(section)
				}
			}
			for _, remark := range c.Remarks {
				fmt.Fprintf(&out, "%s: %s\n", remark.App, remark.Text)
			}
			return out.String()
		})
	})
}

var sslOptions = regexp.MustCompile(`(\n  bind \S+) ssl crt .*`)

func onlyLocalhost(_ context.Context, network, host string) ([]netip.Addr, error) {
	if host != "localhost" || network != "ip4" {
		return nil, errors.New("unknown host")
	}
	return []netip.Addr{netip.MustParseAddr("127.0.0.1")}, nil
}

// With any text in labels and IDs, HAProxy accepts the configuration, and other apps are served.
func TestInvalidAppsDontBreakConfiguration(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	parts := []string{"a", "Z", "0", "-", ".", "_", "/", ":", ",", " ", "\n", "\t", "'", `"`, `\`, "$", "%[src]", "#", "{", "}", "(", "-f", "!", "é", "\x00", "true", "http",
		strings.Repeat("x", 300)}
	text := func() string {
		var text strings.Builder
		for range 1 + random.IntN(3) {
			text.WriteString(parts[random.IntN(len(parts))])
		}
		return text.String()
	}
	apps := []App{{ID: "/good", Labels: map[string]string{"HAPROXY_0_VHOST": "good.example"}, PortDefinitions: []struct{ Port int }{{1000}}}}
	for port := 1001; port < 5000; port++ {
		app := App{ID: "/" + text(), Labels: map[string]string{}, PortDefinitions: []struct{ Port int }{{port}}}
		for _, label := range labels {
			if random.IntN(10) == 0 {
				app.Labels["HAPROXY_0_"+label.name] = text()
			}
		}
		app.Tasks = []task{{Host: text(), State: "TASK_RUNNING", Ports: []int{port}}, {Host: "10.0.0.1", State: "TASK_RUNNING", Ports: []int{port}}}
		apps = append(apps, app)
	}
	c := Configure(apps, Options{Groups: []string{"*"}, Listener: "127.0.0.1", HTTP: 80, AppID: 9091}, nil)
	accepted(t, c.Text)
	if !strings.Contains(c.Text, "use_backend good_1000 if { req.hdr(host),field(1,:) -i good.example }\n") || len(c.Ports) < 100 {
		t.Errorf("%d apps are served", len(c.Ports))
	}
}

// Until a new leader of Marathon has checked the tasks, those that were healthy before receive requests, and others
// don't.
func TestHealthChecksAfterMarathonFailover(t *testing.T) {
	var b Balancer
	for _, results := range []string{`"healthCheckResults": [{"alive": true}]`, `"healthCheckResults": []`, `"state": "TASK_RUNNING"`} {
		apps, err := readApps(strings.NewReader(`{"apps": [{"id": "/a", "healthChecks": [{"protocol": "TCP"}], "tasks": [
			{"id": "well", "host": "10.0.0.1", "state": "TASK_RUNNING", "ports": [1], ` + results + `},
			{"id": "new", "host": "10.0.0.1", "state": "TASK_RUNNING", "ports": [2]}]}]}`))
		if err != nil {
			t.Fatal(err)
		}
		b.remember(apps)
		if servers := joinDeployments(apps)[0].servers(0, 0, true); len(servers) != 1 || servers[0].address != "10.0.0.1:1" {
			t.Errorf("after %s requests go to %v", results, servers)
		}
	}
}

// HAProxy is restarted after it exits, and an invalid configuration changes nothing.
func TestNoDowntimeDuringReload(t *testing.T) {
	port, err := loopback.FreePorts(1)
	if err != nil {
		t.Fatal(err)
	}
	p := NewProxy(haproxytest.Program(t), File(filepath.Join(t.TempDir(), "haproxy.cfg")), "", zerolog.Nop())
	t.Cleanup(p.Stop)
	up := func() {
		t.Helper()
		connection, err := net.Dial("tcp", "127.0.0.1:"+strconv.Itoa(port))
		if err != nil {
			t.Fatal(err)
		}
		connection.Close()
	}
	text := Configure(nil, Options{Listener: "127.0.0.1", HTTP: uint16(port), File: p.file}, nil)
	if _, err := p.Load(t.Context(), text); err != nil {
		t.Fatal(err)
	}
	p.reloaded = time.Time{} // long ago
	if _, err := p.Load(t.Context(), Configuration{Text: "nonsense\n"}); err == nil || !strings.Contains(err.Error(), "unknown keyword 'nonsense'") {
		t.Errorf("the error for an invalid configuration is %v", err)
	}
	up()
	syscall.Kill(p.watched, syscall.SIGKILL)
	<-p.ended
	if _, err := p.Load(t.Context(), text); err != nil {
		t.Fatal(err)
	}
	up()
}

// If another program manages HAProxy, a command makes it load the file. A failed command is repeated.
func TestReloadCommand(t *testing.T) {
	dir := t.TempDir()
	read, ready := filepath.Join(dir, "read"), filepath.Join(dir, "ready")
	p := NewProxy(haproxytest.Program(t), File(filepath.Join(dir, "haproxy.cfg")), fmt.Sprintf("ls %s && cp %s/haproxy.cfg %s", ready, dir, read), zerolog.Nop())
	text := Configure(nil, Options{Listener: "127.0.0.1", HTTP: 80}, nil)
	if _, err := p.Load(t.Context(), text); err == nil || !strings.Contains(err.Error(), "flag --command: exit status 2") {
		t.Errorf("a command that fails: %v", err)
	}
	if err := os.WriteFile(ready, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := p.Load(t.Context(), text); err != nil {
		t.Fatal(err)
	}
	if content, err := os.ReadFile(read); err != nil || string(content) != text.Text {
		t.Errorf("it read %q, %v", content, err)
	}
}

func TestOldestVersion(t *testing.T) {
	const processes = "#<PID> <type> <relative PID> <reloads> <uptime> <version>\n24108 master 0 3 0d00h00m01s 2.4.0\n# workers\n24121 worker 1 0 0d00h00m01s 2.4.0\n"
	if m := parseMaster(processes); m.pid != 24108 || m.reloads != 3 || len(m.workers) != 1 {
		t.Errorf("the processes of HAProxy 2.4 are %+v", m)
	}
	if err := CheckVersion(t.Context(), haproxytest.Program(t)); err != nil {
		t.Error(err)
	}
	for version, isGood := range map[string]bool{"HA-Proxy version 2.2.9-2": false, "HAProxy version 1.8.30": false, "HAProxy version 2.4.0-6cbbecf": true, "HAProxy version 3.4.0": true} {
		program := filepath.Join(t.TempDir(), "haproxy")
		if err := os.WriteFile(program, []byte("#!/bin/sh\necho '"+version+"'\n"), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := CheckVersion(t.Context(), program); (err == nil) != isGood {
			t.Errorf("%s: %v", version, err)
		}
	}
}

// The manual documents all labels.
func TestLabelsAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../docs/mesos/balancer.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile("(?m)^\\| `HAPROXY_\\{n\\}_([A-Z_]+)`").FindAllStringSubmatch(string(page), -1)
	if len(rows) != len(labels) {
		t.Errorf("got %d labels and %d rows", len(labels), len(rows))
	}
	for i, row := range rows {
		if i < len(labels) && row[1] != labels[i].name {
			t.Errorf("row %d is for %s, want %s", i+1, row[1], labels[i].name)
		}
	}
}
