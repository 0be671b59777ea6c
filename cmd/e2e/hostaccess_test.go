package e2e

import (
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

const appsOnHost = `
id: /tools
apps:
  - {id: plain, cmd: sleep 1000, cpus: 0.1, mem: 32}
  - {id: report, cmd: sleep 1000, cpus: 0.1, mem: 32, secrets: {key: {source: tools/key}}, env: {KEY: {secret: key}}}
  - id: export
    cmd: sleep 1000
    cpus: 0.1
    mem: 32
    container: {volumes: [{containerPath: data, mode: RW, persistent: {name: data}}]}
`

// An unconfined app with a secret or volume of a group is reported while that group has a deployer.
func TestExposedHostIsReported(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startShared(t)
	write(t, c.dir+"/tools.yaml", appsOnHost)
	c.must(t, "ops", "secret", "set", "tools/key", "--file="+c.dir+"/ann")
	c.must(t, "ops", "apply", c.dir+"/tools.yaml")
	c.must(t, "ops", "access", "grant", "ann", "deployer", "/tools")
	eventually(t, "both apps are reported", func() error {
		got := c.troupe(t, "ops", "trouble", "-o", "json")
		return errorUnless(strings.Contains(got.stdout, "app /tools/report runs without an image, and the deployers of /tools control its secret tools/key") &&
			strings.Contains(got.stdout, "control its volume /tools/data") && !strings.Contains(got.stdout, "/tools/plain"), got)
	})
	c.must(t, "ops", "access", "grant", "bob", "deployer", "/shop")
	c.must(t, "ops", "access", "grant", "ann", "viewer", "/tools")
	eventually(t, "the warnings end", func() error {
		got := c.troupe(t, "ops", "trouble", "-o", "json")
		return errorUnless(strings.Contains(got.stdout, "/shop/waiting") && !strings.Contains(got.stdout, "host_exposed"), got)
	})
}
