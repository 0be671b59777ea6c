package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// Traefik 2 finds the instances of an app in Marathon, passes requests to them, and follows the events of a change.
func TestTraefik(t *testing.T) {
	t.Parallel()
	const program = "/usr/local/lib/troupe-traefik/bin/traefik"
	if _, err := os.Stat(program); err != nil {
		hosttest.Need(t, "Traefik 2, which `task setup` installs if the host has micromamba")
	}
	hosttest.Long(t)
	master, _ := cluster(t, 1)
	marathon := start(t, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(processtest.TempDir(t), "marathon"))
	address, output := "127.0.0.1:"+freePort(t), &log{}
	traefik := exec.Command(program, "--global.checkNewVersion=false", "--global.sendAnonymousUsage=false", "--entryPoints.web.address="+address,
		"--providers.marathon.endpoint=http://"+marathon.address, "--providers.marathon.forceTaskHostname", "--providers.providersThrottleDuration=100ms")
	traefik.Stdout, traefik.Stderr = output, output
	if err := traefik.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { traefik.Process.Kill(); traefik.Wait() })
	for _, change := range [][2]string{{"run", "first"}, {"update", "second"}} {
		if got := troupe(t, nil, append([]string{"app", change[0], "web", "--marathon=" + marathon.address}, webApp(t, change[1])...)...); got.status != 0 {
			t.Fatal(got)
		}
		eventually(t, "Traefik reaches the new instance", func() error {
			request, _ := http.NewRequest("GET", "http://"+address, nil)
			request.Host = "web"
			if got, err := bodyOrError(http.DefaultClient.Do(request)); got != change[1]+" for 127.0.0.1" {
				return fmt.Errorf("got %q, %v\n%s", got, err, output)
			}
			return nil
		})
	}
}
