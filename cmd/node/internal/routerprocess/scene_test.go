package routerprocess

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/host/hosttest/guest"
	"github.com/troupe-project/troupe/isolation/network/router/routertest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
)

func TestMain(m *testing.M) { guest.Main(m) }

// scene is a cluster of real routers. Its servers listen on port 5432, by TCP and UDP.
type scene struct {
	*routertest.Cluster
	t *testing.T
}

func newScene(t *testing.T) scene {
	t.Helper()
	hosttest.NeedRoot(t, "to create networks")
	s := scene{routertest.New(t.TempDir(), "", func(err error) { t.Fatal(err) }), t}
	t.Cleanup(func() {
		for _, h := range s.Hosts {
			if log, _ := os.ReadFile(h.Dir + "/log"); len(log) > 0 {
				t.Logf("log of %s:\n%s", h.ID, log)
			}
		}
		s.Close()
	})
	return s
}

func (s scene) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// server starts a ready instance that serves its address as its name.
func (s scene) server(h *routertest.Host, service string, ports ...*local.PublishedPort) *routertest.Container {
	c := h.Run(service, ports...)
	s.serve(c.Namespace, c.Address.String())
	return c
}

// job starts a client that is not an instance of a service.
func (s scene) job(h *routertest.Host, groups ...string) *routertest.Container {
	return h.Join(&routing.Member{Groups: groups}, &local.Attachment{})
}

// serve responds with a line that has the name and the address of the client, followed by what the client sends.
func (s scene) serve(space routertest.Namespace, name string) {
	greeting := func(client net.Addr) []byte {
		return fmt.Appendln(nil, name, "sees", netip.MustParseAddrPort(client.String()).Addr())
	}
	s.check(space.Do(func() error {
		listener, tcpErr := net.Listen("tcp4", ":5432")
		packets, err := net.ListenPacket("udp4", ":5432")
		if err := errors.Join(tcpErr, err); err != nil {
			return err
		}
		s.t.Cleanup(func() { listener.Close(); packets.Close() })
		go func() {
			for connection, err := listener.Accept(); err == nil; connection, err = listener.Accept() {
				go func() {
					defer connection.Close()
					connection.Write(greeting(connection.RemoteAddr()))
					io.Copy(connection, struct{ io.Reader }{connection})
				}()
			}
		}()
		go func() {
			packet := make([]byte, 1<<16)
			for n, client, err := packets.ReadFrom(packet); err == nil; n, client, err = packets.ReadFrom(packet) {
				packets.WriteTo(append(greeting(client), packet[:n]...), client)
			}
		}()
		return nil
	}))
}

func sees(server *routertest.Container, client netip.Addr) string {
	return fmt.Sprint(server.Address, " sees ", client)
}

// ask returns the greeting of a server, or "refused", "no answer" or another error.
func ask(from routertest.Namespace, network string, address netip.Addr, port uint16) string {
	connection, err := from.DialAddress(network, netip.AddrPortFrom(address, port).String())
	if err != nil {
		return describe(err)
	}
	defer connection.Close()
	if network == "udp" {
		connection.Write([]byte("hello"))
	}
	return readLine(connection, time.Second)
}

func readLine(connection net.Conn, timeout time.Duration) string {
	connection.SetReadDeadline(time.Now().Add(timeout))
	line, err := bufio.NewReaderSize(connection, 1<<16).ReadString('\n')
	if err != nil {
		return describe(err)
	}
	return strings.TrimSpace(line)
}

func describe(err error) string {
	var failed net.Error
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return "refused"
	case errors.As(err, &failed) && failed.Timeout():
		return "no answer"
	}
	return err.Error()
}

// expect checks the first answer. It only repeats a request that has timed out, as on a busy machine.
func (s scene) expect(from routertest.Namespace, network string, address netip.Addr, port uint16, want string) {
	s.t.Helper()
	if got := s.answer(from, network, address, port, want); got != want {
		s.t.Errorf("%s to %s:%d: %s, want %s", network, address, port, got, want)
	}
}

func (s scene) answer(from routertest.Namespace, network string, address netip.Addr, port uint16, want string) (got string) {
	s.t.Helper()
	hosttest.Eventually(s.t, fmt.Sprintf("%s to %s:%d", network, address, port), func() error {
		if got = ask(from, network, address, port); got == "no answer" && want != got {
			return errors.New(got)
		}
		return nil
	})
	return got
}

// expectServers checks which servers get the next connections of a client. With three servers, the chance to miss one
// is below 1 in 10^10.
func (s scene) expectServers(client *routertest.Container, address netip.Addr, servers ...*routertest.Container) {
	s.t.Helper()
	got, want := map[string]bool{}, map[string]bool{}
	for range 60 {
		got[s.answer(client.Namespace, "tcp", address, 5432, "")] = true
	}
	for _, server := range servers {
		want[sees(server, client.Address)] = true
	}
	if !maps.Equal(got, want) {
		s.t.Errorf("answers: %q, want %q", slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want)))
	}
}

// connect opens a TCP connection, and returns a function that checks whether it still works.
func (s scene) connect(from routertest.Namespace, address netip.Addr, port uint16) (echo func(text string)) {
	s.t.Helper()
	var connection net.Conn
	hosttest.Eventually(s.t, "connect", func() (err error) {
		connection, err = from.DialAddress("tcp", netip.AddrPortFrom(address, port).String())
		return err
	})
	s.t.Cleanup(func() { connection.Close() })
	readLine(connection, hosttest.Patience)
	return func(text string) {
		s.t.Helper()
		go fmt.Fprintln(connection, text)
		if got := readLine(connection, hosttest.Patience); got != text {
			s.t.Errorf("the connection to %s returned %.80q", address, got)
		}
	}
}

// lookUp returns the addresses, the name or the error code with which a server answers.
func (s scene) lookUp(from routertest.Namespace, network string, server netip.Addr, name string, kind uint16) (answer string) {
	s.t.Helper()
	var response *dns.Msg
	hosttest.Eventually(s.t, "look up "+name, func() error {
		return from.Do(func() (err error) {
			response, _, err = (&dns.Client{Net: network}).Exchange(new(dns.Msg).SetQuestion(name, kind), server.String()+":53")
			if errors.Is(err, syscall.ECONNREFUSED) && network == "udp" {
				s.t.Errorf("the query for %s was refused, so a resolver wouldn't repeat it", name)
			}
			return err
		})
	})
	for _, record := range response.Answer {
		answer += dns.Field(record, 1)
	}
	if answer == "" {
		return dns.RcodeToString[response.Rcode]
	}
	return answer
}

func (s scene) resolve(client *routertest.Container, name string) netip.Addr {
	s.t.Helper()
	answer := s.lookUp(client.Namespace, "udp", client.Gateway, name+".", dns.TypeA)
	address, err := netip.ParseAddr(answer)
	if err != nil {
		s.t.Fatalf("%s: %s", name, answer)
	}
	return address
}

// run runs a shell command in a namespace.
func (s scene) run(space routertest.Namespace, command string) (output []byte) {
	s.t.Helper()
	if _, err := exec.LookPath(strings.Fields(command)[0]); err != nil {
		hosttest.Need(s.t, strings.Fields(command)[0]+" (.ci/setup)")
	}
	err := space.Do(func() (err error) {
		output, err = exec.Command("sh", "-c", command).CombinedOutput()
		return err
	})
	if err != nil {
		s.t.Fatalf("%s: %v: %s", command, err, output)
	}
	return output
}

// awaitReport waits until the report of a router has a property.
func (s scene) awaitReport(h *routertest.Host, what string, has func(*routing.RouterReport) bool) {
	s.t.Helper()
	hosttest.Eventually(s.t, what, func() error {
		if report := h.Report(); !has(report) {
			return fmt.Errorf("the report is %v", report)
		}
		return nil
	})
}

// killRouter kills the router process of a host, and waits for the next one if the agent runs.
func (s scene) killRouter(h *routertest.Host) {
	s.t.Helper()
	killed := h.Process()
	if killed == 0 {
		s.t.Fatal("no router process")
	}
	s.check(syscall.Kill(killed, syscall.SIGKILL))
	hosttest.Eventually(s.t, "replace the router process", func() error {
		if pid := h.Process(); pid == killed || pid == 0 && h.Router != nil {
			return fmt.Errorf("the process is %d", pid)
		}
		return nil
	})
}
