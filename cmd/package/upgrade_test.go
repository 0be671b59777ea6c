package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/package/machine"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/version"
)

// The commits of the last build without a version, and of the versions 0.1.0, 0.2.0 and 0.3.0.
const unversionedRelease, firstRelease, secondRelease, thirdRelease = "9d8de443", "72e00a37", "4ba1b77e", "c2ff86b3"

func TestUpgradeFromRelease(t *testing.T) {
	hosttest.Slow(t, "upgrades")
	images := applicationImages(t) // Building a package changes the directory.
	current := onlyPackage(t, makePackages(t, []string{"deb"}, version.Number))
	if os.Getenv("TROUPE_E2E_RELEASES") == "" {
		t.Setenv("TROUPE_E2E_RELEASES", t.TempDir())
	}
	hosts := func(t *testing.T, commit string) *upgrade {
		return newUpgrade(t, onlyPackage(t, releasedPackages(t, commit)), current)
	}
	application := func(t *testing.T, commit string) releasedApplication {
		return newReleasedApplication(t, onlyPackage(t, releasedPackages(t, commit)), current, images)
	}
	t.Run("without a version", func(t *testing.T) { upgradeUnversioned(t, hosts(t, unversionedRelease)) })
	t.Run("features", func(t *testing.T) { upgradeFeatures(t, hosts(t, firstRelease)) })
	t.Run("volumes", func(t *testing.T) { upgradeVolumes(t, hosts(t, firstRelease)) })
	t.Run("application of 0.1.0", func(t *testing.T) { upgradeFromFirstRelease(application(t, firstRelease)) })
	t.Run("application of 0.2.0", func(t *testing.T) { upgradeFromSecondRelease(application(t, secondRelease)) })
	t.Run("application of 0.3.0", func(t *testing.T) { upgradeFromThirdRelease(application(t, thirdRelease)) })
}

// Three hosts of version 0.1.0 are upgraded one by one, with a failover of the master and of Marathon after each. Tasks
// keep running. A new field is refused, with the hosts to upgrade, until the last host is upgraded, and again after that
// host is downgraded.
func upgradeFeatures(t *testing.T, u *upgrade) {
	u.createCluster()
	before := u.processes()

	for i, h := range u.hosts {
		u.install(h)
		if i == 0 {
			u.refuseWithEarlierLeaders(h)
		}
		u.failOver()
		h.Await(fmt.Sprintf("troupe app scale counter %d", i+2))
		if i < len(u.hosts)-1 {
			u.awaitRefusal("checked")
		}
		if after := u.processes(); after != before {
			t.Fatalf("the tasks were the processes %s, and are %s", before, after)
		}
	}

	first, last := u.hosts[0], u.hosts[2]
	first.Await(applyNewField("checked"))
	first.Await("troupe trouble | grep -x 'all is well'")
	first.MustRun("troupe job list | grep '^backup '")

	t.Log("power off", last.address)
	last.PowerOff()
	first.Await("troupe app scale counter 1")
	first.Await(applyNewField("without-a-host"))
	last.PowerOn()
	u.awaitCluster()

	t.Log("downgrade", last.address)
	last.MustRun("apt-get install -y --allow-downgrades /home/eve/dist/troupe_*.deb")
	last.upgraded = false
	u.awaitCluster()
	u.awaitRefusal("downgraded")
	// The downgraded Marathon is elected, and refuses to lead.
	for _, h := range u.hosts[:2] {
		h.MustRun("systemctl restart troupe-marathon")
	}
	last.Await("journalctl --unit=troupe-marathon | grep 'checked uses a feature of a newer version'")
	first.Await("troupe app scale counter 2")
}

// Three hosts of a build without a version are upgraded while their tasks keep running, and go back as the manual describes.
func upgradeUnversioned(t *testing.T, u *upgrade) {
	u.createCluster()
	first, before := u.hosts[0], u.processes()
	first.do("! " + shown(t, upgrading, "troupe version") + " | grep ^version")
	for _, h := range u.hosts {
		u.install(h)
		h.MustRun("grep --word-regexp host1 /etc/hosts || echo 10.0.0.1 host1 >> /etc/hosts")
	}
	first.await(upgrading, "troupe trouble", "^all is well$")
	if after := u.processes(); after != before {
		t.Fatalf("the tasks were the processes %s, and are %s", before, after)
	}

	for _, h := range u.hosts {
		agent := strings.Fields(h.Await("troupe agents -o json | jq -er '.[] | select(.pid | contains(\"@" + h.address + ":\")) | .agent_info.hostname'"))[0]
		h.do(forHost(t, "troupe drain HOST", agent))
		h.MustRun(shown(t, upgrading, "apt-get install --allow-downgrades") + " -y /home/eve/dist/troupe_*.deb")
		h.await(upgrading, "troupe agents", "^"+agent+" +drained ")
		h.Await(asUser(forHost(t, "troupe reactivate HOST", agent)))
		h.await(upgrading, "troupe agents", "^"+agent+" +active ")
	}
	u.awaitCluster()
	first.await(upgrading, "troupe app list", "^/clock +3/3 ")
}

// forHost returns a command of the page on upgrades, with the name of a host instead of HOST.
func forHost(t *testing.T, command, name string) string {
	t.Helper()
	return strings.Replace(shown(t, upgrading, command), "HOST", name, 1)
}

// releasedPackages builds the package of a release with its own code. The folder in TROUPE_E2E_RELEASES keeps it between runs.
func releasedPackages(t *testing.T, commit string) (folder string) {
	source, folder := t.TempDir(), filepath.Join(cmp.Or(os.Getenv("TROUPE_E2E_RELEASES"), t.TempDir()), "packages-"+commit)
	if kept, _ := filepath.Glob(filepath.Join(folder, "*.deb")); len(kept) > 0 {
		return folder
	}
	// That release lists all modules. With -e, one that it doesn't use may be unavailable.
	build := exec.Command("bash", "-c", `set -o pipefail; git archive "$1" | tar -x -C "$2" && cd "$2" &&
		GOFLAGS="$(go env GOFLAGS) -e" go run ./cmd/package --kinds=deb --version="0.0.0-$1" --dir="$3"`,
		"build", commit, source, folder)
	build.Dir = filepath.Dir(documentation) // the repository
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build the package of %s, which must be in the repository's history: %v\n%s", commit, err, output)
	}
	return folder
}

func onlyPackage(t *testing.T, folder string) string {
	t.Helper()
	packages, err := filepath.Glob(filepath.Join(folder, "*.deb"))
	if err != nil || len(packages) != 1 {
		t.Fatalf("the packages are %v, %v", packages, err)
	}
	return packages[0]
}

type upgrade struct {
	*site
	hosts []*upgradedHost
}

type upgradedHost struct {
	*host
	upgraded bool
}

// newUpgrade boots three hosts with a released package.
func newUpgrade(t *testing.T, released, current string) *upgrade {
	u := &upgrade{site: &site{Network: machine.NewNetwork(t, "10.0.0.254"), t: t, deb: released}}
	for range 3 {
		h := u.addHost()
		h.Put(current, "/root/current.deb")
		h.MustRun("echo 'resources: cpus:4' >> /etc/troupe/agent.yaml")
		u.hosts = append(u.hosts, &upgradedHost{host: h})
	}
	return u
}

// install upgrades a host.
func (u *upgrade) install(h *upgradedHost) {
	u.t.Log("upgrade", h.address)
	h.MustRun("apt-get install -y ./current.deb")
	h.upgraded = true
	u.awaitCluster()
}

// createCluster uses the commands of version 0.1.0. Each host runs a master, an agent, Marathon, Chronos and a task.
func (u *upgrade) createCluster() {
	first := u.hosts[0]
	first.MustRun("systemctl enable --now troupe-master troupe-agent")
	first.Await("troupe agents | grep active")
	join := strings.TrimPrefix(strings.TrimSpace(first.MustRun("troupe invite --master")), "sudo ")
	for _, h := range u.hosts[1:] {
		h.MustRun(join)
	}
	for _, h := range u.hosts {
		h.MustRun("systemctl enable --now troupe-marathon troupe-chronos")
	}
	u.awaitCluster()
	first.Await(`echo '{"id": "clock", "cmd": "exec sleep 4242", "instances": 3, "cpus": 0.1, "mem": 32, "constraints": [["hostname", "UNIQUE"]]}' > clock.json
		troupe apply clock.json`)
	first.MustRun("troupe app run counter --command='exec sleep 1000' --cpus=0.1 --mem=32")
	first.Await("troupe job add backup --schedule='30 2 * * *' --command=true")
	for _, h := range u.hosts { // Earlier versions don't sync the files of a join. A real host would have written them before its upgrade.
		h.MustRun("sync --file-system /")
	}
}

func (u *upgrade) awaitCluster() {
	for _, h := range u.hosts {
		h.Await(`[ "$(troupe masters | grep -c -E ' (leads|follows) ')" = 3 ] && troupe agents -o json | jq -e 'map(select(.active)) | length == 3' && troupe app list`)
	}
}

// processes returns the process IDs of the app clock.
func (u *upgrade) processes() (all string) {
	for _, h := range u.hosts {
		all += h.MustRun("pgrep --full '^sleep 4242'")
	}
	return all
}

// failOver replaces the leading master, and restarts the instances of Marathon so that the last upgraded one leads.
func (u *upgrade) failOver() {
	line := u.hosts[0].Await("troupe masters | grep ' leads '")
	at := slices.IndexFunc(u.hosts, func(h *upgradedHost) bool { return strings.HasPrefix(line, h.address+":") })
	if at < 0 {
		u.t.Fatalf("unknown leader: %s", line)
	}
	leader := u.hosts[at]
	leader.MustRun("systemctl stop troupe-master")
	u.hosts[(at+1)%3].Await("troupe masters | grep ' leads ' | grep -v " + leader.address)
	leader.MustRun("systemctl start troupe-master")
	u.awaitCluster()

	var next *upgradedHost
	for _, h := range u.hosts {
		if h.upgraded {
			next = h
		}
	}
	others := slices.DeleteFunc(slices.Clone(u.hosts), func(h *upgradedHost) bool { return h == next })
	for _, h := range others {
		h.MustRun("systemctl stop troupe-marathon")
	}
	next.Await("troupe app list")
	for _, h := range others {
		h.MustRun("systemctl start troupe-marathon")
	}
	u.awaitCluster()
}

// awaitRefusal waits until an app with a new field is refused, with the masters that are not upgraded.
func (u *upgrade) awaitRefusal(id string) {
	var outdated, upgraded []string
	for _, h := range u.hosts {
		if h.upgraded {
			upgraded = append(upgraded, h.address)
		} else {
			outdated = append(outdated, h.address)
		}
	}
	refusal := u.hosts[0].Await(fmt.Sprintf("{ %s; } 2>&1 | grep -E 'until the cluster is upgraded.* master at (%s):' | grep -v -E '(%s):'",
		newFieldApp(id)+" && troupe plan app.json", strings.Join(outdated, "|"), strings.Join(upgraded, "|")))
	u.t.Log(refusal)
	if output, status, err := u.hosts[0].Run(applyNewField(id)); status == 0 || err != nil {
		u.t.Fatalf("the app %s was accepted: %v\n%s", id, err, output)
	}
}

// refuseWithEarlierLeaders checks that the commands of the only upgraded host don't send what the other hosts would ignore.
func (u *upgrade) refuseWithEarlierLeaders(h *upgradedHost) {
	const services = "troupe-master troupe-marathon troupe-chronos"
	h.MustRun("systemctl stop " + services)
	h.Await("{ " + applyNewField("ignored") + "; } 2>&1 | grep 'an older version'")
	h.MustRun("systemctl start " + services)
	u.awaitCluster()
}

// newFieldApp writes the definition of an app with a field of version.Features that version 0.1.0 lacks.
func newFieldApp(id string) string {
	return `echo '{"id": "` + id + `", "instances": 0, "mem": 32, "networks": [{"mode": "container/bridge"}],
		"container": {"docker": {"image": "web"}, "portMappings": [{"containerPort": 80, "hostPort": 0, "private": true}]}}' > app.json`
}

func applyNewField(id string) string { return newFieldApp(id) + " && troupe apply app.json" }
