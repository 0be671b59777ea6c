package haproxy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Templates are read from files in any text encoding, and from variables, which have precedence. Unknown templates are
// reported.
func TestReadTemplates(t *testing.T) {
	folder := t.TempDir()
	write := func(name, content string) {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(".gitkeep", "")
	write("HAPROXY_BACKEND_HEAD", "\ufeff\r\nbackend {backend}\r\n  mode {mode}\r\n")
	write("HAPROXY_HTTP_FRONTEND_HEAD", "overruled")
	found, err := ReadTemplates(folder, []string{`HAPROXY_HTTP_FRONTEND_HEAD=\nfrontend marathon_http_in\n  bind :{servicePort}\n`, "HAPROXY_OTHER=x", "PATH=x"})
	if err != nil || len(found) != 2 {
		t.Fatalf("%v, %v", found, err)
	}
	apps, err := readApps(strings.NewReader(`{"apps": [{"id": "/a", "portDefinitions": [{"port": 10000}]}]}`))
	if err != nil {
		t.Fatal(err)
	}
	text := Configure(apps, Options{Groups: []string{"*"}, Listener: "127.0.0.1", HTTP: 8081, Templates: found}, nil).Text
	accepted(t, text)
	for _, want := range []string{"\nfrontend marathon_http_in\n  bind :8081\n", "\nbackend a_10000\n  mode tcp\n"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing in %s", want, text)
		}
	}
	write("HAPROXY_HTTPS_FRONTEND_ACL_WITH_AUTH", "x")
	if _, err := ReadTemplates(folder, nil); err == nil || !strings.Contains(err.Error(), "unknown template ") {
		t.Errorf("an unknown template: %v", err)
	}
}
