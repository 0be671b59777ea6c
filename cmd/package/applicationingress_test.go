package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// The shop of TestApplication shares its domain with an app that has a password. Both are behind a proxy that redirects to
// HTTPS. No request fails during renewals and an upgrade, although there is only one balancer. The test builds a second
// package.
func TestApplicationIngress(t *testing.T) {
	hosttest.Slow(t, "apps")
	next := filepath.Join(t.TempDir(), "next.deb")
	t.Run("next package", func(t *testing.T) { // Its end restores the directory.
		if err := os.Rename(onlyPackage(t, makePackages(t, []string{"deb"}, nextVersion)), next); err != nil {
			t.Fatal(err)
		}
	})
	a := newApplication(t)
	a.serveImages(applicationImages(t))
	a.deploy()
	f := &front{application: a, host: a.hosts[0]}
	a.step("put a proxy in front", noneFails, f.start)
	a.step("add an app with a path and a password", noneFails, f.addAdmin)
	defer f.visitAdmin()()
	a.step("renew the certificate", noneFails, f.renewTwice)
	a.step("upgrade the host", noneFails, func() { f.upgrade(next) })
}

const nextVersion, frontAddress = "1.0.1", "10.0.0.254"

// front is a provider's proxy in front of a host. It redirects all of HTTP to HTTPS, and passes HTTPS through.
type front struct {
	*application
	host       *host
	challenges atomic.Int64 // that it has redirected
}

// start also points the domain to the proxy, for the client, the authority and Marathon.
func (f *front) start() {
	listen := func(port string) net.Listener {
		listener, err := net.Listen("tcp", frontAddress+port)
		if err != nil {
			f.t.Fatal(err)
		}
		f.t.Cleanup(func() { listener.Close() })
		return listener
	}
	plain, secure := listen(":80"), listen(":443")
	go http.Serve(plain, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/acme-challenge/") {
			f.challenges.Add(1)
		}
		http.Redirect(w, r, "https://"+domain+r.URL.RequestURI(), http.StatusMovedPermanently)
	}))
	go func() {
		for client, err := secure.Accept(); err == nil; client, err = secure.Accept() {
			go f.pass(client)
		}
	}()
	f.acme.entry.Store(frontAddress)
	f.host.MustRun("hosts=$(grep -v " + domain + " /etc/hosts); printf '%s\\n' \"$hosts\" '" + frontAddress + " " + domain + "' > /etc/hosts")
	f.client.mu.Lock()
	defer f.client.mu.Unlock()
	f.client.entries = []string{frontAddress}
}

// pass doesn't retry, so a refused connection fails the client's request.
func (f *front) pass(client net.Conn) {
	defer client.Close()
	balancer, err := f.Dial(f.t.Context(), "tcp", f.host.address+":443")
	if err != nil {
		return
	}
	go func() {
		io.Copy(balancer, client)
		balancer.Close()
	}()
	io.Copy(client, balancer)
}

func (f *front) addAdmin() {
	hash, err := bcrypt.GenerateFromPassword([]byte("sesame"), bcrypt.MinCost)
	if err != nil {
		f.t.Fatal(err)
	}
	f.host.MustRun(asUser("echo 'ann:" + string(hash) + "' | troupe secret set prod/users"))
	f.host.MustRun(asUser("troupe app run /prod/admin --image=shop:1 --cpus=0.1 --network=troupe --domain=" + domain + ":8000/admin --strip_path --password=prod/users"))
	f.host.Await("curl --fail --silent --show-error --location-trusted --cacert /etc/roots.pem --user ann:sesame http://" + domain + "/admin/health")
}

// visitAdmin requests the protected app with the right password and a wrong one, until the returned function is called.
func (f *front) visitAdmin() (stop func()) {
	visit := func(password string, want int) error {
		response, err := f.client.http.Get("https://ann:" + password + "@" + domain + "/admin/health")
		if err != nil {
			return err
		}
		if response.Body.Close(); response.StatusCode != want {
			return fmt.Errorf("got %s, want %d", response.Status, want)
		}
		return nil
	}
	var visitors sync.WaitGroup
	var stopped atomic.Bool
	for password, want := range map[string]int{"sesame": http.StatusOK, "wrong": http.StatusUnauthorized} {
		visitors.Go(func() {
			for last := false; !last; <-time.After(100 * time.Millisecond) {
				last = stopped.Load()
				if err := visit(password, want); err != nil {
					f.t.Errorf("request with the password %s at %s: %v", password, time.Now().Format(time.TimeOnly), err)
				}
			}
		})
	}
	return func() { stopped.Store(true); visitors.Wait() }
}

// renewTwice requests a certificate that is soon due. Marathon renews that one by itself, if its own check passes the proxy.
func (f *front) renewTwice() {
	f.acme.RenewAfter(20 * time.Second)
	f.host.enter("traffic", "troupe app renew "+domain)
	f.acme.RenewAfter(0)
	challenges := f.challenges.Load()
	f.awaitRequests("get the next certificate", func(all []request) bool {
		return len(all) > 0 && all[0].certificate != all[len(all)-1].certificate
	})
	if redirected := f.challenges.Load() - challenges; redirected < 2 {
		f.t.Errorf("the proxy has redirected %d challenges, want those of Marathon and of the authority", redirected)
	}
}

func (f *front) upgrade(deb string) {
	const process = "systemctl show --value --property=MainPID troupe-lb"
	former := f.host.MustRun(process)
	f.host.Put(deb, "/root/next.deb")
	f.host.MustRun("apt-get install -y ./next.deb")
	f.host.MustRun("dpkg-query --show troupe | grep " + nextVersion)
	f.host.Await("test /proc/$(" + process + ")/exe -ef /usr/bin/troupe")
	if f.host.MustRun(process) == former {
		f.t.Error("the upgrade hasn't restarted the balancer")
	}
	f.host.Await("SSL_CERT_FILE=/etc/roots.pem troupe why " + domain + " | grep 'It is served at'")
	f.awaitHealth(f.host)
}
