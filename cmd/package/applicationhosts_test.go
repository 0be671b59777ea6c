package main

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// A team runs the application of TestApplication on servers that have only sshd. It types the commands of docs/guide/hosts.md on a laptop.
func TestApplicationFromLaptop(t *testing.T) {
	a := &application{site: newSite(t)}
	a.serveImages(applicationImages(t))
	a.acme = newAuthority(a.site)
	a.client = newClient(a.site, a.acme.Roots)
	l := a.addLaptop()
	a.createCluster(l)
	a.step("upgrade to another build", noneFails, func() { a.upgradeHosts(l) })
	a.step("reboot all hosts", storageFails, func() { l.interrupt(20*time.Second, "troupe host reboot") })
	a.step("add a fourth host", noneFails, func() { a.addFourthHost(l) })
	a.step("remove the first host with the database", storageFails, func() { a.removeFirstHost(l) })
}

func (a *application) addPreparedServer() *host {
	h := a.addServer()
	a.acme.introduce(h)
	return h
}

// createCluster starts the application on three servers, and the client.
func (a *application) createCluster(l laptop) {
	for range 3 {
		a.addPreparedServer()
	}
	began := time.Now()
	output := l.must(shown(a.t, hostsPage, "troupe host add root@10.0.0.1 root@10.0.0.2 root@10.0.0.3") + " --set=agent.docker_registry=http://10.0.0.254:5000" +
		" --set=marathon.acme_directory=https://" + authorityAddress + "/dir --set=marathon.acme_ca_file=/etc/troupe/acme.pem")
	a.t.Logf("troupe host add: %.0f s\n%s", time.Since(began).Seconds(), output)
	l.wantHosts("host1* host2* host3*")

	a.startBuilder()
	l.installDocker()
	l.writeSource("1")
	a.save(l.host, tutorial, "shop/prod.yaml")
	l.must("troupe volume create prod/data --host=host1")
	l.enter(tutorial, "head -c 24 /dev/urandom | base64 | troupe secret set prod/db")
	l.enter(tutorial, "troupe apply shop")
	for _, h := range a.hosts {
		a.acme.awaitCertificate(h)
		a.client.addEntry(h.address)
	}
	a.client.start(a.t)
	a.awaitVersions("1")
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
	l.interrupt(4*time.Second, shown(a.t, hostsPage, "troupe host add eve@10.0.0.4"))
	l.wantHosts("host1* host2* host3* host4")
	a.acme.awaitCertificate(h)
	a.client.addEntry(h.address)
}

func (a *application) removeFirstHost(l laptop) {
	first := a.hosts[0]
	l.must(`troupe apply - <<< '- {id: /prod/notes, cmd: sleep 1000, instances: 0, container: {volumes: [{containerPath: notes, hostPath: /srv/notes, mode: RW}]}}'`)
	first.MustRun("mkdir /srv/notes; touch /srv/notes/today")
	l.MustRun("echo " + first.address + " " + domain + " >> /etc/hosts")
	question := l.must(`echo n | script --quiet --command='troupe host remove host1' /dev/null`)
	for _, warning := range []string{"the domain " + domain + " points to host1", "the data in /srv/notes on host1", "nothing was changed"} {
		if !strings.Contains(question, warning) {
			a.t.Errorf("the output lacks %q:\n%s", warning, question)
		}
	}
	a.client.removeEntry(first.address)

	l.interrupt(4*time.Second, shown(a.t, hostsPage, "troupe host remove host1"))
	a.hosts = slices.Delete(a.hosts, 0, 1)
	l.wantHosts("host2* host3* host4*")
	first.wantUninstalled()
	first.MustRun("find /var/lib/mesos/volumes -name PG_VERSION | grep .")
	a.awaitHealth(a.hosts[0])
}
