package main

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

// brokerProject ends before the field tcp, which comes from the manual.
const brokerProject = `name: iot
volumes: {data: {}}
services:
  broker:
    image: mosquitto
    environment: {VERSION: one}
    volumes: ["data:/data"]
    command:
      - sh
      - -c
      - |
        printf '%s\n' 'listener 1883' 'user root' 'allow_anonymous true' 'max_queued_messages 0' \
          'persistence true' 'persistence_location /data/' > /data/conf
        exec mosquitto -c /data/conf
    x-troupe:
      domain: ` + domain + `
      `

// mqttClient runs one of Mosquitto's clients with TLS and QoS 1.
const mqttClient = `#!/bin/sh
program=$1; shift
LD_LIBRARY_PATH=$(echo /opt/usr/lib/*-linux-gnu /opt/lib/*-linux-gnu | tr ' ' :) exec stdbuf -oL /opt/usr/bin/mosquitto_$program \
	--host ` + domain + ` --port 8883 --cafile /etc/roots.pem --topic readings --qos 1 --keepalive 5 "$@"`

// publisher sends numbered messages on one connection. If the client gives up, the next run has another prefix.
const publisher = `for run in $(seq 1000); do
	for n in $(seq 60000); do echo $run.$n || break; sleep 0.1; done | /opt/mqtt pub --stdin-line --debug 2>&1 | sed -u "s/^/$run /" >> /opt/log
	sleep 1
done`

var confirmation = regexp.MustCompile(`(?m)^(\d+) Client \S+ received PUBACK \(Mid: (\d+)`)

// A client of Mosquitto publishes through a TCP port with the domain's certificate. It continues after an update of the broker, a restart
// of the balancer, and the loss of the host that it connects to. The broker delivers each message that it has confirmed.
func TestMosquitto(t *testing.T) {
	hosttest.Slow(t, "apps")
	s := newSite(t)
	image := imagetest.Image(t, v1.Config{Env: []string{"PATH=/usr/sbin:/usr/bin:/bin"}}, storedLayer(t, "mosquitto"))
	s.serveImages(map[string]v1.Image{"mosquitto": image})
	acme, first, entry, device := newAuthority(s), s.addHost(), s.addHost(), s.bootHost()
	acme.RenewAfter(0)
	acme.configure(first)
	first.MustRun("systemctl enable --now troupe-master troupe-agent troupe-marathon troupe-lb")
	first.await(installation, "troupe app list", "^")
	first.do("cat > compose.yaml <<'END'\n" + brokerProject + shown(t, "load-balancer", "tcp: [{port: 8883, to: 1883, tls: true}]") + "\nEND")
	if output := first.do("troupe apply compose.yaml"); !strings.Contains(output, "tls://"+domain+":8883") {
		t.Errorf("the address is missing in %s", output)
	}
	entry.MustRun(strings.TrimPrefix(strings.TrimSpace(first.MustRun("troupe invite")), "sudo "))
	entry.MustRun("systemctl enable --now troupe-lb")

	device.Put(filepath.Join(layers, "mosquitto.tar.gz"), "/opt/layer.tar.gz")
	device.MustRun("cd /opt; tar -xf layer.tar.gz; cat > mqtt <<'END'\n" + mqttClient + "\nEND\nchmod +x mqtt\n" +
		"cat > publish <<'END'\n" + publisher + "\nEND\ncat > /etc/roots.pem <<END\n" + string(acme.RootPEM) + "END\n" +
		"echo 'multi on' > /etc/host.conf; echo '" + entry.address + " " + domain + "' >> /etc/hosts")
	const subscribe = "/opt/mqtt sub --id archive --disable-clean-session"
	device.Await(subscribe + " -E")
	device.MustRun("touch /opt/log; systemd-run --unit=publish sh /opt/publish")
	confirmed := func() [][]string { return confirmation.FindAllStringSubmatch(device.MustRun("cat /opt/log"), -1) }
	awaitProgress := func(after string) {
		t.Helper()
		before := len(confirmed())
		hosttest.Eventually(t, "the client should publish after "+after, func() error {
			if len(confirmed()) < before+30 {
				return fmt.Errorf("its output ends with %s", device.MustRun("tail /opt/log"))
			}
			return nil
		})
	}
	awaitProgress("its start")

	first.do("sed -i 's/VERSION: one/VERSION: two/' compose.yaml; troupe apply compose.yaml")
	awaitProgress("the update")

	const socket = `awk '$2 ~ /:22B3$/ && $4 == "0A" { print $10 }' /proc/net/tcp*`
	before := entry.MustRun(socket)
	entry.MustRun("systemctl restart troupe-lb")
	if awaitProgress("the restart of the balancer"); entry.MustRun(socket) != before {
		t.Error("the restart of the balancer has closed the port")
	}

	device.MustRun("echo '" + first.address + " " + domain + "' >> /etc/hosts")
	entry.PowerOff()
	awaitProgress("the loss of its host")

	device.MustRun("systemctl stop publish")
	all := confirmed()
	hosttest.Eventually(t, "the broker should deliver all confirmed messages", func() error {
		delivered := "\n" + device.MustRun(subscribe+" -W 3 >> /opt/delivered || true; cat /opt/delivered")
		for _, one := range all {
			if message := one[1] + "." + one[2]; !strings.Contains(delivered, "\n"+message+"\n") {
				return fmt.Errorf("%s of %d is missing", message, len(all))
			}
		}
		return nil
	})

	first.do("troupe app delete iot/broker")
	first.Await(`test -z "$(` + socket + `)"`)
}
