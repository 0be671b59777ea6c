package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
)

// The commits of the releases 0.1.0, 0.2.0 and 0.3.0.
const firstRelease, secondRelease, lastRelease = "72e00a37", "4ba1b77e", "c2ff86b3"

// releasesVariable names a folder in which the programs of releases are kept between runs, as troupe-COMMIT.
const releasesVariable = "TROUPE_E2E_RELEASES"

// releasedProgram returns the program of a release, and builds it if necessary.
func releasedProgram(t *testing.T, commit string) string {
	if os.Getenv(releasesVariable) == "" {
		t.Setenv(releasesVariable, t.TempDir())
	}
	program := filepath.Join(os.Getenv(releasesVariable), "troupe-"+commit)
	if _, err := os.Stat(program); err == nil {
		return program
	}
	build := exec.Command("bash", "-c", `set -o pipefail; git archive "$1" | tar -x -C "$2" && cd "$2" && CGO_ENABLED=0 go build -o "$3" ./cmd/troupe`,
		"build", commit, t.TempDir(), program)
	build.Dir = "../.."
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build %s, which must be in the repository's history: %v\n%s", commit, err, output)
	}
	return program
}

// The daemons of the last release are upgraded one at a time. The commands of both versions work at each step, and no task restarts.
func TestUpgradeOfDaemons(t *testing.T) {
	// Not parallel, since it sets releasesVariable.
	hosttest.NeedRoot(t, "to create networks")
	released := releasedProgram(t, lastRelease)
	if !networktest.Alone(t) {
		return
	}
	c := startSharedCluster(t, released, "--network_range=auto")
	current := &versionUser{t: t, cluster: c, program: binary, other: released, folder: t.TempDir()}
	former := &versionUser{t: t, cluster: c, program: released, other: binary, folder: t.TempDir()}
	unchanged := "apply " + (&versionUser{t: t, cluster: c, folder: t.TempDir()}).stack("kept", "db", 1, true)
	former.run(0, unchanged)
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
			u.run(0, "apply "+u.stack(group, "db", step+1, true))
			u.inside(group+"/db", "echo row >> /data/rows; cat /data/rows", strings.Repeat("row\n", step+1))
			u.run(0, unchanged)
			u.await("kept", before, "db 1 [kept], web 1 [kept]")
		}
	}
}

// Commands and clusters of different versions work together.
func TestMixedVersions(t *testing.T) {
	hosttest.Slow(t, "upgrades")
	// Not parallel, since it sets releasesVariable. The subtests can't build programs, because their networks have no module proxy.
	hosttest.NeedRoot(t, "to create networks")
	programs := map[string]string{firstRelease: releasedProgram(t, firstRelease), secondRelease: releasedProgram(t, secondRelease)}
	t.Run("released-commands", func(t *testing.T) { useReleasedCommands(t, programs) })
	t.Run("released-cluster", func(t *testing.T) { useReleasedCluster(t, programs[secondRelease]) })
}

// The commands of each release apply their tutorial and a Compose stack to a current cluster, and lose nothing.
func useReleasedCommands(t *testing.T, programs map[string]string) {
	if !networktest.Alone(t) {
		return
	}
	c := startSharedCluster(t, binary, "--network_range=auto")
	for commit, program := range programs {
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			u := &versionUser{t: t, cluster: c, program: program, other: binary, folder: t.TempDir()}
			u.followTutorial(commit, "prod-"+commit)
			u.applyStack("own-"+commit, program)
			u.applyStack("current-"+commit, binary)
		})
	}
}

// The current command does the same on a cluster of the last release, and carries out the operations that this Marathon doesn't know.
func useReleasedCluster(t *testing.T, released string) {
	if !networktest.Alone(t) {
		return
	}
	c := startSharedCluster(t, released, "--network_range=auto")
	for name, steps := range map[string]func(*versionUser){
		"tutorial":       func(u *versionUser) { u.followTutorial(secondRelease, "prod") },
		"own-stack":      func(u *versionUser) { u.applyStack("own", binary) },
		"released-stack": func(u *versionUser) { u.applyStack("released", released) },
		"operations":     func(u *versionUser) { u.operate("shop") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			steps(&versionUser{t: t, cluster: c, program: binary, other: released, folder: t.TempDir()})
		})
	}
}

// versionUser has the command of one version. The cluster has the version of the other one.
type versionUser struct {
	t                      *testing.T
	cluster                *sharedCluster
	program, other, folder string
}

func (u *versionUser) try(program string, args ...string) result {
	return run(u.t, program, u.cluster.env(), args...)
}

// run runs a command line, which must exit with a status.
func (u *versionUser) run(status int, line string) {
	u.t.Helper()
	if got := u.try(u.program, strings.Fields(line)...); got.status != status {
		u.t.Fatalf("troupe %s: %v\nwant status %d", line, got, status)
	}
}

// file writes a file, and returns its path.
func (u *versionUser) file(name, content string) string {
	path := filepath.Join(u.folder, name)
	write(u.t, path, content)
	return path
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

// applyUnchanged runs a command line that must not change a group, and returns its result.
func (u *versionUser) applyUnchanged(group, line string) result {
	u.t.Helper()
	before := u.apps(group)
	got := u.try(u.program, strings.Fields(line)...)
	if after := u.apps(group); !reflect.DeepEqual(after, before) {
		u.t.Fatalf("troupe %s: %v\nhas changed %+v\nto %+v", line, got, before, after)
	}
	return got
}

// pushServer pushes an image that stands for a server, and returns its name. It responds with HTTP on a port, and has the commands that
// the tutorials use.
func (u *versionUser) pushServer(name string, port int, build string, volumes ...string) string {
	config := v1.Config{
		Env: []string{"PATH=/bin", "VERSION=" + build}, Volumes: map[string]struct{}{},
		Cmd: []string{"sh", "-c", fmt.Sprintf("trap exit TERM; touch /tmp/health; busybox httpd -p %d -h /tmp; sleep 1000 & wait", port)},
	}
	for _, path := range volumes {
		config.Volumes[path] = struct{}{}
	}
	layer := imagetest.Layer(u.t, imagetest.Folder("bin"), emptyScript("bin/shop"), emptyScript("bin/pg_isready"))
	return u.cluster.registry.Push(name, imagetest.Image(u.t, config, imagetest.Busybox(u.t), layer))
}

// emptyScript returns a program that succeeds.
func emptyScript(name string) *imagetest.Entry {
	entry := imagetest.File(name, "#!/bin/sh\n")
	entry.Mode = 0o755
	return entry
}

// followTutorial deploys the application in the tutorial of a commit, and releases a new version. The images and the domain are stand-ins.
func (u *versionUser) followTutorial(commit, group string) {
	page, err := exec.Command("git", "show", commit+":docs/tutorial.md").Output()
	definition := regexp.MustCompile("(?s)```yaml\n(id: /prod\n.*?)```").FindSubmatch(page)
	if err != nil || definition == nil {
		u.t.Fatalf("the tutorial of %s has no definition: %v", commit, err)
	}
	shop := strings.TrimSuffix(u.pushServer(group+"/shop:1", 8000, "1"), ":1")
	u.pushServer(group+"/shop:2", 8000, "2")
	web := fmt.Sprintf(`image: "%s:${var.version}"`, shop)
	file := u.file("prod.yaml", strings.NewReplacer(
		"id: /prod", "id: /"+group, "prod/db", group+"/db", "shop.example.com", group+".localhost",
		`image: "postgres:17"`, fmt.Sprintf("image: %q", u.pushServer(group+"/postgres:17", 5432, "", postgresData)),
		"image: redis", fmt.Sprintf("image: %q", u.pushServer(group+"/redis:latest", 6379, "")),
		`image: "shop:${var.version}"`, web, "build: ../src", web,
	).Replace(string(definition[1])))

	u.run(0, "secret set "+group+"/db --file="+u.file("password", "secret"))
	u.run(0, "apply --var=version=1 "+file)
	u.inside(group+"/db", "echo row > "+postgresData+"/rows", "")
	if got := u.applyUnchanged(group, "apply --var=version=1 "+file); got.status != 0 {
		u.t.Fatal(got)
	}
	for _, step := range []struct{ command, version string }{{"cancel", "1"}, {"promote", "2"}} {
		u.run(0, "apply --var=version=2 "+file)
		u.run(0, "app "+step.command+" "+group+"/web")
		eventually(u.t, "the update has ended", func() error {
			state := describeApps(u.apps(group), nil)
			return errorUnless(!strings.Contains(state, "incomplete"), state)
		})
		u.inside(group+"/web", "printf $VERSION", step.version)
	}
	u.run(0, "app restart "+group+"/db")
	u.inside(group+"/db", "cat "+postgresData+"/rows", "row\n")
}

// stack writes a Compose file, and returns the flags for it. The database has a named volume, and one of its image.
func (u *versionUser) stack(group, database string, build int, webWorks bool) string {
	return "--group=" + group + " --compose=" + u.file("compose.yaml", fmt.Sprintf(`
services:
  %[1]s: {image: %[2]q, environment: [BUILD=%[4]d], volumes: ["data:/data"], mem_limit: 64m, healthcheck: {test: [CMD, "true"], interval: 1s}}
  web:
    image: %[3]q
    init: true
    environment: [BUILD=%[4]d]
    command: "sh -c '%[5]t && exec sleep 1000'"
    healthcheck: {test: [CMD, "%[5]t"], interval: 1s}
    depends_on: {%[1]s: {condition: service_healthy}}
    mem_limit: 64m
volumes: {data: {}}
`, database, u.pushServer(group+"/store:1", 80, "", "/anonymous"), u.cluster.image, build, webWorks))
}

// applyStack applies a Compose file that the program creator has applied first. Only the command of another version may be refused.
func (u *versionUser) applyStack(group, creator string) {
	flags := u.stack(group, "db", 1, true)
	if got := u.try(creator, strings.Fields("apply "+flags)...); got.status != 0 {
		u.t.Fatal(got)
	}
	rows := "/data/rows /anonymous/rows"
	if strings.HasSuffix(creator, firstRelease) { // It makes no volumes for those of an image.
		rows = "/data/rows"
	}
	u.inside(group+"/db", "for file in "+rows+"; do echo row > $file; done", "")
	hasRows := func() { u.inside(group+"/db", "cat "+rows, strings.Repeat("row\n", len(strings.Fields(rows)))) }

	mayRefuse := creator == binary && u.program != binary
	if got := u.applyUnchanged(group, "apply "+flags); got.status != 0 && !mayRefuse {
		u.t.Fatal(got)
	}
	hasRows()
	before := u.apps(group)
	switch got := u.try(u.program, strings.Fields("apply "+u.stack(group, "db", 2, true))...); {
	case got.status == 0:
		u.await(group, before, "db 2 [new], web 2 [new]")
	case mayRefuse:
		u.await(group, before, "db 1 [kept], web 1 [kept]")
	default:
		u.t.Fatal(got)
	}
	hasRows()
}

// operate renames, rolls back, stops, starts and restarts a Compose stack.
func (u *versionUser) operate(group string) {
	u.run(0, "apply "+u.stack(group, "db", 1, true))
	u.inside(group+"/db", "echo row > /data/rows", "")
	step := func(status int, line, want string) {
		u.t.Helper()
		before := u.apps(group)
		u.run(status, line)
		u.await(group, before, want)
	}
	step(0, "apply --prune --yes "+u.stack(group, "pg", 2, true), "pg 2 [new], web 2 [new]")
	step(6, "apply --rollback "+u.stack(group, "pg", 2, false), "pg 2 [kept], web 2 [kept]")
	u.inside(group+"/web", "true", "")
	if got := u.applyUnchanged(group, "apply "+u.stack(group, "pg", 2, true)); got.status != 0 {
		u.t.Fatal(got)
	}
	step(0, "app stop --group "+group, "pg 2 [], web 2 []")
	step(0, "app start --group "+group, "pg 2 [new], web 2 [new]")
	step(0, "app restart --group "+group, "pg 2 [new], web 2 [new]")
	u.inside(group+"/pg", "cat /data/rows", "row\n")
}
