package daemon

import (
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// Each case is a host with these interfaces and routes. Its name resolves to no other address than loopback.
func TestOwnAddress(t *testing.T) {
	hosttest.NeedRoot(t, "to make network namespaces")
	const card, second = "link add card type veth peer name card-peer; link set card-peer up; address add 10.0.0.1/24 dev card; link set card up", "link add second type veth peer name second-peer; link set second-peer up; address add 10.1.0.1/24 dev second; link set second up"
	const docker0 = "link add docker0 type bridge; address add 172.17.0.1/16 dev docker0; link set docker0 up"
	for _, test := range []struct {
		name, network string
		masters       []string
		want, several string
	}{
		{"only loopback", "link set lo up", []string{"127.0.0.1:5050"}, "", ""},
		{"one card", card, []string{"127.0.0.1:5050"}, "10.0.0.1", ""},
		{"docker0 next to it", docker0 + "; " + card, nil, "10.0.0.1", ""},
		{"only a bridge", docker0, nil, "172.17.0.1", ""},
		{"two cards", card + "; " + second, nil, "", "10.0.0.1 10.1.0.1"},
		{"the default route", card + "; " + second + "; route add default via 10.1.0.9", []string{"127.0.0.1:5050"}, "10.1.0.1", ""},
		{"the master", card + "; " + second + "; route add default via 10.1.0.9", []string{"127.0.0.1:5050", "10.0.0.7:5050"}, "10.0.0.1", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			runtime.LockOSThread() // never unlocked: the thread ends with the test
			if err := syscall.Unshare(syscall.CLONE_NEWNET | syscall.CLONE_NEWUTS); err != nil {
				hosttest.Need(t, "a network namespace: "+err.Error())
			}
			if err := syscall.Sethostname([]byte("localhost")); err != nil {
				t.Fatal(err)
			}
			for _, line := range strings.Split("link set lo up; "+test.network, "; ") {
				if output, err := exec.Command("ip", strings.Fields(line)...).CombinedOutput(); err != nil {
					t.Fatalf("ip %s: %v: %s", line, err, output)
				}
			}
			own, several := ownAddress(test.masters)
			got := own.String()
			if own == nil {
				got = ""
			}
			if got != test.want || strings.Join(several, " ") != test.several {
				t.Errorf("%s, %v; want %s, %s", got, several, test.want, test.several)
			}
		})
	}
}
