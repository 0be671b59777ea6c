package network

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
)

// The standard plugin bandwidth limits the traffic of each container in a network.
func TestBandwidth(t *testing.T) {
	p := newNetworkedAgent(t)
	const limited = `{"cniVersion": "0.4.0", "name": "limited", "plugins": [
		{"type": "bridge", "bridge": "limited0", "isGateway": true, "ipam": {"type": "host-local", "subnet": "10.12.0.0/24", "dataDir": %q}},
		{"type": "bandwidth", "egressRate": 8000000, "egressBurst": 800000}]}`
	if err := os.WriteFile(filepath.Join(p.configurations, "limited.conflist"), fmt.Appendf(nil, limited, t.TempDir()), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(networktest.Plugins, "bandwidth")); err != nil {
		t.Fatal(err)
	}
	const size = 1 << 20
	server := join(p.Shell("server", fmt.Sprintf("echo $MESOS_CONTAINER_IP > ip; head -c %d /dev/zero > page; exec busybox httpd -f -p 80", size)), "limited")
	if _, err := p.Start(server); err != nil {
		t.Fatal(err)
	}
	var received int64
	var begun time.Time
	hosttest.Eventually(t, "the page is received", func() error {
		address, _ := os.ReadFile(filepath.Join(server.GetSandbox(), "ip"))
		begun = time.Now()
		response, err := http.Get("http://" + net.JoinHostPort(strings.TrimSpace(string(address)), "80") + "/page")
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if received, err = io.Copy(io.Discard, response.Body); received < size {
			return fmt.Errorf("only %d bytes: %v", received, err)
		}
		return nil
	})
	// 1 MB at 1 MB per second, except for the first 100 KB.
	if took := time.Since(begun); took < 700*time.Millisecond {
		t.Errorf("the container sent %d bytes in %s", received, took)
	}
}
