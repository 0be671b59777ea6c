package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/troupe-project/troupe/cluster/zookeeper/zkserver"
	"github.com/troupe-project/troupe/cmd/package/machine"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// Guides for Mesos work without changes: testdata/guides contains their commands, which run on hosts where Troupe's
// package replaces that of Mesos.
func TestGuidesForMesos(t *testing.T) {
	hosttest.Slow(t, "mesos")
	t.Parallel()
	pages, err := filepath.Glob("testdata/guides/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("no guides: %v", err)
	}
	repository := packages(t)
	for _, path := range pages {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".md"), func(t *testing.T) {
			t.Parallel()
			enterHostsOfGuides(t)
			readPage(t, path).run(t, func(name string) *machine.Machine {
				m := machine.Boot(t, name)
				m.MustRun("cat >> /etc/hosts <<'END'\n" + namesInGuides + "END")
				repository.connect(m)
				return m
			})
		})
	}
}

// namesInGuides are the hostnames used in guides.
const namesInGuides = `10.0.0.1 master1 master master-ip zk1 marathon-host
10.0.0.2 master2 zk2
10.0.0.3 master3 zk3
10.0.0.4 slave1 agent agent-ip
10.0.0.5 slave2
`

// enterHostsOfGuides moves the test to a network with these addresses and ZooKeeper on the first three. The machines
// share it.
func enterHostsOfGuides(t *testing.T) {
	t.Helper()
	if missing := zkserver.Missing(); missing != "" {
		hosttest.Need(t, missing)
	}
	machine.EnterNetwork(t, "10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.5")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	servers, err := zkserver.Start(ctx, zkserver.Options{Dir: t.TempDir(), Servers: 3, Hosts: []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(servers.Stop)
}

// aptRepository is a directory with the package, for installation with apt.
type aptRepository string

// packaging is held while the package is built.
var packaging sync.Mutex

// packages builds the package from this source, once for all tests.
func packages(t *testing.T) aptRepository {
	t.Helper()
	packaging.Lock()
	defer packaging.Unlock()
	hosttest.NeedRoot(t, "to install packages")
	folder := filepath.Join(filepath.Dir(binary), "packages")
	if _, err := os.Stat(filepath.Join(folder, "Packages")); err == nil {
		return aptRepository(folder)
	}
	command := exec.Command("go", "run", "./cmd/package", "--arch="+runtime.GOARCH, "--kinds=deb", "--dir="+folder)
	command.Dir = "../.."
	if output, err := command.CombinedOutput(); err != nil {
		t.Fatalf("make the package: %v\n%s", err, output)
	}
	list := exec.Command("sh", "-ec", `for deb in *.deb; do
		dpkg-deb --field "$deb"
		echo "Filename: ./$deb"
		echo "Size: $(stat --format=%s "$deb")"
		echo "SHA256: $(sha256sum "$deb" | cut -d" " -f1)"
		echo
	done > list
	mv list Packages`)
	list.Dir = folder
	if output, err := list.CombinedOutput(); err != nil {
		t.Fatalf("list the packages: %v\n%s", err, output)
	}
	return aptRepository(folder)
}

// connect makes the package available on a machine, and no others.
func (r aptRepository) connect(m *machine.Machine) {
	files, _ := os.ReadDir(string(r))
	for _, file := range files {
		m.Put(filepath.Join(string(r), file.Name()), "/srv/packages/"+file.Name())
	}
	m.MustRun("rm -rf /etc/apt/sources.list*; echo 'deb [trusted=yes] file:/srv/packages ./' > /etc/apt/sources.list")
}
