package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/package/machine"
)

// longPages need much time or several hosts. They are only tested with PAGES=all.
var longPages = []string{"README", "chronos", "extending", "frameworks", "high-availability", "isolation", "marathon", "simulation"}

// Every command in the documentation works as described, on separate machines for each page.
func TestCommandsInTheDocs(t *testing.T) {
	t.Parallel()
	paths, err := filepath.Glob("../../docs/*.md")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no docs: %v", err)
	}
	for _, path := range append(paths, "../../README.md") {
		p := readPage(t, path)
		if path == manual || len(p.commands) == 0 { // TestManual compares the complete output of the manual's commands
			continue
		}
		name := strings.TrimSuffix(filepath.Base(path), ".md")
		if os.Getenv("PAGES") != "all" && slices.Contains(longPages, name) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			before, isPackaged := packaged[name]
			var repository aptRepository
			if isPackaged {
				repository = packages(t) // building it may require downloads
			}
			if slices.Contains([]string{"chronos", "high-availability", "marathon"}, name) {
				enterHostsOfGuides(t)
			} else {
				machine.EnterNetwork(t)
			}
			if isPackaged {
				p.run(t, func(host string) *machine.Machine { return withPackage(t, repository, host, before) })
				return
			}
			source, err := filepath.Abs("../..")
			if err != nil {
				t.Fatal(err)
			}
			folder := "/srv/docs"
			if slices.Contains([]string{"README", "extending", "frameworks"}, name) {
				folder = source
			}
			p.first = fmt.Sprintf("export REPOSITORY='%s'; cd '%s'\n", source, folder)
			p.run(t, func(host string) *machine.Machine {
				return withProgram(t, host, "mkdir -p /srv/docs\n"+p.first+settings[name])
			})
		})
	}
}

// packaged contains the pages for hosts with the installed package or before its installation, with the services that
// are already running there.
var packaged = map[string]string{
	"api":             installed,
	"getting-started": "",
	"operating":       "mkdir -p /etc/mesos-slave && echo host1 > /etc/mesos-slave/hostname && " + installed,
	"security":        installed,
	"troubleshooting": installed,
	"upgrading":       "",
}

const installed = "apt-get install -y ./dist/*.deb && systemctl start mesos-master mesos-slave"

// withPackage starts a new machine on which the package can be installed, after running a script.
func withPackage(t *testing.T, repository aptRepository, host, before string) *machine.Machine {
	m := machine.Boot(t, host)
	debs, _ := filepath.Glob(filepath.Join(string(repository), "*.deb"))
	for _, deb := range debs {
		m.Put(deb, "/root/dist/"+filepath.Base(deb))
	}
	m.MustRun(before)
	if before != "" {
		m.Await("curl -sf 127.0.0.1:5050/slaves | jq -e '.slaves[0].active'")
	}
	return m
}

// settings contains the prerequisites of the other pages, apart from the program.
var settings = map[string]string{
	"apply": `serve troupe local --marathon --chronos --agents=2
		troupe app run greeter --command='exec sleep 1000' --cpus=0.1 --mem=32`,
	"balancer": `mkdir -p /etc/haproxy; ` + installHAProxy + `
		serve troupe marathon --master=127.0.0.1:5050`,
	"configuration": `mkdir -p /etc/troupe /etc/mesos
		echo zk://10.0.0.1:2181/mesos > /etc/mesos/zk
		sed -n '/^` + "```yaml/,/^```/{/^```/" + `d;p}' $REPOSITORY/docs/configuration.md > /etc/troupe/master.yaml`,
	"deployments": startMaster + `
		for n in 1 2; do
			setsid troupe agent --master=127.0.0.1:5050 --work_dir=/var/lib/troupe/agent$n --hostname=host$n --port=505$n > /run/agent$n.log 2>&1 &
		done
		serve troupe marathon --master=127.0.0.1:5050
		for version in 1 2; do
			echo "{id: /shop/web, cmd: exec sleep ${version}000, instances: 2, cpus: 0.1, mem: 32, env: {DATABASE_URL: db},
				labels: {TROUPE_MIN_RUNNING_TIME: 1s}, upgradeStrategy: {canary: {}}}" > web.yaml
			troupe apply web.yaml
		done`,
	"volumes": startMaster + `
		for n in 1 2; do
			setsid troupe agent --master=127.0.0.1:5050 --work_dir=/var/lib/troupe/agent$n --hostname=host$n --port=505$n > /run/agent$n.log 2>&1 &
		done
		serve troupe marathon --master=127.0.0.1:5050
		troupe app run shop/db --command='echo row >> files/rows; exec sleep 1000' --cpus=0.1 --mem=32 --volume=data:files`,
	"dns":    startMaster,
	"docker": startDocker + startMaster,
	"exec": `serve troupe local
		troupe execute --name=web --detach --command='echo GET / > access.log; while echo GET /; do sleep 0.1; done'`,
	"extending": `go env -w GOPROXY=off GOFLAGS=-mod=mod GONOSUMDB='*'
		[ ../troupe -ef . ] || { [ ! -e ../troupe ] || mv ../troupe ../another; ln -s "$REPOSITORY" ../troupe; }`,
	"frameworks": "serve troupe local",
	"isolation": startDocker + startMaster + `mkdir -p /srv/images /etc/cni/net.d; mknod /dev/fuse c 10 229
		# What the driver of a GPU has: its list, a device (that of /dev/null) and a program.
		mount -t tmpfs tmpfs /proc/driver; mkdir -p /proc/driver/nvidia/gpus/0000:00:04.0
		echo 'Device Minor: 0' > /proc/driver/nvidia/gpus/0000:00:04.0/information
		mknod /dev/nvidia0 c 1 3; mknod /dev/nvidiactl c 1 3
		printf '#!/bin/sh\necho one GPU' > /usr/bin/nvidia-smi; chmod +x /usr/bin/nvidia-smi
		echo '{"cniVersion": "0.4.0", "name": "blue", "type": "bridge", "ipam": {"type": "host-local", "subnet": "10.1.0.0/24"}}' > /etc/cni/net.d/blue.conf`,
	"marathon": `echo 127.0.0.2 old >> /etc/hosts
		setsid troupe marathon --master=127.0.0.1:5050 --http_address=127.0.0.2 --framework_name=old --work_dir=/var/lib/old > /run/old.log 2>&1 &
		curl http://old:8080/v2/apps -d '{"id": "/shop/till", "cmd": "sleep 1000", "cpus": 0.1, "mem": 32}'
		mkdir -p /etc/marathon; echo secret > /etc/marathon/password
		troupe cert --dir=keys old
		openssl pkcs12 -export -in keys/old.crt -inkey keys/old.key -passout pass:secret -out /etc/marathon/keystore.p12`,
	"platform": installHAProxy,
	"python": `serve troupe local
		sed -n '/^` + "```python/,/^```/{/^```/" + `d;p}' $REPOSITORY/docs/python.md > scheduler.py`,
	"traces": "troupe local --trace=DIR -- sh -c 'echo hello'",
	"why": startMaster + `
		serve troupe agent --master=MASTER:5050 --work_dir=/var/lib/troupe/agent --hostname=host1
		troupe execute --name=fragile --command='exit 3' || true
		setsid troupe execute --name=big --resources='cpus:1000;mem:32' --command=true > /dev/null 2>&1 &`,
}

const installHAProxy = "ln -s /usr/local/lib/troupe-haproxy/usr/sbin/haproxy /usr/local/sbin\n"

const startMaster = "serve troupe master --work_dir=/var/lib/troupe/master\n"

// startDocker starts Docker with the images busybox and alpine, which are identical.
const startDocker = `mkdir -p /var/lib/docker; mount -t tmpfs tmpfs /var/lib/docker
	setsid dockerd --bridge=none --iptables=false --ip-forward=false > /run/dockerd.log 2>&1 &
	until docker version > /dev/null 2>&1; do kill -0 $! || { cat /run/dockerd.log; exit 1; }; sleep 0.05; done
	mkdir -p image/bin; cp /bin/busybox image/bin
	for name in sh echo cat pwd; do ln -s busybox image/bin/$name; done
	tar -C image -c . | docker import - busybox; docker tag busybox alpine
`

// withProgram starts a copy of this machine with the program, in a working directory for the page's commands.
func withProgram(t *testing.T, host, before string) *machine.Machine {
	m := machine.Copy(t, host)
	m.Put(binary, "/usr/local/bin/troupe")
	for name, script := range helpers {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, []byte(script), 0o700); err != nil {
			t.Fatal(err)
		}
		m.Put(path, "/usr/local/bin/"+name)
	}
	m.MustRun("rm -rf ~/.local/state/troupe") // `troupe local` would continue with this machine's state.
	// An HTTP error makes the command fail if it persists.
	m.MustRun("printf 'fail-with-body\nretry = 30\nretry-delay = 1\nretry-all-errors\n' > ~/.curlrc")
	m.MustRun("cat >> /etc/hosts <<'END'\n127.0.0.1 MASTER AGENT\n" + namesInGuides + "END\n" + before)
	return m
}
