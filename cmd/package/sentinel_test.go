package main

import (
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

// sentinelProject ends before the field primary, which comes from the manual.
const sentinelProject = `name: shop
volumes: {data: {}}
services:
  client:
    image: redis
    init: true
    command: [sh, -c, "while sleep 1; do redis-cli -h db -r -1 -i 0.2 incr writes; done"]
  db:
    image: redis
    init: true
    volumes: ["data:/data"]
    healthcheck: {test: redis-cli -p 26379 sentinel ckquorum db | (read result rest; test $$result = OK), interval: 2s}
    command:
      - sh
      - -c
      - |
        cd /data
        [ $$TROUPE_MEMBER = 0 ] || set -- --replicaof db-0 6379
        redis-server --protected-mode no --pidfile /data/pid "$$@" &
        until redis-cli -h db-0 ping; do sleep 1; done
        printf 'sentinel %s\n' 'resolve-hostnames yes' 'monitor db db-0 6379 2' 'down-after-milliseconds db 5000' 'failover-timeout db 10000' > sentinel.conf
        exec redis-server sentinel.conf --sentinel
    x-troupe:
      members: 3
      memberPolicy: {shareHosts: true}
      primary: `

// When the primary of Redis hangs, a client that knows only the app's name follows Sentinel's failover. So do exec and forward.
func TestRedisWithSentinel(t *testing.T) {
	hosttest.Slow(t, "databases")
	d := &database{site: newSite(t)}
	d.serveImages(map[string]v1.Image{"redis": imagetest.Image(t, v1.Config{Env: []string{"PATH=/usr/bin:/bin"}}, storedLayer(t, "redis"))})
	h := d.addHost()
	defer d.describeFailure()
	h.MustRun("systemctl enable --now troupe-master troupe-agent troupe-marathon")
	h.await(installation, "troupe app list", "^")
	h.do("cat > compose.yaml <<'END'\n" + sentinelProject + shown(t, "members", `test "$$(timeout 5 redis-cli role | head -1)" = master`) + "\nEND")
	h.do("troupe apply compose.yaml")
	for _, member := range []string{"db-0", "db-1", "db-2"} {
		h.awaitOutput("troupe exec shop/"+member+" -- redis-cli info replication", "connected_slaves:2|master_link_status:up")
		h.awaitOutput("troupe exec shop/"+member+" -- redis-cli -p 26379 info sentinel", "slaves=2,sentinels=3")
	}
	const connect = "exec 3<> /dev/tcp/127.0.0.1/6379; "
	awaitWrites := func(primary string) {
		t.Helper()
		h.awaitOutput("troupe exec shop/db -- uname -n", primary)
		h.Await(connect + "echo set writes 0 >&3; timeout 10 head -1 <&3 | grep OK")
		h.awaitOutput("troupe exec shop/db -- redis-cli get writes", "^[1-9]")
	}
	h.MustRun("systemd-run troupe forward shop/db 6379")
	awaitWrites("db-0")

	// The idle connection ends only if the command closes it.
	h.MustRun(connect + `echo ping >&3; head -1 <&3; troupe exec shop/db -- sh -c 'kill -STOP $(cat /data/pid)'; cat <&3`)
	awaitWrites("db-[12]")
	h.MustRun(`troupe exec shop/db-0 -- sh -c 'kill -CONT $(cat /data/pid)'`)
	h.awaitOutput("troupe exec shop/db-0 -- redis-cli role", "^slave")
	awaitWrites("db-[12]")
}
