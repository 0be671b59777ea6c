package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/cmd/package/machine"
	"github.com/troupe-project/troupe/messages/version"
)

// This file types the steps of docs/operations/upgrading.md while the application of TestApplication serves requests.

const upgrading = "upgrading"

// releasedCommands is the folder in which the first host keeps the released program.
const releasedCommands = "/opt/released"

// releasedApplication is an application on three hosts that began with a released package.
type releasedApplication struct {
	*application
	first *host
	// current is the path of the package of this version.
	current string
}

func newReleasedApplication(t *testing.T, released, current string, images map[string]v1.Image) releasedApplication {
	a := &application{site: &site{Network: machine.NewNetwork(t, "10.0.0.254"), t: t, deb: released}, image: "shop:1"}
	a.prepare = func(*host) { a.acme.RenewAfter(0) } // A renewal would fail while the first host reboots.
	a.serveImages(images)
	a.deploy()
	a.step("invite hosts", anyFails, a.invite)
	a.step("add two hosts", noneFails, a.grow)
	r := releasedApplication{a, a.hosts[0], current}
	r.first.MustRun(`install -D "$(command -v troupe)" ` + releasedCommands + "/troupe")
	r.runJob()
	return r
}

func upgradeFromFirstRelease(a releasedApplication) {
	a.first.await(upgrading, "troupe version", "^version +0.1.0$")
	a.first.await(upgrading, "troupe volume list", "^/prod/data .* ready ")
	a.first.enter(upgrading, "troupe backup cluster.backup")
	a.upgrade(func(_ *host, install func()) { install() })
	a.first.enter(upgrading, "troupe backup upgraded.backup")
	a.rebootAll()
	a.goBack()
}

func upgradeFromSecondRelease(a releasedApplication) {
	a.serveRepository()
	for _, h := range a.hosts {
		h.installRestic()
		h.MustRun("systemctl enable --now troupe-batch")
	}
	a.first.MustRun("troupe snapshot setup --kit=recovery.kit --to=" + repository + " && troupe snapshot create prod/data")

	a.first.await(upgrading, "troupe version", "^version +0.2.0$")
	a.first.enter(upgrading, "troupe backup cluster.backup") // goBack would otherwise restore the failed update.
	a.duringFailedUpdate(func(h *host, install func()) {
		h.do(forHost(a.t, "troupe deactivate HOST", h.address))
		h.awaitOutput("/usr/libexec/troupe/slurm/"+shown(a.t, upgrading, "squeue"), "JOBID")
		install()
		h.Await(asUser(forHost(a.t, "troupe reactivate HOST", h.address)))
	})
	a.useBothCommands("0.2.0")
	a.first.enter(upgrading, "troupe snapshot check --all")
	a.rebootAll()
	a.goBack()
}

func upgradeFromThirdRelease(a releasedApplication) {
	a.first.await(upgrading, "troupe version", "^version +0.3.0$")
	a.first.enter(upgrading, "troupe backup cluster.backup")
	a.duringFailedUpdate(func(_ *host, install func()) { install() })
	a.useBothCommands("0.3.0")
	a.step("add a host of the release", noneFails, func() {
		h := a.addPreparedHost()
		h.MustRun(asUser(a.first.MustRun("troupe invite 2> /dev/null")))
		h.MustRun("systemctl enable --now troupe-lb")
		a.acme.awaitCertificate(h)
		a.client.addEntry(h.address)
	})
	a.step("replace the instances with its command", noneFails, func() {
		former := a.hosts[3]
		former.do("troupe app scale prod/web 4")
		former.do("troupe app restart prod/web")
		a.awaitInstances(a.first, "prod/web", "include one on that host", func(all []instance) bool {
			return slices.ContainsFunc(all, func(i instance) bool { return i.Host == former.address })
		})
	})
	a.step("run the job", noneFails, a.runJob)
}

// duringFailedUpdate lets the release fail to update an app, and calls upgrade. The working instances must survive that, and return
// in their own version when they exit.
func (a releasedApplication) duringFailedUpdate(around func(h *host, install func())) {
	apply := func(build string) string {
		return `echo '{"id": "steady", "instances": 2, "cpus": 0.01, "mem": 32, "env": {"BUILD": "` + build + `"},
			"cmd": "[ $BUILD != bad ] && exec sleep 4242", "constraints": [["hostname", "IS", "` + a.first.address + `"]],
			"healthChecks": [{"protocol": "COMMAND", "command": {"value": "[ $BUILD != bad ]"}, "intervalSeconds": 1}]}' | troupe apply -`
	}
	const processes = "pgrep --full '^sleep 4242'"
	a.first.MustRun(apply("good"))
	before := a.first.MustRun(processes)
	a.first.refused(apply("bad"), 6, "steady")
	a.expectedProblems = `(tostring | contains("steady"))`
	a.upgrade(around)
	if after := a.first.MustRun(processes); after != before {
		a.t.Errorf("the working instances were the processes %s, and are %s", before, after)
	}
	stopped := strings.Fields(before)[0]
	a.first.MustRun("kill " + stopped)
	a.first.Await("[ $(" + processes + " | grep -cvx " + stopped + ") = 2 ]")
	a.first.MustRun(apply("corrected") + " && troupe app delete steady")
	a.expectedProblems = ""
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

// useBothCommands manages the upgraded cluster with the program of the release, and then with the current one.
func (a releasedApplication) useBothCommands(release string) {
	for _, program := range []struct{ folder, version string }{{releasedCommands, release}, {"/usr/bin", version.Number}} {
		a.step("use the commands of "+program.version, noneFails, func() {
			path := "PATH=" + program.folder + ":$PATH\n"
			a.first.MustRun(path + "troupe version | grep -E '^version +" + program.version + "$' && troupe volume list | grep '^/prod/data .* ready '")
			a.first.MustRun(path + everydayCommands)
		})
	}
}

// upgrade installs the current package on the hosts, with the leader last. No request may fail, and no task may restart. around
// must call install.
func (a releasedApplication) upgrade(around func(h *host, install func())) {
	// The worker scales by itself, and Marathon retries the failed update of steady.
	const tasks = `troupe tasks -o json | jq -r '.[] | select(.state == "TASK_RUNNING") | .task_id.value' | grep -Ev 'worker|steady' | sort`
	before := a.first.MustRun(tasks)
	leader := a.leader(a.first)
	for _, h := range []*host{a.other(leader), a.other(a.other(leader)), leader} {
		a.step("upgrade "+h.name, noneFails, func() {
			h.Put(a.current, "/home/eve/dist/troupe_1.0.0.deb")
			around(h, func() { h.enter(upgrading, "sudo apt-get install -y ./dist/troupe_*.deb") })
			h.await(upgrading, "troupe agents", "^"+h.address+" +active ")
		})
	}
	a.awaitHealth(a.first)
	if after := a.first.MustRun(tasks); after != before {
		a.t.Errorf("the tasks were\n%sand are\n%s", before, after)
	}
}

// rebootAll makes the current version start all tasks, and run the job.
func (a releasedApplication) rebootAll() {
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

// goBack installs the released package again. Its masters can't lead, because the apps use secrets and named volumes, so it restores
// the backup from before the upgrade. The released version must then be able to restart the apps with their data.
func (a releasedApplication) goBack() {
	a.step("go back", anyFails, func() {
		for _, h := range a.hosts {
			h.Put(a.deb, "/root/released.deb")
			h.MustRun(shown(a.t, upgrading, "apt-get install --allow-downgrades") + " -y ./released.deb")
		}
		a.first.Await(shown(a.t, upgrading, "troupe trouble") + " | grep '" + shown(a.t, upgrading, "no master leads") + ".* unable to lead'")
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

func (a releasedApplication) runJob() {
	const finished = "$(troupe job history dump | grep --count finished)"
	before := strings.TrimSpace(a.first.MustRun("echo " + finished))
	a.first.do("troupe job run dump")
	a.first.Await(fmt.Sprintf("test %s -gt %s", finished, before))
}
