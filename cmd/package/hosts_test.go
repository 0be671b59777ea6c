package main

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/cmd/internal/tracetest"
	"github.com/troupe-project/troupe/cmd/package/machine"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

// This file has what tests with several hosts share: their network, the package, a registry and the documentation.

// documentation is an absolute path, because tests that build packages change the directory.
var documentation, _ = filepath.Abs("../../docs")

// installation is the page that sets up hosts without `troupe host`.
const installation = "by-hand"

// readPage returns the text of a page, whose name is unique among the folders of the manual.
func readPage(t *testing.T, page string) string {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(documentation, "*", page+".md")) // The pattern is valid.
	if len(paths) != 1 {
		t.Fatalf("the manual has %d pages named %s.md", len(paths), page)
	}
	return readFile(t, paths[0])
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// shown returns a command that a page of the documentation must contain.
func shown(t *testing.T, page, command string) string {
	t.Helper()
	if !strings.Contains(strings.Join(strings.Fields(readPage(t, page)), " "), command) {
		t.Errorf("%s.md doesn't contain %s", page, command)
	}
	return command
}

// sharedPackage is the content of the Debian package, which is built once.
var sharedPackage []byte

// site is a network with hosts. The test has the address 10.0.0.254.
type site struct {
	*machine.Network
	t     *testing.T
	deb   string
	hosts []*host
	// added counts the hosts, including those that were removed from the list.
	added int
	// recorded makes the services of new hosts write recordings, which are replayed at the end of the test.
	recorded bool
}

// parallelWithPackage lets the test continue in parallel with others. It returns the path of the package, in a new folder.
func parallelWithPackage(t *testing.T) string {
	t.Helper()
	if sharedPackage == nil {
		t.Run("package", func(t *testing.T) { // Its end restores the directory.
			built, err := filepath.Glob(filepath.Join(makePackages(t, []string{"deb"}, "1.0.0"), "*.deb"))
			if err != nil || len(built) != 1 {
				t.Fatalf("the packages are %v, %v", built, err)
			}
			if sharedPackage, err = os.ReadFile(built[0]); err != nil {
				t.Fatal(err)
			}
		})
	}
	if sharedPackage == nil {
		t.Skip("the package wasn't built")
	}
	t.Parallel()
	deb := filepath.Join(t.TempDir(), "troupe.deb")
	if err := os.WriteFile(deb, sharedPackage, 0o644); err != nil {
		t.Fatal(err)
	}
	return deb
}

// newSite lets the test continue in parallel with others, in a network of its own.
func newSite(t *testing.T) *site {
	t.Helper()
	deb := parallelWithPackage(t)
	return &site{Network: machine.NewNetwork(t, "10.0.0.254"), t: t, deb: deb}
}

// serveImages starts the registry of all hosts. The result adds another image.
func (s *site) serveImages(images map[string]v1.Image) (push func(name string, image v1.Image)) {
	listener, err := net.Listen("tcp", "10.0.0.254:5000")
	if err != nil {
		s.t.Fatal(err)
	}
	server := &http.Server{}
	s.t.Cleanup(func() { server.Close() })
	// The client that pushes the images runs in threads outside of the site's network.
	var outside sync.WaitGroup
	var registry *imagetest.Registry
	outside.Go(func() {
		registry = imagetest.Serve(s.t, func(handler http.Handler) http.Handler {
			server.Handler = handler
			return handler
		})
	})
	outside.Wait()
	push = func(name string, image v1.Image) {
		outside.Go(func() { registry.Push(name, image) })
		outside.Wait()
	}
	for name, image := range images {
		push(name, image)
	}
	go server.Serve(listener)
	return push
}

// host is a machine with the package, and with the user eve, who may use sudo.
type host struct {
	*machine.Machine
	t             *testing.T
	name, address string
}

// bootHost boots hostN with the address 10.0.0.N, without the package.
func (s *site) bootHost() *host {
	s.t.Helper()
	s.added++
	number := s.added
	h := &host{t: s.t, name: fmt.Sprint("host", number), address: fmt.Sprint("10.0.0.", number)}
	h.Machine = s.Boot(h.name, h.address)
	s.hosts = append(s.hosts, h)
	h.MustRun("useradd --create-home --shell=/bin/bash eve; echo 'eve ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/eve; sync --file-system /")
	return h
}

// addHost boots the next host, and installs the package.
func (s *site) addHost() *host {
	s.t.Helper()
	h := s.bootHost()
	h.Put(s.deb, "/home/eve/dist/troupe_1.0.0.deb")
	h.enter(installation, "sudo apt-get install -y ./dist/troupe_*.deb")
	h.enter(installation, "sudo usermod --append --groups=troupe $USER")
	h.do("echo 'docker_registry: http://10.0.0.254:5000' | sudo tee --append /etc/troupe/agent.yaml")
	if s.recorded {
		h.MustRun("for node in master agent marathon chronos batch; do echo trace: " + recordings + "/$node >> /etc/troupe/$node.yaml; done")
		s.t.Cleanup(h.replay)
	}
	h.MustRun("sync /etc/troupe/*.yaml")
	return h
}

// recordings is the folder of a host with one recording for each service.
const recordings = "/var/lib/recordings"

// replay checks that the recordings of a host replay without a difference, also if the test has switched it off.
func (h *host) replay() {
	if h.t.Failed() {
		return
	}
	if !h.IsOn() {
		h.PowerOn()
	}
	output, status, err := h.Run("systemctl stop troupe-{master,agent,marathon,chronos,batch} && troupe trace replay " + recordings)
	if err != nil {
		h.t.Fatal(err)
	}
	tracetest.CheckReplay(h.t, h.name, status, output)
}

// asUser returns a script that runs a command in a login shell of eve.
func asUser(command string) string {
	return "su - eve -c '" + strings.ReplaceAll(command, "'", `'\''`) + "'"
}

// do runs a command as eve, and returns its output.
func (h *host) do(command string) string {
	h.t.Helper()
	return h.MustRun(asUser(command))
}

// enter is like do, for a command that a page of the documentation shows.
func (h *host) enter(page, command string) string {
	h.t.Helper()
	return h.do(shown(h.t, page, command))
}

// await is like awaitOutput, for a command that a page of the documentation shows.
func (h *host) await(page, command, expression string) string {
	h.t.Helper()
	return h.awaitOutput(shown(h.t, page, command), expression)
}

// awaitOutput repeats a command as eve until its output has a line that matches a regular expression.
func (h *host) awaitOutput(command, expression string) string {
	h.t.Helper()
	return h.Await("output=$(" + asUser(command) + ` 2>&1) && grep -E '` + expression + `' <<< "$output" || ! echo "$output"`)
}
