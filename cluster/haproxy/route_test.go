package haproxy

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/haproxy/haproxytest"
	"github.com/troupe-project/troupe/cluster/loopback"
)

func TestPathsOfDomainsMatchWholeSegments(t *testing.T) {
	routes := []struct{ id, domain, path string }{
		{"/site", "shop.test", ""},
		{"/api", "other.test, Shop.test:80/api/", "/api"},
		{"/blog", "shop.test/blog", "-i /blog/"},
		{"/old", "other.test/old", "/old"},
	}
	port, err := loopback.FreePorts(1 + len(routes))
	if err != nil {
		t.Fatal(err)
	}
	var apps []App
	for i, r := range routes {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, r.id) }))
		t.Cleanup(server.Close)
		apps = append(apps, App{
			ID: r.id, PortDefinitions: []struct{ Port int }{{port + 1 + i}},
			Labels: map[string]string{"TROUPE_DOMAIN": r.domain, "HAPROXY_0_VHOST": "shop.test", "HAPROXY_0_PATH": r.path},
			Tasks:  []task{{Host: "127.0.0.1", State: "TASK_RUNNING", Ports: []int{server.Listener.Addr().(*net.TCPAddr).Port}}},
		})
	}
	p := NewProxy(haproxytest.Program(t), File(filepath.Join(t.TempDir(), "haproxy.cfg")), "", zerolog.Nop())
	t.Cleanup(p.Stop)
	options := Options{Groups: []string{"*"}, Listener: "127.0.0.1", HTTP: uint16(port), File: p.file}
	if _, err := p.Load(t.Context(), Configure(apps, options, nil)); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"/api": "/api", "/api?a": "/api", "/api/": "/api", "/api/a": "/api", "/api-docs": "/site", "/API": "/site",
		"/blog": "/blog", "/BLOG/a": "/blog", "/blogs": "/site", "/older": "/old",
	} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, fmt.Sprintf("http://127.0.0.1:%d%s", port, path), nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Host, request.Close = "shop.test", true
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(response.Body)
		response.Body.Close()
		if err != nil || string(got) != want {
			t.Errorf("%s: got %q, %v; want %s", path, got, err, want)
		}
	}
}
