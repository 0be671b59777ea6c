package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// previousRelease is the commit of version 0.4.0.
const previousRelease = "5372eeb3"

const upgrading = "upgrading"

// releasedCommands is the folder in which the hosts keep the released program.
const releasedCommands = "/opt/released"

// publishedPorts selects the notices about ports that the test leaves open despite the firewall.
const publishedPorts = `(.kind == "firewall_bypassed")`

// Three hosts of the previous release are upgraded by the steps of docs/operations/upgrading.md, while the application of TestApplication
// serves requests. No request fails, no task restarts, ports stay open or closed, and the commands of both versions work in between.
func TestUpgradeFromRelease(t *testing.T) {
	hosttest.Slow(t, "upgrades")
	a := newUpgradedApplication(t)
	a.addPasswordUsers()
	a.first.enter(installation, "troupe backup cluster.backup") // goBack would otherwise restore the apps that only watch the upgrade.
	a.runFormerApps()
	a.duringFailedUpdate(func() {
		a.duringFailedRevision(func() {
			ports := a.watchPorts()
			defer ports.stopProbing()
			a.upgrade(ports)
			ports.finish()
		})
	})
	a.keepFormerPorts()
	a.checkPasswordUsers()
	a.rebootAll()
	a.goBack()
}

// releasedPackage builds the package of the previous release with its own code. The folder in TROUPE_E2E_RELEASES keeps it between runs.
func releasedPackage(t *testing.T) (path string) {
	folder := filepath.Join(cmp.Or(os.Getenv("TROUPE_E2E_RELEASES"), t.TempDir()), "packages-"+previousRelease)
	if kept, _ := filepath.Glob(filepath.Join(folder, "*.deb")); len(kept) > 0 {
		return onlyPackage(t, folder)
	}
	const script = `set -o pipefail; git archive "$1" | tar -x -C "$2" && cd "$2" && go run ./cmd/package --kinds=deb --dir="$3"`
	build := exec.Command("bash", "-c", script, "build", previousRelease, t.TempDir(), folder)
	build.Dir = filepath.Dir(documentation) // the repository
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build the package of %s, which must be in the repository's history: %v\n%s", previousRelease, err, output)
	}
	return onlyPackage(t, folder)
}

func onlyPackage(t *testing.T, folder string) string {
	t.Helper()
	packages, err := filepath.Glob(filepath.Join(folder, "*.deb"))
	if err != nil || len(packages) != 1 {
		t.Fatalf("the packages are %v, %v", packages, err)
	}
	return packages[0]
}

// upgradedApplication is an application on three hosts that began with the released package.
type upgradedApplication struct {
	*application
	first *host
	// current is the path of the package of this version.
	current string
}

func newUpgradedApplication(t *testing.T) *upgradedApplication {
	released := releasedPackage(t) // The site's network has no module proxy.
	a := &upgradedApplication{application: &application{site: newSite(t), image: "shop:1"}}
	a.current, a.deb = a.deb, released
	a.expectedProblems = publishedPorts
	a.prepare = func(h *host) {
		a.acme.RenewAfter(0) // A renewal would fail while the first host reboots.
		h.MustRun(`install -D "$(command -v troupe)" ` + releasedCommands + "/troupe")
		h.startFirewall()
	}
	images := applicationImages(t)
	images["busybox"] = busyboxImage(t)
	a.serveImages(images)
	a.deploy()
	a.first = a.hosts[0]
	a.step("invite hosts", anyFails, a.invite)
	a.step("add two hosts", noneFails, a.grow)
	a.runJob()
	return a
}

// upgrade installs the current package on the hosts, with the leader last. In between, masters of each version lead agents of both.
func (a *upgradedApplication) upgrade(ports *watchedPorts) {
	before := a.tasksAndProcesses()
	last := a.leader(a.first)
	first, second := a.other(last), a.other(a.other(last))

	a.install(first)
	ports.openAnother()
	a.useBothCommands(first)

	a.install(second)
	a.step("let the upgraded hosts lead", noneFails, func() {
		const services = " troupe-master troupe-marathon troupe-chronos"
		last.MustRun("systemctl stop" + services)
		second.Await("troupe app list && troupe job list")
		last.MustRun("systemctl start" + services)
		second.Await(`[ "$(troupe masters | grep -c -E ' (leads|follows) ')" = 3 ]`)
		second.Await("troupe agents -o json | jq -e 'map(select(.active)) | length == 3'")
	})
	ports.openAnother()
	a.useBothCommands(second)

	a.install(last)
	a.awaitHealth(a.first)
	ports.openAnother()
	a.useBothCommands(last)
	if after := a.tasksAndProcesses(); after != before {
		a.t.Errorf("the tasks and their processes were\n%sand are\n%s", before, after)
	}
}

func (a *upgradedApplication) install(h *host) {
	a.step("upgrade "+h.name, noneFails, func() {
		h.Put(a.current, "/home/eve/dist/troupe_1.0.0.deb")
		h.enter(installation, "sudo apt-get install -y ./dist/troupe_*.deb")
		h.MustRun("! cmp --silent /usr/bin/troupe " + releasedCommands + "/troupe")
		h.await(upgrading, "troupe agents", "^"+h.address+" +active ")
	})
}

// tasksAndProcesses returns the IDs of the tasks that must keep running, and those of the processes of the web app and the databases.
func (a *upgradedApplication) tasksAndProcesses() string {
	// The worker scales by itself, Marathon retries the failed update of steady, and the others belong to single steps.
	all := a.first.MustRun(`troupe tasks -o json | jq -r '.[] | select(.state == "TASK_RUNNING") | .task_id.value' |
		grep -Ev 'worker|steady|trial|added' | sort`)
	for _, h := range a.hosts {
		all += h.MustRun("hostname; pgrep --full 'bin/shop$'; pgrep --oldest --exact postgres; pgrep --oldest --exact redis-server; true")
	}
	return all
}

// duringFailedUpdate lets the release fail to update an app, and calls upgrade. The working instances must survive that, and return
// in their own version when they exit.
func (a *upgradedApplication) duringFailedUpdate(upgrade func()) {
	apply := func(build string) string {
		return `echo '{"id": "steady", "instances": 2, "cpus": 0.01, "mem": 32, "env": {"BUILD": "` + build + `"},
			"cmd": "[ $BUILD != bad ] && exec sleep 4242", "constraints": [["hostname", "IS", "` + a.first.address + `"]],
			"healthChecks": [{"protocol": "COMMAND", "command": {"value": "[ $BUILD != bad ]"}, "intervalSeconds": 1}]}' | troupe apply -`
	}
	const processes = "pgrep --full '^sleep 4242'"
	a.first.MustRun(apply("good"))
	before := a.first.MustRun(processes)
	a.first.refused(apply("bad"), 6, "steady")
	a.expectedProblems = publishedPorts + ` or (tostring | contains("steady"))`
	upgrade()
	if after := a.first.MustRun(processes); after != before {
		a.t.Errorf("the working instances were the processes %s, and are %s", before, after)
	}
	stopped := strings.Fields(before)[0]
	a.first.MustRun("kill " + stopped)
	a.first.Await("[ $(" + processes + " | grep -cvx " + stopped + ") = 2 ]")
	a.first.MustRun(apply("corrected") + " && troupe app delete steady")
	a.expectedProblems = publishedPorts
}

// duringFailedRevision lets a revision of the release fail, and calls upgrade. The revision stays open, and holds back its job. The
// current version then rolls the project back, applies a corrected file, and deletes the project with its job.
func (a *upgradedApplication) duringFailedRevision(upgrade func()) {
	apply := func(build string) string {
		return `echo '{"name": "steady-shop", "services": {
			"web": {"image": "busybox", "command": ["sh", "-c", "[ ` + build + ` != bad ] && exec sleep 4545"],
				"healthcheck": {"test": ["CMD-SHELL", "[ ` + build + ` != bad ]"], "interval": "1s"}},
			"report": {"image": "busybox", "command": ["echo", "report-` + build + `"], "x-troupe": {"schedule": "0 0 29 2 *"}}}}' > /tmp/steady.yaml &&
			troupe apply --compose=/tmp/steady.yaml`
	}
	awaitJob := func(build string) { a.first.Await("troupe job list -o json | grep report-" + build) }
	awaitRevision := func(number int, result string) {
		a.first.Await(fmt.Sprintf("troupe app versions --group steady-shop | grep -E '^%d +[^ ]+ +%s '", number, result))
	}
	instances := func() (all string) {
		for _, h := range a.hosts {
			all += h.MustRun("hostname; pgrep --full '^sleep 4545' || true")
		}
		return all
	}
	a.first.MustRun(apply("good"))
	before := instances()
	if output, status, err := a.first.Run(apply("bad")); err != nil || status != 6 {
		a.t.Fatalf("the failing revision: status %d, %v: %s", status, err, output)
	}
	upgrade()
	awaitRevision(2, "failed")
	awaitJob("good")
	a.first.MustRun("troupe app rollback --group steady-shop --yes")
	awaitRevision(3, "current")
	if after := instances(); after != before {
		a.t.Errorf("the working instance was the process\n%sand is\n%s", before, after)
	}
	a.first.MustRun(apply("corrected"))
	awaitJob("corrected")
	a.first.MustRun("troupe app delete --group steady-shop | grep 'job steady-shop_report: deleted'")
}

// everydayCommands takes an app, a secret and a job from their creation to their removal. It ends at the first wrong result.
const everydayCommands = `set -ex
	define() {
		echo '{"id": "/trial/web", "cpus": 0.01, "mem": 32, "cmd": "echo build '$1' $WORD; [ '$1' != bad ] && exec sleep 4343",
			"env": {"WORD": {"secret": "word"}}, "secrets": {"word": {"source": "trial/word"}},
			"healthChecks": [{"protocol": "COMMAND", "command": {"value": "[ '$1' != bad ]"}, "intervalSeconds": 1}]}' > trial.json
	}
	eventually() { for attempt in $(seq 60); do eval "$1" && return; sleep 1; done; return 1; }
	troupe agents | grep ' active '
	printf hello | troupe secret set trial/word --file=-
	define one
	troupe apply trial.json
	eventually "troupe logs /trial/web | grep 'build one hello'"
	troupe exec /trial/web -- printenv WORD | grep hello
	troupe app scale trial/web 2
	troupe app restart trial/web
	troupe app list | grep -E '^/trial/web +2/2 '
	define bad
	status=0
	troupe apply trial.json || status=$?
	[ $status = 6 ]
	troupe why /trial/web | grep trial
	define two
	troupe apply trial.json
	troupe app rollback trial/web
	troupe app show trial/web -o json | grep 'build one'
	troupe app delete trial/web
	eventually 'troupe secret delete trial/word'
	troupe job add trial --schedule='0 0 29 2 *' --command=true --cpus=0.01 --mem=32
	troupe job run trial
	eventually 'troupe job history trial | grep finished'
	troupe job delete trial
	troupe backup trial.backup
	rm trial.backup`

// useBothCommands manages the cluster from an upgraded host with the program of the release, and then with the current one.
func (a *upgradedApplication) useBothCommands(h *host) {
	for _, folder := range []string{releasedCommands, "/usr/bin"} {
		a.step("use "+folder+"/troupe on "+h.name, noneFails, func() {
			path := "PATH=" + folder + ":$PATH\n"
			h.MustRun(path + "troupe volume list | grep '^/prod/data .* ready '")
			h.MustRun(path + everydayCommands)
		})
	}
}

// rebootAll makes the current version start all tasks, and run the job.
func (a *upgradedApplication) rebootAll() {
	a.step("reboot all hosts", anyFails, func() {
		for _, h := range a.hosts {
			h.ShutDown()
		}
		for _, h := range a.hosts {
			h.PowerOn()
		}
		a.awaitInstances(a.first, "prod/logs", "run on all hosts", onHosts(a.hosts...))
		a.awaitVersions("1")
		a.awaitHealth(a.first)
	})
	a.step("run the job", noneFails, a.runJob)
}

// goBack installs the released package again. Its Marathon can't read the migrated state, so it restores the backup from before the
// upgrade. The released version must then be able to restart the apps with their data.
func (a *upgradedApplication) goBack() {
	a.step("go back", anyFails, func() {
		for _, h := range a.hosts {
			h.Put(a.deb, "/root/released.deb")
			h.MustRun(shown(a.t, upgrading, "apt-get install --allow-downgrades") + " -y ./released.deb")
		}
		a.first.enter("recovery", "sudo troupe restore cluster.backup --force --masters=10.0.0.1:5050,10.0.0.2:5050,10.0.0.3:5050")
		a.first.await(upgrading, "troupe masters", " leads ")
		for _, h := range a.hosts {
			h.ShutDown()
			h.PowerOn()
			h.await(upgrading, "troupe agents", "^"+h.address+" +active ")
		}
		a.first.await(upgrading, "troupe app list", "^/prod/web +3/3 ")
		a.first.Await(`[ $(troupe tasks --state=running | grep --count ^prod_web) = 3 ]`)
		a.awaitVersions("1")
		a.awaitHealth(a.first)
	})
	a.step("restart the database", storageFails, func() { a.first.do("troupe app restart prod/db") })
	a.step("run the job", noneFails, a.runJob)
}

func (a *upgradedApplication) runJob() {
	const finished = "$(troupe job history dump | grep --count finished)"
	before := strings.TrimSpace(a.first.MustRun("echo " + finished))
	a.first.do("troupe job run dump")
	a.first.Await(fmt.Sprintf("test %s -gt %s", finished, before))
}
