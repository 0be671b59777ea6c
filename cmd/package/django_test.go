package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/cluster/certificates/pebbletest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

// Debian's Django, with production settings, goes through good and bad updates. After a bad one, a reboot of all hosts brings back the
// version that worked.
func TestDjango(t *testing.T) {
	hosttest.Slow(t, "apps")
	s := newSite(t)
	s.recorded = true
	s.serveImages(map[string]v1.Image{"django": imagetest.Image(t, v1.Config{Env: []string{"PATH=/usr/bin:/bin"}, WorkingDir: "/"},
		storedLayer(t, "django"), imagetest.Layer(t, imagetest.File("shop.py", readFile(t, "testdata/django/shop.py"))))})
	first := startDjangoHosts(s)
	expectVersion := func(version string) {
		t.Helper()
		first.Await("troupe app show -o json shop/web | jq -e '.tasksHealthy >= 2'")
		first.Await(`got=$(curl -sS --cacert shop.pem 'https://shop.example.com/?[1-8]' 2>&1 | sort -u); echo "$got"; test "$got" = ` + version)
	}
	failUpdate := func(variables, reason string) {
		t.Helper()
		if output, status, _ := first.Run(variables + " troupe apply --timeout=20s compose.yaml"); status == 0 {
			t.Fatalf("the update with %s has succeeded: %s", variables, output)
		}
		first.awaitOutput("troupe why shop/web", "rolled back automatically .*"+reason)
		expectVersion("2")
	}

	first.MustRun("VERSION=1 troupe apply compose.yaml")
	expectVersion("1")
	first.MustRun("VERSION=2 CHECK=MESOS_HTTP troupe apply compose.yaml")
	expectVersion("2")
	failUpdate("VERSION=3 PORT=8001 CHECK=TCP", "its port for the load balancer refuses connections at .*:8001")
	failUpdate("VERSION=bad", "500 Internal Server Error")
	for _, h := range s.hosts {
		h.ShutDown()
	}
	for _, h := range s.hosts {
		h.PowerOn()
	}
	expectVersion("2")
	first.MustRun("VERSION=3 troupe apply compose.yaml")
	expectVersion("3")
	first.Await("SSL_CERT_FILE=shop.pem troupe why shop/web | grep 'status 200 OK from this computer'")
}

// startDjangoHosts starts three hosts. It returns the first one, which has the project's files and resolves its domain.
func startDjangoHosts(s *site) *host {
	pem := filepath.Join(s.t.TempDir(), "shop.pem")
	if err := os.WriteFile(pem, pebbletest.SelfSigned(s.t, time.Now().AddDate(0, 1, 0), domain), 0o600); err != nil {
		s.t.Fatal(err)
	}
	first := s.addHost()
	first.Put(pem, "/root/shop.pem")
	first.Put("testdata/django/compose.yaml", "/root/compose.yaml")
	first.MustRun("echo '127.0.0.1 " + domain + "' >> /etc/hosts; systemctl enable --now troupe-master troupe-agent troupe-marathon troupe-lb")
	first.Await("troupe app list && troupe secret set shop/tls < shop.pem")
	join := strings.TrimSpace(first.MustRun("troupe invite --master 2> /dev/null"))
	for range 2 {
		h := s.addHost()
		h.do(join)
		h.awaitOutput("troupe agents", "^"+h.address+" +active ")
	}
	return first
}
