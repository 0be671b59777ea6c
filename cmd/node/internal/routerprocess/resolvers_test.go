package routerprocess

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/miekg/dns"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/network/router/routertest"
)

const nginx = "/usr/local/lib/troupe-nginx/usr/sbin/nginx"

// All common resolvers find an app before a host with its name, and other hosts through the search domains.
func TestResolvers(t *testing.T) {
	hosttest.Long(t)
	for _, program := range []string{"gcc", "musl-gcc", "java", nginx} {
		if _, err := exec.LookPath(program); err != nil {
			hosttest.Need(t, program+" (.ci/setup)")
		}
	}
	if !networktest.Alone(t) {
		return
	}
	s, dir := newScene(t), t.TempDir()
	const search = "search lab.test corp.test\n"
	s.check(errors.Join(
		os.WriteFile(dir+"/host.conf", []byte("nameserver 127.0.0.1\noptions ndots:5\n"+search), 0o644),
		syscall.Mount(dir+"/host.conf", "/etc/resolv.conf", "", syscall.MS_BIND, ""),
	))
	s.NameServers = nil
	h := s.AddHost(1500)
	s.serveZone(h, map[string]string{"db.corp.test.": "192.0.2.1", "nas.corp.test.": "192.0.2.2", "git.dev.corp.test.": "192.0.2.3", "wiki.test.": "192.0.2.4", "wiki.test.corp.test.": "192.0.2.5"})
	client := s.job(h, "/shop")
	const names = "db nas git.dev wiki.test missing"
	want := s.Service("/shop/db").String() + " 192.0.2.2 192.0.2.3 192.0.2.4 unknown"
	s.resolve(client, "db") // The router is ready.

	// The agent writes such a file; see TestResolverOptions in isolation/network.
	s.check(os.WriteFile(dir+"/container.conf", fmt.Appendf(nil, "%soptions timeout:2 attempts:3 ndots:0\nnameserver %s\n", search, client.Gateway), 0o644))
	s.run(s.Outside, fmt.Sprintf("gcc -o %[1]s/glibc testdata/lookup.c && musl-gcc -static -o %[1]s/musl testdata/lookup.c", dir))
	self, err := os.Executable()
	s.check(err)
	for resolver, command := range map[string]string{
		"glibc": dir + "/glibc", "musl": dir + "/musl", "Java": "java -XX:TieredStopAtLevel=1 testdata/Lookup.java", "Go": "env " + lookupVariable + "=1 " + self,
	} {
		output := s.run(client.Namespace, fmt.Sprintf("unshare --mount sh -ec 'mount --bind %s/container.conf /etc/resolv.conf; %s %s'", dir, command, names))
		if got := strings.Join(strings.Fields(string(output)), " "); got != want {
			t.Errorf("%s: got %s, want %s", resolver, got, want)
		}
	}
	if got := s.lookUpWithNginx(client, dir, strings.Fields(names)); got != want {
		t.Errorf("nginx: got %s, want %s", got, want)
	}
}

// lookupVariable makes the test program resolve its arguments like testdata/lookup.c.
const lookupVariable = "TROUPE_TEST_LOOKUP"

func init() {
	if os.Getenv(lookupVariable) == "" {
		return
	}
	for _, name := range os.Args[1:] {
		addresses, _ := (&net.Resolver{PreferGo: true}).LookupHost(context.Background(), name)
		fmt.Println(append(addresses, "unknown")[0])
	}
	os.Exit(0)
}

// serveZone runs a name server with these addresses on the loopback interface of a host.
func (s scene) serveZone(h *routertest.Host, zone map[string]string) {
	s.check(h.Do(func() error {
		packets, err := net.ListenPacket("udp4", "127.0.0.1:53")
		go (&dns.Server{PacketConn: packets, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
			response, question := new(dns.Msg).SetReply(query), query.Question[0]
			if response.RecursionAvailable = true; zone[question.Name] == "" {
				response.Rcode = dns.RcodeNameError
			} else if question.Qtype == dns.TypeA {
				response.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: question.Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 10}, A: net.ParseIP(zone[question.Name])}}
			}
			w.WriteMsg(response)
		})}).ActivateAndServe()
		return err
	}))
}

// lookUpWithNginx returns the addresses to which nginx tries to pass requests, with the name server that images expect.
func (s scene) lookUpWithNginx(client *routertest.Container, dir string, names []string) string {
	configuration := "daemon off; master_process off; pid nginx.pid; events {} http { access_log off;"
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		configuration += kind + "_temp_path " + dir + ";"
	}
	configuration += `server { listen 80; resolver 127.0.0.11; proxy_connect_timeout 10ms;
		location / { add_header Upstream $upstream_addr always; proxy_pass http://$host; } } }`
	s.check(os.WriteFile(dir+"/nginx.conf", []byte(configuration), 0o644))
	server := exec.Command(nginx, "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	s.check(client.Do(server.Start))
	defer server.Wait()
	defer server.Process.Kill()
	var addresses []string
	for _, name := range names {
		var connection net.Conn
		hosttest.Eventually(s.t, "connect to nginx", func() (err error) {
			connection, err = client.DialAddress("tcp", "127.0.0.1:80")
			return err
		})
		fmt.Fprintf(connection, "GET / HTTP/1.0\r\nHost: %s\r\n\r\n", name)
		response, err := http.ReadResponse(bufio.NewReader(connection), nil)
		s.check(err)
		connection.Close()
		if upstream, err := netip.ParseAddrPort(response.Header.Get("Upstream")); err == nil {
			addresses = append(addresses, upstream.Addr().String())
		} else {
			addresses = append(addresses, "unknown")
		}
	}
	return strings.Join(addresses, " ")
}
