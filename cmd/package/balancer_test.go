package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/certificates/pebbletest"
)

// One command starts troupe-lb, on the first host and on one that has joined. It runs without root, can't read the
// credentials of its host, and continues when `troupe invite` changes the access to the cluster.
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
	first.enter("getting-started", "sudo systemctl enable --now troupe-master troupe-agent troupe-marathon")
	first.enter("https", "sudo systemctl enable --now troupe-lb")
	first.Await(`troupe app run /shop/web --cpus=0.1 --mem=32 --health=/ ` +
		`--command='exec perl -MIO::Socket::INET -e '\''$s = IO::Socket::INET->new(LocalPort => $ENV{PORT0}, Listen => 9);` +
		` while ($c = $s->accept) { while (<$c>) { last if /^\r/ } print $c "HTTP/1.0 200 OK\r\n\r\nhello\n"; close $c }'\'''`)
	first.MustRun("cd /home/eve; sed '/END CERTIFICATE/q' /root/shop.pem > fullchain.pem; sed '1,/END CERTIFICATE/d' /root/shop.pem > key.pem")
	first.enter("https", "cat fullchain.pem key.pem | troupe secret set shop/tls")
	first.enter("https", "troupe app update /shop/web --domain=shop.example.com --certificate=shop/tls")
	const served = "curl -sfL --cacert /root/shop.pem --connect-to ::127.0.0.1: http://shop.example.com | grep hello"
	first.Await(served)

	second.MustRun(strings.TrimPrefix(strings.TrimSpace(first.MustRun("troupe invite")), "sudo "))
	second.enter("https", "sudo systemctl enable --now troupe-lb")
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
	first.MustRun("troupe revoke host2")
	second.Await("journalctl --unit=troupe-lb | grep '401 Unauthorized'")
}
