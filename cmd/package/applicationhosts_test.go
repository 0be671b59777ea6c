package main

import (
	"io"
	"net"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// A team starts with servers behind NAT that have only sshd, and a user who needs sudo. On a laptop, it types the file and the commands of the
// README, the further commands of docs/guide/start.md, and then those of ci.md, hosts.md and restore.md.
func TestApplicationFromLaptop(t *testing.T) {
	hosttest.Slow(t, "hosts")
	a := &application{site: newSite(t)}
	a.serveImages(applicationImages(t))
	a.serveRepository()
	a.acme = newAuthority(a.site)
	a.acme.RenewAfter(0) // The authority reaches only the first host, which reboots and may be removed. TestApplication has the renewal.
	a.client = newClient(a.site, a.acme.Roots)
	chat := a.serveChat()
	l := a.addLaptop()
	l.leaveNetwork()
	a.followReadme(l)
	a.step("run the job, test the alerts and deploy a new version", noneFails, func() { a.followStart(l, chat) })
	a.step("deploy from a pipeline", noneFails, func() { a.deployFromPipeline(l) })
	a.step("upgrade to another build", noneFails, func() { a.upgradeHosts(l) })
	a.step("reboot all hosts", storageFails, func() { l.interrupt(20*time.Second, "troupe host reboot") })
	a.step("add a fourth host", noneFails, func() { a.addFourthHost(l) })
	a.step("remove the host of the database", storageFails, func() { a.removeDatabaseHost(l) })
	a.step("deploy through SSH without the first host", noneFails, func() { a.deployThroughSSH(l) })
	a.step("lose all hosts, and restore from the kit", anyFails, func() { a.restoreFromLaptop(l) })
}

const (
	startPage   = "start"
	chatAddress = "10.0.0.254:9000"
)

// firstCommands lead from empty servers to a running application. The guide shows all of them, and the README two.
var firstCommands = []string{
	"troupe host add root@10.0.0.1 root@10.0.0.2 root@10.0.0.3 --name=production",
	`echo "DB_PASSWORD=$(openssl rand -hex 16)" >> .env`,
	"troupe apply compose.yaml",
	"troupe alert add team --slack=https://chat.example.com/hooks/TOKEN",
	"troupe snapshot setup --to=s3:https://s3.example.com/shop --env-file=$HOME/s3.env --kit=$HOME/recovery.kit",
	"troupe trouble",
}

// atSite replaces the services on the internet by those of the test.
var atSite = strings.NewReplacer(
	"root@10.0.0.", "eve@203.0.113.",
	"--name=", "--set=agent.docker_registry=http://10.0.0.254:5000"+
		" --set=marathon.acme_directory=https://"+authorityAddress+"/dir --set=marathon.acme_ca_file=/etc/troupe/acme.pem --name=",
	"https://chat.example.com", "http://"+chatAddress,
	"s3:https://s3.example.com/shop", repository,
)

// composeFile returns the first block of YAML in a page.
func composeFile(page string) string {
	_, file, _ := strings.Cut(page, "```yaml\n")
	file, _, _ = strings.Cut(file, "```")
	return file
}

// TestApplicationFromLaptop is slow, so this test notices when the pages no longer show what that one types.
func TestReadmeAndGuideShowFirstCommands(t *testing.T) {
	readme := readFile(t, documentation+"/../README.md")
	if block := "```sh\n" + firstCommands[0] + "\n" + firstCommands[2] + "\n```"; !strings.Contains(readme, block) {
		t.Errorf("the README doesn't contain\n%s", block)
	}
	for _, command := range firstCommands {
		shown(t, startPage, command)
	}
	if file := composeFile(readme); file == "" || file != composeFile(readPage(t, startPage)) {
		t.Error("the README and start.md don't show the same compose.yaml")
	}
}

// serveChat starts a receiver of webhooks, and returns a channel for its first message.
func (s *site) serveChat() <-chan string {
	listener, err := net.Listen("tcp", chatAddress)
	if err != nil {
		s.t.Fatal(err)
	}
	messages := make(chan string, 1)
	server := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // The test checks the content.
		select {
		case messages <- string(body):
		default:
		}
	})}
	s.t.Cleanup(func() { server.Close() })
	go server.Serve(listener)
	return messages
}

// addPreparedServer adds a server that trusts the authority. It gets restic from the test, because it has no mirror of Debian.
func (a *application) addPreparedServer() *host {
	h := a.addServer()
	h.MustRun(`sed -i -e 's|^AuthorizedKeysFile|& .ssh/authorized_keys|' -e '$a PermitRootLogin no' /etc/ssh/sshd_config; systemctl restart ssh`)
	a.acme.introduce(h)
	restic, _ := exec.LookPath("restic") // serveRepository has found it.
	h.Put(restic, "/usr/bin/restic")
	return h
}

// inProject runs a command of start.md in the folder of the application.
func (l laptop) inProject(command string) string {
	l.t.Helper()
	began := time.Now()
	output := l.must("cd src; " + atSite.Replace(shown(l.t, startPage, command)))
	l.t.Logf("%s: %.0f s\n%s", command, time.Since(began).Seconds(), output)
	return output
}

// followReadme starts the application on three servers, and the client.
func (a *application) followReadme(l laptop) {
	for range 3 {
		a.addPreparedServer()
	}
	a.startBuilder()
	l.installDocker()
	l.writeSource("1")
	l.MustRun("chown -R eve /home/eve/src; cp /home/eve/dist/*.deb /usr/bin") // The README builds the package next to the program.
	l.must("printf '%s\\n' AWS_ACCESS_KEY_ID=shop AWS_SECRET_ACCESS_KEY=sesame > s3.env; echo .env > src/.dockerignore")
	l.must("cat > src/compose.yaml <<'END'\n" + composeFile(readPage(a.t, startPage)) + "END")
	for _, command := range firstCommands {
		// On a busy machine, the cluster can have brief problems. followStart checks that none lasts.
		if output := l.inProject(command); command != "troupe trouble" && strings.Contains(output, "warning") {
			a.t.Errorf("%s prints a warning", command)
		}
	}
	l.must("grep AWS_SECRET_ACCESS_KEY=sesame recovery.kit && troupe snapshot list | grep /shop/data")
	l.wantHosts("host1* host2* host3*")
	for _, h := range a.hosts {
		h.wantNoKit(l)
		a.acme.awaitCertificate(h)
		a.client.addEntry(h.address)
	}
	a.client.start(a.t)
	a.awaitVersions("1")
}

func (a *application) followStart(l laptop, chat <-chan string) {
	l.await(startPage, "troupe app list", "^/shop/db +1/1 +1 +running")
	l.await(startPage, "troupe app list", "^/shop/web +2/2 +2 +running")
	l.inProject("troupe app logs shop/web")
	l.inProject("troupe job run shop_report")
	l.await(startPage, "troupe job logs shop_report", "^[1-9][0-9]* rows$")

	l.inProject("troupe alert test team")
	select {
	case message := <-chat:
		if !strings.Contains(strings.ToLower(message), "test") {
			a.t.Errorf("the chat's first message is %s", message)
		}
	default:
		a.t.Error("the chat has got no message")
	}

	l.writeSource("2")
	l.inProject("troupe apply compose.yaml")
	a.awaitVersions("2")
	a.awaitHealth(a.hosts[0])
}

// upgradeHosts installs a package with another version and an additional file.
func (a *application) upgradeHosts(l laptop) {
	l.must(`dpkg-deb --raw-extract dist/*.deb next && sed -i 's/^Version: .*/Version: 1.0.1/' next/DEBIAN/control && echo next > next/usr/share/doc/troupe/build &&
		rm -f dist/* && dpkg-deb --root-owner-group -Znone --build next dist && rm -r next`)
	l.interrupt(8*time.Second, "troupe host upgrade")
	for _, h := range a.hosts {
		h.MustRun("grep next /usr/share/doc/troupe/build")
	}
}

func (a *application) addFourthHost(l laptop) {
	h := a.addPreparedServer()
	l.interrupt(4*time.Second, strings.Replace(shown(a.t, hostsPage, "troupe host add eve@10.0.0.4"), "10.0.0.", "203.0.113.", 1))
	l.wantHosts("host1* host2* host3* host4")
	a.acme.awaitCertificate(h)
	a.client.addEntry(h.address)
	l.enter(hostsPage, "troupe app rebalance")
}

func (a *application) removeDatabaseHost(l laptop) {
	database := a.awaitInstances(a.hosts[0], "shop/db", "run", func(all []instance) bool { return len(all) == 1 })
	at := slices.IndexFunc(a.hosts, func(h *host) bool { return onHosts(h)(database) })
	h := a.hosts[at]
	remove := strings.Replace(shown(a.t, hostsPage, "troupe host remove host1"), "host1", h.name, 1)
	l.must(`troupe apply - <<< '- {id: /shop/notes, cmd: sleep 1000, instances: 0, container: {volumes: [{containerPath: notes, hostPath: /srv/notes, mode: RW}]}}'`)
	h.MustRun("mkdir /srv/notes; touch /srv/notes/today")
	l.MustRun("echo " + h.address + " " + domain + " >> /etc/hosts")
	question := l.must(`echo n | script --quiet --command='` + remove + `' /dev/null`)
	for _, warning := range []string{"the domain " + domain + " points to " + h.name, "the data in /srv/notes on " + h.name, "nothing was changed"} {
		if !strings.Contains(question, warning) {
			a.t.Errorf("the output lacks %q:\n%s", warning, question)
		}
	}
	a.client.removeEntry(h.address)

	l.interrupt(4*time.Second, remove+" --host_paths_copied")
	a.hosts = slices.Delete(a.hosts, at, at+1)
	l.wantHosts(strings.Replace("host1* host2* host3* host4*", h.name+"* ", "", 1))
	h.wantUninstalled()
	h.MustRun("find /var/lib/mesos/volumes -name PG_VERSION | grep .")
	a.awaitHealth(a.hosts[0])
}
