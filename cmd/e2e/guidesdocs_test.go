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

// longPages need much time or several hosts. They are only tested with PAGES=all, so none of them may be
// a task page of the manual.
var longPages = []string{"README", "extending", "frameworks", "isolators", "mesos-marathon", "simulation", "zookeeper"}

// Every command in the documentation works as described, on separate machines for each page.
func TestCommandsInTheDocs(t *testing.T) {
	t.Parallel()
	paths, err := filepath.Glob("../../docs/*/*.md")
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
				if name == "ci" {
					before += saved("preview.yaml", inDocs(t, "guide/ci.md", "# preview.yaml"))
				}
				if name == "monitoring" {
					before += saved("logs.yaml", inDocs(t, "operations/monitoring.md", "# logs.yaml")) +
						saved("fluent-bit.yaml", string(readFile(t, "../../docs/monitoring/fluent-bit.yaml")))
				}
			}
			if name == "zookeeper" {
				enterHostsOfGuides(t)
			} else {
				machine.EnterNetwork(t)
			}
			if name == "ci" {
				p.first = storeLogin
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
			if name == "install" {
				p.first += "export MESOS_DOCKER_REGISTRY=/srv/images\n"
			}
			p.run(t, func(host string) *machine.Machine {
				return withProgram(t, host, "mkdir -p /srv/docs\n"+p.first+settings[name])
			})
		})
	}
}

// packaged contains the pages for hosts with the installed package or before its installation, with the services that
// are already running there.
var packaged = map[string]string{
	"batch":   imageArchives + services() + startQueue + "echo sesame | troupe secret set lab/token; troupe image push lab/train:3 --from=/srv/images/shop.tar",
	"compose": imageArchives + services("marathon") + "echo 'services: {web: {image: nginx}}' > compose.yaml",
	"ci":      shopProject + services("marathon", "chronos") + firstInvitation + "\necho \"ann:$(openssl passwd -apr1 sesame)\" | troupe secret set preview/users",
	"deploy": shopProject + services("marathon") + `sed -i /report:/d compose.yaml
		until troupe apply compose.yaml; do sleep 0.1; done # Marathon has only just started.
		echo MAIL_PASSWORD=first >> .env; echo second > password.txt`,
	// The host can't reach any ACME server.
	"domains": shopProject + "echo 'acme_directory: https://127.0.0.1:1/directory' > /etc/troupe/marathon.yaml\n" + services("marathon") +
		`systemctl start troupe-lb; sed -i /report:/d compose.yaml; install -D /srv/images/shop.tar /srv/images/example/api.tar
		echo "ann:$(openssl passwd -apr1 sesame)" | troupe secret set shop/users
		troupe cert --dir=. shop.example.com; mv shop.example.com.crt fullchain.pem; mv shop.example.com.key key.pem`,
	"jobs":             shopProject + services("marathon", "chronos") + "echo '*/5 * * * * echo still here' > crontab",
	"by-hand":          "",
	"group-frameworks": imageArchives + services("marathon") + "echo sesame | troupe secret set lab/token",
	"monitoring": imageArchives + shipperImage + services("marathon", "chronos") + `
		troupe app run shop/web --command='echo ERROR; exec sleep 1000' --cpus=0.1 --mem=32
		troupe job add backup --schedule='30 2 * * *' --command='echo denied'
		troupe job run backup`,
	"migration":      "",
	"mesos-security": "apt-get install -y ./dist/*.deb && systemctl start mesos-master mesos-slave",
	"network":        imageArchives + services("marathon"),
	"operating":      services("marathon"),
	"recovery":       services(),
	"slurm":          services() + startQueue,
	"teams": imageArchives + services("marathon") +
		`echo '{id: /shop/web, cpus: 0.1, container: {docker: {image: nginx}}, networks: [{mode: container/bridge}]}' > shop.yaml
		troupe token create ci --deployer=/shop > ci.credential
		until troupe apply --credential=ci.credential shop.yaml; do sleep 0.1; done`,
	"troubleshooting": services(),
}

// services installs the package, and starts the master, the agent and further troupe-* services.
func services(more ...string) string {
	script := `apt-get install -y ./dist/*.deb
		echo 'hostname: host1' >> /etc/troupe/agent.yaml
		systemctl start troupe-master troupe-agent
		until troupe agents | grep -E '^host1 +active'; do sleep 0.1; done
		`
	for _, name := range more {
		script += fmt.Sprintf(`systemctl start troupe-%s
			until troupe frameworks | grep -E '^%[1]s +active'; do sleep 0.1; done
			`, name)
	}
	return script
}

const startQueue = "systemctl start troupe-batch; until troupe batch list; do sleep 0.1; done\n"

// imageArchives provides the images that pages name. Each one serves HTTP at the port of the original.
const imageArchives = `mkdir -p /etc/troupe /srv/images /srv/image/bin
	echo 'docker_registry: /srv/images' > /etc/troupe/agent.yaml
	(cd /srv/image; cp /root/busybox bin; ln -s busybox bin/sh; ln -s busybox bin/cp; tar -cf layer.tar bin
	echo '[{"Config": "config.json", "Layers": ["layer.tar"]}]' > manifest.json
	for image in nginx=80 redis=6379 shop=8000; do
		printf '{"os": "linux", "architecture": "%s", "config": {"Cmd": ["/bin/sh", "-c", "/bin/busybox httpd -f -p %s & trap exit TERM; wait"]},
			"rootfs": {"type": "layers", "diff_ids": ["sha256:%.64s"]}}' $(dpkg --print-architecture) ${image#*=} "$(sha256sum layer.tar)" > config.json
		tar -cf /srv/images/${image%=*}.tar manifest.json config.json layer.tar
	done)
	`

// shopProject provides the compose.yaml of the guide, without a database and with an image instead of the build.
const shopProject = `mkdir -p /srv/image/bin; printf '#!/bin/sh\necho "$1: done"' > /srv/image/bin/shop; chmod +x /srv/image/bin/shop
	` + imageArchives + `printf '%s\n' 'name: shop' 'services:' \
		'  web: {image: shop, expose: [8000], x-troupe: {healthChecks: [{protocol: TCP, intervalSeconds: 1}]}}' \
		'  report: {image: shop, command: shop report, x-troupe: {schedule: 30 2 * * *, scheduleTimeZone: Europe/Berlin}}' > compose.yaml
	`

// firstInvitation enables TLS as `troupe host add` does, and waits for the restarted services.
const firstInvitation = `./busybox ip address add 10.0.0.1/24 dev lo && troupe invite --advertise_ip=10.0.0.1 > /dev/null || exit
	until troupe app list && troupe job list; do sleep 0.1; done`

// storeLogin takes the place of the reader, who stores the output of `troupe invite` in a variable of the pipeline.
const storeLogin = `troupe() {
		if [ $1 = invite ]; then command troupe "$@" > login && cat login; else TROUPE_LOGIN=$(cat login) command troupe "$@"; fi
	}
`

// shipperImage follows imageArchives. Its program fails unless it can read its configuration and the output of an app, and save its position.
const shipperImage = `(cd /srv/image; mkdir /srv/images/fluent
	script='/bin/busybox grep tail ${0#*=} && /bin/busybox grep ERROR /var/log/troupe/tasks/shop_web/*/stdout.log &&'
	script+=' echo > /var/lib/fluent-bit/troupe.db && exec /bin/busybox sleep 1000'
	jq --arg script "$script" '.config = {Entrypoint: ["/bin/sh", "-c", $script]}' config.json > shipper.json; mv shipper.json config.json
	tar -cf /srv/images/fluent/fluent-bit.tar manifest.json config.json layer.tar)
	`

// saved returns a script that writes a file.
func saved(name, content string) string { return "\ncat > " + name + " <<'END'\n" + content + "\nEND" }

// withPackage starts a new machine on which the package can be installed, after running a script.
func withPackage(t *testing.T, repository aptRepository, host, before string) *machine.Machine {
	m := machine.Boot(t, host)
	debs, _ := filepath.Glob(filepath.Join(string(repository), "*.deb"))
	for _, deb := range debs {
		m.Put(deb, "/root/dist/"+filepath.Base(deb))
	}
	m.Put("/bin/busybox", "/root/busybox")
	m.MustRun(before)
	if before != "" {
		m.Await("troupe agents | grep -w active")
	}
	return m
}

// settings contains the prerequisites of the other pages, apart from the program.
var settings = map[string]string{
	"alerts": `echo 127.0.0.1 chat.example.com checks.example.com mail.example.com >> /etc/hosts; echo sesame > password.txt
		troupe cert --dir=. chat.example.com
		setsid python3 -c "import http.server as h, ssl
class Chat(h.BaseHTTPRequestHandler):
	def do_POST(self): self.rfile.read(int(self.headers['Content-Length'])); self.send_response(204); self.end_headers()
server, tls = h.HTTPServer(('127.0.0.1', 443), Chat), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain('chat.example.com.crt', 'chat.example.com.key')
server.socket = tls.wrap_socket(server.socket, server_side=True)
print('listening', flush=True)
server.serve_forever()" > /run/chat.log 2>&1 &
		until grep -qs listening /run/chat.log; do sleep 0.1; done
		SSL_CERT_FILE=$PWD/ca.crt serve troupe local`,
	"api": "serve troupe local",
	"apply": `serve troupe local --marathon --chronos --agents=2
		troupe app run greeter --command='exec sleep 1000' --cpus=0.1 --mem=32`,
	"balancer": `mkdir -p /etc/haproxy; ` + installHAProxy + `
		serve troupe marathon --master=127.0.0.1:5050`,
	"system": `mkdir -p /etc/troupe /usr/share/troupe
		echo 'work_dir: /var/lib/mesos' > /usr/share/troupe/master.yaml
		sed -n '/^` + "```yaml/,/^```/{/^```/" + `d;p}' $REPOSITORY/docs/reference/system.md > /etc/troupe/master.yaml`,
	"data":            startVolume,
	"volume-recovery": startVolume + "\ntroupe volume move shop/data --host=host2",
	"install":         "cp /bin/busybox /root\n" + imageArchives,
	"dns":             startMaster,
	"docker":          startDocker + startMaster,
	"extending": `go env -w GOPROXY=off GOFLAGS=-mod=mod GONOSUMDB='*'
		[ ../troupe -ef . ] || { [ ! -e ../troupe ] || mv ../troupe ../another; ln -s "$REPOSITORY" ../troupe; }`,
	"frameworks": "serve troupe local",
	"isolators": startDocker + startMaster + `mkdir -p /srv/images /etc/cni/net.d
		echo '{"cniVersion": "0.4.0", "name": "blue", "type": "bridge", "ipam": {"type": "host-local", "subnet": "10.1.0.0/24"}}' > /etc/cni/net.d/blue.conf`,
	"deployments": "serve troupe local --marathon --agents=2",
	"mesos-marathon": `echo 127.0.0.2 old >> /etc/hosts
		serve troupe marathon --master=127.0.0.1:5050 --http_address=127.0.0.1
		setsid troupe marathon --master=127.0.0.1:5050 --http_address=127.0.0.2 --framework_name=old --work_dir=/var/lib/old > /run/old.log 2>&1 &
		curl http://old:8080/v2/apps -d '{"id": "/shop/till", "cmd": "sleep 1000", "cpus": 0.1, "mem": 32}'
		mkdir -p /etc/marathon; echo secret > /etc/marathon/password
		troupe cert --dir=keys old
		openssl pkcs12 -export -in keys/old.crt -inkey keys/old.key -passout pass:secret -out /etc/marathon/keystore.p12`,
	"python": `serve troupe local
		sed -n '/^` + "```python/,/^```/{/^```/" + `d;p}' $REPOSITORY/docs/frameworks/python.md > scheduler.py`,
	"traces": `troupe local --trace=DIR -- sh -c 'echo hello'
		serve troupe local --marathon
		until troupe app list; do sleep 0.1; done`,
}

const installHAProxy = "ln -s /usr/local/lib/troupe-haproxy/usr/sbin/haproxy /usr/local/sbin\n"

// startVolume starts two agents, and an app with a volume on the first.
const startVolume = startMaster + `
		for n in 1 2; do
			setsid troupe agent --master=127.0.0.1:5050 --work_dir=/var/lib/troupe/agent$n --hostname=host$n --port=505$n > /run/agent$n.log 2>&1 &
		done
		serve troupe marathon --master=127.0.0.1:5050
		until troupe volume create shop/data --host=host1; do sleep 0.2; done # The page moves it to host2.
		troupe app run shop/db --command='echo row >> files/rows; exec sleep 1000' --cpus=0.1 --mem=32 --volume=data:files`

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
