package world_test

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cmd/chaos/internal/world"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// The environment variable asListener makes this program wait for one datagram at an address, for the time in
// forSoLong.
const (
	asListener = "CHAOS_TEST_LISTEN"
	forSoLong  = "CHAOS_TEST_LISTEN_FOR"
)

const (
	patience = time.Minute            // for packets that must arrive
	silence  = 500 * time.Millisecond // for packets that must not arrive
)

func TestMain(m *testing.M) {
	switch {
	case os.Getenv(asListener) != "":
		listen(os.Getenv(asListener), os.Getenv(forSoLong))
	case world.Missing() != "":
		os.Exit(m.Run())
	default:
		os.Exit(world.Enter(m.Run))
	}
}

func listen(address, forSoLong string) {
	wait, err := time.ParseDuration(forSoLong)
	if err != nil {
		fmt.Println(err)
		return
	}
	conn, err := net.ListenPacket("udp", address)
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println("listening")
	conn.SetReadDeadline(time.Now().Add(wait))
	if _, _, err := conn.ReadFrom(make([]byte, 1)); err != nil {
		fmt.Println("silence")
		return
	}
	fmt.Println("heard")
}

func on(host *world.Host, args ...string) *exec.Cmd {
	line := append(host.Enter(), args...)
	return exec.Command(line[0], line[1:]...)
}

// hears reports whether a packet from one host arrives at another within the given time.
func hears(t *testing.T, to, from *world.Host, wait time.Duration) bool {
	t.Helper()
	listener := on(to, os.Args[0])
	listener.Env = append(os.Environ(), asListener+"="+to.Address+":9", forSoLong+"="+wait.String())
	output, err := listener.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := listener.Start(); err != nil {
		t.Fatal(err)
	}
	defer listener.Wait()
	lines := bufio.NewScanner(output)
	lines.Scan()
	if lines.Text() != "listening" {
		t.Fatalf("the listener on %s reported %q", to.Name, lines.Text())
	}
	if said, err := on(from, "bash", "-c", "echo > /dev/udp/"+to.Address+"/9").CombinedOutput(); err != nil {
		t.Fatalf("send from %s: %v: %s", from.Name, err, said)
	}
	lines.Scan()
	return lines.Text() == "heard"
}

// theNetwork is created only once, because a world can't contain several networks.
var theNetwork = sync.OnceValues(func() (*world.Network, error) { return world.NewNetwork("a", "b", "c") })

// Partitions in one or both directions only affect the given hosts, and Heal ends them.
func TestCuts(t *testing.T) {
	hosttest.Need(t, world.Missing())
	network, err := theNetwork()
	if err != nil {
		t.Fatal(err)
	}
	a, b := network.Hosts[0], network.Hosts[1]
	expect := func(when string, want string) {
		t.Helper()
		var got []string
		for _, from := range network.Hosts {
			for _, to := range network.Hosts {
				way, wait := from.Name+to.Name, silence
				if strings.Contains(want, way) {
					wait = patience
				}
				if from != to && hears(t, to, from, wait) {
					got = append(got, way)
				}
			}
		}
		if list := strings.Join(got, " "); list != want {
			t.Errorf("%s: received %s, want %s", when, list, want)
		}
	}
	expect("at first", "ab ac ba bc ca cb")
	if err := b.Deafen(a); err != nil {
		t.Fatal(err)
	}
	expect("after a one-way cut", "ac ba bc ca cb")
	if err := network.Heal(); err != nil {
		t.Fatal(err)
	}
	if err := network.Part([]*world.Host{a}, network.Others(a)); err != nil {
		t.Fatal(err)
	}
	expect("with a alone", "bc cb")
	if err := network.Heal(); err != nil {
		t.Fatal(err)
	}
	expect("in the end", "ab ac ba bc ca cb")
}

func TestDisk(t *testing.T) {
	hosttest.Need(t, world.Missing())
	disk, err := world.MountDisk(filepath.Join(t.TempDir(), "disk"), 1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { disk.Unmount() })
	file := filepath.Join(disk.Dir, "file")
	if err := disk.Fill(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte("x"), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("writing to the full disk: %v", err)
	}
	if err := disk.Free(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte("x"), 0o600); err != nil {
		t.Error(err)
	}
}

// EndOthers also kills orphans, such as tasks whose agent was killed.
func TestEndOthers(t *testing.T) {
	hosttest.Need(t, world.Missing())
	output, err := exec.Command("sh", "-c", "sleep infinity > /dev/null 2>&1 & echo $!").Output()
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(output)))
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(pid, 0); err != nil {
		t.Fatalf("the orphan does not run: %v", err)
	}
	world.EndOthers()
	if err := syscall.Kill(pid, 0); !errors.Is(err, syscall.ESRCH) {
		t.Errorf("the orphan still exists: %v", err)
	}
}
