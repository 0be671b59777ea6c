package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/certificates/pebbletest"
	"github.com/troupe-project/troupe/cluster/haproxy/haproxytest"
)

// One command starts troupe-lb, on the first host and on one that has joined. It runs without root, can't read the
// credentials of its host, and continues when `troupe invite` changes the access to the cluster. One setting
// changes it to HAProxy.
func TestBalancerService(t *testing.T) {
	s := newSite(t)
	first, second := s.addHost(), s.addHost()
	pem := filepath.Join(t.TempDir(), "shop.pem")
	if err := os.WriteFile(pem, pebbletest.SelfSigned(t, time.Now().AddDate(0, 1, 0), "shop.example.com"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, m := range s.hosts {
		m.Put(pem, "/root/shop.pem")
	}
	first.MustRun(`echo 'acme_directory: ""' >> /etc/troupe/marathon.yaml`)
	first.enter(installation, "sudo systemctl enable --now troupe-master troupe-agent troupe-marathon")
	first.MustRun("echo 'access_log: /var/log/troupe-lb/access.log' >> /etc/troupe/lb.yaml")
	first.enter(installation, "sudo systemctl enable --now troupe-lb")
	first.Await(`troupe app run /shop/web --cpus=0.1 --mem=32 --health=/ ` +
		`--command='exec perl -MIO::Socket::INET -e '\''$s = IO::Socket::INET->new(LocalPort => $ENV{PORT0}, Listen => 9);` +
		` while ($c = $s->accept) { while (<$c>) { last if /^\r/ } print $c "HTTP/1.0 200 OK\r\n\r\nhello\n"; close $c }'\'''`)
	first.MustRun("cd /home/eve; sed '/END CERTIFICATE/q' /root/shop.pem > fullchain.pem; sed '1,/END CERTIFICATE/d' /root/shop.pem > key.pem")
	first.enter("domains", "cat fullchain.pem key.pem | troupe secret set shop/tls")
	first.enter("load-balancer", "troupe app update /shop/web --domain=shop.example.com --certificate=shop/tls")
	const served = "curl -sfL --cacert /root/shop.pem --connect-to ::127.0.0.1: http://shop.example.com | grep hello"
	first.Await(served)
	first.Await(`jq -es 'any(.status == 200 and .app == "/shop/web" and .version)' /var/log/troupe-lb/access.log`)
	first.MustRun(restartAndStop)
	first.Await(served)

	second.MustRun(strings.TrimPrefix(strings.TrimSpace(first.MustRun("troupe invite")), "sudo "))
	second.enter(installation, "sudo systemctl enable --now troupe-lb")
	for _, m := range s.hosts {
		m.Await(served)
		m.Await("curl -sf 127.0.0.1:9090/metrics | grep '^troupe_lb_marathon_contact_seconds [1-9]'")
		const process = "$(systemctl show --value --property=MainPID troupe-lb)"
		if user := m.MustRun("stat -c %U /proc/" + process); strings.TrimSpace(user) != "troupe-lb" {
			t.Errorf("the balancer of %s runs as %s", m.name, user)
		}
		const read = "nsenter --mount --target=" + process + " setpriv --reuid=troupe-lb --regid=troupe-lb --clear-groups cat "
		m.MustRun(read + "/etc/troupe/lb-credential")
		for _, file := range []string{"credential", "reader", "ssl/host.key"} {
			if output, status, _ := m.Run(read + "/etc/troupe/" + file); status == 0 || !strings.Contains(output, "Permission denied") {
				t.Errorf("the balancer of %s reads %s with status %d", m.name, file, status)
			}
		}
		m.MustRun("! su eve -c 'cat /etc/troupe/lb-credential' && ! su eve -c 'ls /var/lib/troupe-lb'")
	}
	startHAProxy(t, first, second)
	first.MustRun("troupe revoke host2")
	second.Await("journalctl --unit=troupe-lb | grep '401 Unauthorized'")
}

// restartAndStop checks that a restart keeps the listening socket, and that a stop closes it while a request is still in progress.
const restartAndStop = `set -ex
socket() { awk '$2 ~ /:0050$/ && $4 == "0A" { print $10 }' /proc/net/tcp*; }
before=$(socket)
test -n "$before"
systemctl restart troupe-lb
test "$(socket)" = "$before"
exec 3<> /dev/tcp/127.0.0.1/80
printf 'POST / HTTP/1.1\r\nHost: shop.example.com\r\nContent-Length: 9\r\n\r\n' >&3
curl -s 127.0.0.1
systemctl stop --no-block troupe-lb
while test -n "$(socket)"; do sleep 0.05; done
test "$(systemctl is-active troupe-lb)" = deactivating
exec 3>&-
systemctl stop troupe-lb
test "$(systemctl is-active troupe-lb)" = inactive
systemctl start troupe-lb`

// startHAProxy changes the balancer of a joined host to HAProxy, which serves the app's domain and service port.
func startHAProxy(t *testing.T, first, joined *host) {
	program := haproxytest.Program(t)
	libraries, err := exec.Command("ldd", program).Output()
	if err != nil {
		t.Fatal(err)
	}
	joined.Put(program, "/usr/sbin/haproxy")
	for _, library := range regexp.MustCompile(`=> (/\S+)`).FindAllStringSubmatch(string(libraries), -1) {
		if _, status, _ := joined.Run("test -e " + library[1]); status != 0 {
			joined.Put(library[1], "/usr"+strings.TrimPrefix(library[1], "/usr"))
		}
	}
	joined.MustRun("chmod 755 /usr/sbin/haproxy")
	const servedPorts = "curl -sf --user \"$(tr ' ' : < /etc/troupe/credential)\" '127.0.0.1:8080/v2/apps/shop/web?embed=domains' | jq -e '.app.servedPorts == "
	first.Await(`curl -sf --user "$(tr ' ' : < /etc/troupe/credential)" -X PATCH -H 'Content-Type: application/json' 127.0.0.1:8080/v2/apps/shop/web -d '{"env": {"KEY": "sesame"},
		"labels": {"TROUPE_DOMAIN": "shop.example.com", "TROUPE_CERTIFICATE": "shop/tls", "HAPROXY_GROUP": "external", "HAPROXY_0_VHOST": "shop.example.com",
		"HAPROXY_0_PORT": "10080", "note": "sesame"}}'`)
	first.Await(servedPorts + "null'")
	joined.enter("balancer", "echo 'proxy: haproxy' | sudo tee --append /etc/troupe/lb.yaml")
	joined.enter("balancer", "sudo systemctl enable troupe-lb && sudo systemctl restart troupe-lb")
	joined.Await("curl -sf 127.0.0.1:10080 | grep hello || ! journalctl --unit=troupe-lb --lines=10")
	joined.Await("curl -sf --cacert /root/shop.pem --connect-to ::127.0.0.1: https://shop.example.com | grep hello")
	joined.MustRun("curl -sf 127.0.0.1:9090/_haproxy_health_check && ! curl -s " + joined.address + ":9090")
	first.Await(servedPorts + "[10080]'")
	apps := first.MustRun(`curl -sf --user "$(tr ' ' : < /etc/troupe/lb-credential)" --cacert /etc/troupe/ssl/ca.crt https://10.0.0.1:5050/services/marathon/v2/routes/apps`)
	if !strings.Contains(apps, "HAPROXY_GROUP") || strings.Contains(apps, "sesame") || strings.Contains(apps, "perl") {
		t.Errorf("the credential of a balancer reads %s", apps)
	}
	first.Await("troupe app scale /shop/web 2")
	joined.Await("[ $(grep -c '^ *server .*_31' /var/lib/troupe-lb/haproxy.cfg) = 2 ]")
}
