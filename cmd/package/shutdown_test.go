package main

import (
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

// A shutdown stops tasks with their grace period, before systemd stops the network. Purging the package leaves nothing of
// them, and their ports are free for other programs.
func TestShutdownAndPurge(t *testing.T) {
	hosttest.Slow(t, "hosts")
	s := newSite(t)
	s.serveImages(map[string]v1.Image{
		"web": imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}, Cmd: []string{"busybox", "httpd", "-f", "-p", "80"}}, imagetest.Busybox(t)),
	})
	m := s.addHost()
	m.MustRun(`systemd-run --unit=network --remain-after-exit -p Before=network-online.target -p 'ExecStop=/bin/sh -c "echo offline >> /srv/log"' true
		systemctl enable --now troupe-master troupe-agent troupe-marathon
		echo 'trap "sleep 1; echo saved >> /srv/log; exit" TERM; echo up >> /srv/log; while :; do sleep 0.1; done' > /srv/db
		echo '{"id": "/db", "cmd": "exec sh /srv/db", "cpus": 0.1, "mem": 32, "taskKillGracePeriodSeconds": 60}' > db.json`)
	m.Await("troupe app run --file=db.json --detach")
	m.Await(`[ "$(xargs < /srv/log)" = up ] && troupe app list | grep 1/1`)
	m.MustRun("systemctl restart troupe-agent")

	m.ShutDown()
	m.PowerOn()
	m.Await(`cat /srv/log; [ "$(xargs < /srv/log)" = 'up saved offline up' ]`)

	m.MustRun("troupe app run web --image=web --port=80 --cpus=0.1")
	port := strings.TrimSpace(m.MustRun(`troupe app show web -o json | jq -e '.tasks[0].ports[0]'`))
	m.MustRun("apt-get purge -y troupe")
	if left := m.MustRun(`grep troupe /proc/net/dev; grep /var/lib/mesos /proc/mounts; pgrep -a 'troupe|busybox'; find /sys/fs/cgroup -name 'mesos*'`); left != "" {
		t.Errorf("remains of the tasks: %s", left)
	}
	m.MustRun("systemd-run systemd-socket-activate --listen=127.0.0.1:" + port + " --accept --inetd echo other")
	m.Await("timeout 3 bash -c 'cat < /dev/tcp/127.0.0.1/" + port + "' | grep other")
}
