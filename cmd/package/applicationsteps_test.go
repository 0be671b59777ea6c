package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// This file contains the steps of TestApplication in which the team changes its application.

// deploy starts the application on the first host, and the client.
func (a *application) deploy() {
	a.acme = newAuthority(a.site)
	a.client = newClient(a.site, a.acme.Roots)
	h := a.addPreparedHost()
	h.enter(installation, "sudo systemctl enable --now troupe-master troupe-agent troupe-marathon troupe-chronos troupe-lb")
	h.await(installation, "troupe app list", "^")
	if a.image == "" {
		a.startBuilder()
		h.installDocker()
		h.writeSource("1")
	}
	a.save(h, "shop/prod.yaml")
	h.do("head -c 24 /dev/urandom | base64 | troupe secret set prod/db")
	h.do("troupe apply shop")
	a.acme.awaitCertificate(h)
	a.acme.RenewAfter(0)
	a.client.addEntry(h.address)
	a.client.start(a.t)
	a.awaitVersions("1")
}

func (a *application) addPreparedHost() *host {
	h := a.addHost()
	a.acme.configure(h)
	if a.prepare != nil {
		a.prepare(h)
	}
	return h
}

// invite prepares the first host for others. It restarts the services, but the tasks keep running.
func (a *application) invite() {
	first := a.hosts[0]
	a.save(first, "shop/support.yaml")
	first.MustRun(asUser("troupe plan --offline shop"))
	first.MustRun(asUser(`cd shop; sed '/^jobs:/,$d' support.yaml | troupe apply -`)) // The job's volume needs host2.
	const processes = "pgrep --full 'bin/shop$'"
	before := first.MustRun(processes)
	a.join = first.enter(installation, "sudo troupe invite --master")
	if after := first.MustRun(processes); after != before {
		a.t.Errorf("the web app's instances were the processes %s, and are %s", before, after)
	}
}

// compareShippedLines checks that the log shipper has read the lines that the database wrote at its start.
func (a *application) compareShippedLines() {
	written := asUser("troupe logs prod/db") + " 2>&1 | grep ."
	shipped := asUser("troupe app logs prod/logs --grep=^prod_db") + " | sed 's/.*prod_db //' | grep ."
	a.hosts[0].Await("written=$(" + written + ") && grep -q 'ready to accept connections' <<< \"$written\" && diff <(sort <<< \"$written\") <(" + shipped + " | sort)")
}

// grow makes the cluster one that tolerates the loss of any host.
func (a *application) grow() {
	first := a.hosts[0]
	for range 2 {
		h := a.addPreparedHost()
		if output := h.MustRun(asUser(a.join)); !strings.HasPrefix(output, h.address+" joined the cluster") || strings.Contains(output, "warning") {
			a.t.Errorf("%s joins with the output %s", h.name, output)
		}
		h.enter(installation, "sudo systemctl enable --now troupe-lb")
		a.acme.awaitCertificate(h)
		a.client.addEntry(h.address)
	}
	a.awaitInstances(first, "prod/logs", "reach the new hosts", onHosts(a.hosts...))
	a.rebalance()
	a.awaitHealth(a.hosts[2])

	first.do("troupe volume create prod/dumps --host=10.0.0.2")
	first.MustRun(asUser("troupe apply shop"))
}

// rebalance waits until every host serves the domain, and has an instance that writes to the database.
func (a *application) rebalance() {
	a.hosts[0].do("troupe app rebalance prod/web")
	instances := a.awaitInstances(a.hosts[0], "prod/web", "be spread", onHosts(a.hosts...))
	a.awaitRequests(fmt.Sprint("pass through all hosts to ", instances), func(all []request) bool {
		entries, hosts := distinct(all, func(r request) string { return r.entry }), distinct(all, func(r request) string { return r.Host })
		return len(strings.Fields(entries)) == len(a.hosts) && len(strings.Fields(hosts)) == len(a.hosts)
	})
}

func (a *application) failMigration() {
	h, anyNumber := a.hosts[0], func([]instance) bool { return true }
	before := a.awaitInstances(h, "prod/web", "run", anyNumber)
	h.writeSource("broken")
	h.refused("troupe apply shop/prod.yaml", 6, `relation "missing" does not exist`)
	if after := a.awaitInstances(h, "prod/web", "run", anyNumber); !slices.Equal(before, after) {
		a.t.Errorf("the instances were %v, and are %v", before, after)
	}
	if output := h.MustRun(asUser("troupe plan shop")); !strings.Contains(output, "2 to build, 0 to create, 0 to change") {
		a.t.Errorf("the failed migration has changed the definitions: %s", output)
	}
}

// release starts version 2, whose requests fail without its migration.
func (a *application) release() {
	h := a.hosts[0]
	h.writeSource("2")
	h.do("troupe apply shop")
	a.awaitVersions("1 2")
	h.do("troupe app cancel prod/web")
	a.awaitVersions("1")
	h.do("troupe apply shop")
	a.awaitVersions("1 2")
	h.do("troupe app promote prod/web")
	a.awaitVersions("2")
}

func (a *application) scaleWorker() {
	a.awaitInstances(a.hosts[0], "prod/worker", "be few", func(all []instance) bool { return len(all) <= 1 })
	if err := a.client.call(a.t.Context(), "POST", "/queue/290", new(int)); err != nil {
		a.t.Fatal(err)
	}
	a.awaitInstances(a.hosts[0], "prod/worker", "follow the queue", func(all []instance) bool { return len(all) == 3 })
}

func (a *application) renew() {
	acknowledged, _ := a.client.since(time.Time{})
	former := acknowledged[0].certificate
	a.awaitRequests("get a new certificate from all hosts", func(all []request) bool {
		renewed := slices.DeleteFunc(all, func(r request) bool { return r.certificate == former })
		return len(strings.Fields(distinct(renewed, func(r request) string { return r.entry }))) == len(a.hosts)
	})
	if issued := a.acme.Issued(); issued != 2 {
		a.t.Errorf("%d certificates were issued, want the first one and its renewal", issued)
	}
}

func (a *application) changePassword() {
	h := a.hosts[1]
	h.MustRun(asUser(strings.Join([]string{
		"set -e -o pipefail",
		inProd(a.t, "database-recovery", "password=$(openssl rand -hex 16)"),
		inProd(a.t, "database-recovery", `echo "ALTER ROLE postgres PASSWORD '$password'" | troupe exec -i shop/db -- psql --username=postgres`),
		inProd(a.t, "database-recovery", `echo "$password" | troupe secret set shop/db`),
		`echo "$password" > password`,
	}, "\n")))
	// Apart from the file that was just written, the password is only in the memory of the tasks.
	password := strings.TrimSpace(h.MustRun("cat /home/eve/password; rm /home/eve/password"))
	for _, h := range a.hosts {
		const places = "/home /etc/troupe /var/log /var/lib/mesos/meta /var/lib/mesos/slaves /var/lib/mesos/quorum /var/lib/mesos/traces"
		search := "grep --recursive --devices=skip --no-messages --files-with-matches --fixed-strings -e " + password + " " + places
		if found, _, _ := h.Run(search + "; journalctl | grep --fixed-strings -e " + password); found != "" {
			a.t.Errorf("%s has the password in %s", h.name, found)
		}
	}
}
