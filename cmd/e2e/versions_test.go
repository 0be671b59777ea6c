package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
)

// previousRelease is the commit of version 0.4.0.
const previousRelease = "5372eeb3"

// releasesVariable names a folder in which the programs of releases are kept between runs, as troupe-COMMIT.
const releasesVariable = "TROUPE_E2E_RELEASES"

// releasedProgram returns the program of the previous release, and builds it if necessary.
func releasedProgram(t *testing.T) string {
	if os.Getenv(releasesVariable) == "" {
		t.Setenv(releasesVariable, t.TempDir())
	}
	program := filepath.Join(os.Getenv(releasesVariable), "troupe-"+previousRelease)
	if _, err := os.Stat(program); err == nil {
		return program
	}
	build := exec.Command("bash", "-c", `set -o pipefail; git archive "$1" | tar -x -C "$2" && cd "$2" && CGO_ENABLED=0 go build -o "$3" ./cmd/troupe`,
		"build", previousRelease, t.TempDir(), program)
	build.Dir = "../.."
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build %s, which must be in the repository's history: %v\n%s", previousRelease, err, output)
	}
	return program
}

// The daemons of the previous release are upgraded one at a time. The commands of both versions work at each step, and no task restarts.
func TestUpgradeOfDaemons(t *testing.T) {
	// Not parallel, since it sets releasesVariable.
	hosttest.NeedRoot(t, "to create networks")
	released := releasedProgram(t)
	if !networktest.Alone(t) {
		return
	}
	c := startSharedCluster(t, released, "--network_range=auto")
	current := &versionUser{t: t, cluster: c, program: binary, other: released, folder: t.TempDir()}
	former := &versionUser{t: t, cluster: c, program: released, other: binary, folder: t.TempDir()}
	unchanged := "apply " + (&versionUser{t: t, cluster: c, folder: t.TempDir()}).stack("kept", 1)
	former.run(unchanged)
	before := former.apps("kept")
	for step, d := range []*daemon{c.master, c.marathon, c.agent} {
		d.kill(syscall.SIGKILL)
		d.program = binary
		d.restart()
		eventually(t, "the cluster has recovered", func() error {
			got := current.try(binary, "exec", "kept/db", "--", "true")
			return errorUnless(got.status == 0 && current.try(binary, "app", "list").status == 0, got)
		})
		for group, u := range map[string]*versionUser{"current": current, "former": former} {
			u.run("apply " + u.stack(group, step+1))
			u.inside(group+"/db", "echo row >> /data/rows; cat /data/rows", strings.Repeat("row\n", step+1))
			u.run(unchanged)
			u.await("kept", before, "db 1 [kept], web 1 [kept]")
		}
	}
}

// versionUser has the command of one version. It checks the results with the other one.
type versionUser struct {
	t                      *testing.T
	cluster                *sharedCluster
	program, other, folder string
}

func (u *versionUser) try(program string, args ...string) result {
	return run(u.t, program, u.cluster.env(), args...)
}

// run runs a command line, which must succeed.
func (u *versionUser) run(line string) {
	u.t.Helper()
	if got := u.try(u.program, strings.Fields(line)...); got.status != 0 {
		u.t.Fatalf("troupe %s: %v", line, got)
	}
}

// inside runs a script in an instance of an app, which must print a text.
func (u *versionUser) inside(app, script, want string) {
	u.t.Helper()
	if got := u.try(u.other, "exec", app, "--", "sh", "-c", script); got.status != 0 || got.stdout != want {
		u.t.Fatalf("%s in %s: %v\nwant %q", script, app, got, want)
	}
}

func (u *versionUser) apps(group string) []groupApp {
	apps, err := u.cluster.apps(group)
	if err != nil {
		u.t.Fatal(err)
	}
	return apps
}

// await waits for a state in the format of describeApps.
func (u *versionUser) await(group string, before []groupApp, want string) {
	u.t.Helper()
	eventually(u.t, "the apps of "+group, func() error {
		state := describeApps(u.apps(group), before)
		return errorUnless(state == want, state, ", want ", want)
	})
}

// stack writes a Compose file, and returns the flags for it. The database has a named volume, and one of its image.
func (u *versionUser) stack(group string, build int) string {
	config := v1.Config{
		Env: []string{"PATH=/bin"}, Volumes: map[string]struct{}{"/anonymous": {}}, Cmd: []string{"sh", "-c", "trap exit TERM; sleep 1000 & wait"},
	}
	store := u.cluster.registry.Push(group+"/store:1", imagetest.Image(u.t, config, imagetest.Busybox(u.t)))
	path := filepath.Join(u.folder, "compose.yaml")
	write(u.t, path, fmt.Sprintf(`
services:
  db: {image: %[1]q, environment: [BUILD=%[3]d], volumes: ["data:/data"], mem_limit: 64m, healthcheck: {test: [CMD, "true"], interval: 1s}}
  web:
    image: %[2]q
    init: true
    environment: [BUILD=%[3]d]
    command: sleep 1000
    healthcheck: {test: [CMD, "true"], interval: 1s}
    depends_on: {db: {condition: service_healthy}}
    mem_limit: 64m
volumes: {data: {}}
`, store, u.cluster.image, build))
	return "--group=" + group + " --compose=" + path
}
