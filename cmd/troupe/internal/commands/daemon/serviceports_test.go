package daemon

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// Only enabled services keep ports, and the operator's configuration takes precedence over the package's.
func TestEnabledPorts(t *testing.T) {
	root := t.TempDir()
	const wants = "etc/systemd/system/multi-user.target.wants/"
	for name, content := range map[string]string{
		wants + "troupe-marathon.service": "", wants + "troupe-lb.service": "", wants + "troupe-dns.service": "",
		"usr/share/troupe/marathon.yaml": "http_address: 127.0.0.1\nhttp_port: 8080",
		"usr/share/troupe/chronos.yaml":  "http_port: 4400",
		"etc/troupe/marathon.yaml":       "http_port: 8081",
		"etc/troupe/lb.yaml":             "https_port: 0\nstats_listener: 127.0.0.1",
		"etc/troupe/dns.json":            `{"listener": "192.0.2.1", "httpport": 8124}`,
	} {
		file := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	var got []string
	for port, service := range enabledPorts(root) {
		got = append(got, fmt.Sprint(port, " ", service))
	}
	want := []string{"53/tcp@192.0.2.1 troupe-dns", "53/udp@192.0.2.1 troupe-dns", "80/tcp troupe-lb", "8081/tcp@127.0.0.1 troupe-marathon", "8124/tcp troupe-dns",
		"9090/tcp@127.0.0.1 troupe-lb"}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
