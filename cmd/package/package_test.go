package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/package/machine"
	"github.com/troupe-project/troupe/isolation/gpu/nvml"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/version"
)

func TestMain(m *testing.M) { os.Exit(processtest.Run(m)) }

// makePackages builds the packages for each version.
func makePackages(t *testing.T, kinds []string, versions ...string) string {
	t.Helper()
	hosttest.NeedRoot(t, "to install packages")
	t.Chdir("../..")
	folder, built := t.TempDir(), t.TempDir()
	for _, command := range []string{"cmd/troupe", "cmd/troupe-gpus"} {
		if _, err := processtest.Build(t.Context(), built, command); err != nil {
			t.Fatal(err)
		}
	}
	p := program{architecture: runtime.GOARCH, path: filepath.Join(built, "troupe")}
	if err := p.writeCopyright(); err != nil {
		t.Fatal(err)
	}
	for _, number := range versions {
		p.version = cmp.Or(number, version.Number)
		if err := writeAll(folder, []program{p}, kinds); err != nil {
			t.Fatal(err)
		}
	}
	return folder
}

const daemons = "mesos-master mesos-slave marathon chronos mesos-dns"

// A package can be installed, runs a cluster on one host without configuration, can be upgraded without affecting
// tasks, and can be removed without deleting users' files and the data of tasks.
func TestPackages(t *testing.T) {
	hosttest.Slow(t, "hosts")
	// Before Troupe had a version number, packages were named after their commit. Both tools refuse a downgrade.
	folder := makePackages(t, []string{"deb", "rpm"}, "0.0.0-20261226030405-9d8de4430000+dirty", "")
	for _, format := range []struct{ name, install, upgrade, installed, remove string }{
		{"deb", "apt-get install -y ./troupe_0.0.0~*.deb", "apt-get install -y ./troupe_" + version.Number + "_*.deb", "dpkg-query --show --showformat='${Version}\\n' troupe", "apt-get purge -y troupe"},
		// Debian's rpm doesn't know the packages installed by dpkg.
		{"rpm", "rpm --install --nodeps troupe-0.0.0~*.rpm", "rpm --upgrade --nodeps troupe-" + version.Number + "-*.rpm", "rpm --query --queryformat='%{VERSION}\\n' troupe", "rpm --erase troupe"},
	} {
		t.Run(format.name, func(t *testing.T) {
			machine.EnterNetwork(t)
			m := machine.Boot(t, "host")
			files, err := filepath.Glob(filepath.Join(folder, "*."+format.name))
			if err != nil || len(files) != 2 {
				t.Fatalf("the packages are %v, %v", files, err)
			}
			for _, file := range files {
				m.Put(file, "/root/"+filepath.Base(file))
			}
			m.MustRun(`mkdir /etc/mesos-dns; echo '{"httpListener": "127.0.0.1", "ttl": 4242}' > /etc/mesos-dns/config.json`) // as documented in guides
			const library = "usr/lib/libmesos-1.11.0.so"
			if format.name == "deb" {
				m.MustRun(`mkdir -p mesos/DEBIAN mesos/usr/lib mesos/usr/sbin mesos/lib/systemd/system && echo library > mesos/` + library + `
					echo old | tee mesos/usr/sbin/mesos-master > mesos/lib/systemd/system/mesos-master.service
					printf 'Package: mesos\nVersion: 1.11.0\nArchitecture: all\nMaintainer: Mesos <mesos@example.com>\nDescription: Mesos\n' > mesos/DEBIAN/control
					dpkg-deb --build mesos && apt-get install -y ./mesos.deb`)
				m.MustRun(format.install)
				m.MustRun("cat /" + library + " && apt-get purge -y mesos") // which must not delete any files of this package
			} else {
				m.MustRun("echo library > /" + library)
				m.MustRun(shown(t, "migration", "sudo mkdir -p /usr/local/lib/mesos && sudo cp --archive /usr/lib/libmesos*.so /usr/local/lib/mesos"))
				m.MustRun("cat /usr/local/lib/mesos/libmesos-1.11.0.so")
				m.MustRun(format.install)
			}
			if got := m.MustRun("systemctl is-active " + daemons + " || true"); got != strings.Repeat("inactive\n", 5) {
				t.Errorf("a daemon that was not started is %q", got)
			}
			if got := m.MustRun(filepath.Join(nvml.Folder, nvml.Program)); got != "[]\n" {
				t.Errorf("packages on a host without GPUs: %s", got)
			}
			m.MustRun("systemctl enable --now " + daemons + "; echo 2days > /etc/mesos-slave/gc_delay")
			m.Await(`curl -sf 127.0.0.1:8080/v2/apps -H 'Content-Type: application/json' -d '{"id": "/web", "cmd": "exec sleep 4242", "mem": 32}'`)
			const task = `curl -sf 127.0.0.1:8080/v2/apps/web | jq -e '.app | select(.tasksRunning == 1) | .tasks[0].id' && pgrep --full '^sleep 4242'`
			before := m.Await(task)
			m.Await(`troupe job add once --schedule=R1//PT1M --command=true --mem=32`)
			m.Await(`troupe job history once | grep finished`)
			m.Await("ls /var/lib/mesos/backups/*.backup")
			m.MustRun("echo nameserver 127.0.0.1 > /etc/resolv.conf")
			m.Await("getent hosts web.marathon.mesos")
			const processesOf = "systemctl show --property=MainPID " + daemons
			processes := m.MustRun(processesOf)

			m.MustRun(format.upgrade)
			if got := m.MustRun(format.installed + "; troupe version --short"); got != strings.Repeat(version.Number+"\n", 2) {
				t.Errorf("the package and its program have the versions %q", got)
			}
			if after := m.MustRun(processesOf); after == processes || strings.Contains(after, "MainPID=0") {
				t.Errorf("the upgrade did not restart daemons: %s", after)
			}
			m.Await("curl -sf 127.0.0.1:5050/slaves | jq -e '.slaves[0].active'")
			m.Await("curl -sf 127.0.0.1:8123/v1/config | grep 4242")
			if after := m.Await(task); after != before {
				t.Errorf("the task changed from %s to %s during the upgrade", before, after)
			}

			m.MustRun(format.remove)
			if left, _, _ := m.Run("ls -d /usr/bin/troupe /usr/libexec/troupe /usr/bin/{mesos*,marathon,chronos} /usr/sbin/mesos* /usr/lib/systemd/system/{mesos*,marathon*,chronos*} 2> /dev/null; pgrep troupe; pgrep marathon; pgrep chronos; pgrep mesos-"); left != "" {
				t.Errorf("remaining files of the package: %s", left)
			}
			m.MustRun("ls /etc/mesos-slave/gc_delay /var/lib/mesos/meta")
		})
	}
}

// Packages for ARM and AMD contain the same files. This test uses arbitrary files as programs, since it can't run both.
func TestPackagesForEachProcessor(t *testing.T) {
	hosttest.Slow(t, "release")
	hosttest.NeedRoot(t, "to look into packages on a machine of their own")
	t.Chdir("../..")
	folder := t.TempDir()
	stand := filepath.Join(folder, "troupe")
	for _, path := range []string{stand, filepath.Join(folder, nvml.Program), filepath.Join(folder, "copyright")} {
		if err := os.WriteFile(path, []byte("#!/bin/sh\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, kind := range []string{"deb", "rpm"} {
		if err := writePackages(folder, kind, []program{{"amd64", stand, "1.0.0"}, {"arm64", stand, "1.0.0"}}); err != nil {
			t.Fatal(err)
		}
	}
	machine.EnterNetwork(t)
	m := machine.Boot(t, "host")
	for _, format := range []struct{ ending, amd, arm, processor, contents string }{
		{"deb", "amd64", "arm64", "dpkg-deb --field %s Architecture", "dpkg-deb --contents %[1]s; dpkg-deb --ctrl-tarfile %[1]s | tar --extract --to-stdout ./postinst ./prerm ./postrm ./conffiles"},
		{"rpm", "x86_64", "aarch64", "rpm --query --package --queryformat '%%{ARCH}\n' %s", "rpm --query --package --list --verbose --scripts %s"},
	} {
		var contents []string
		for _, processor := range []string{format.amd, format.arm} {
			files, err := filepath.Glob(filepath.Join(folder, "*"+processor+"."+format.ending))
			if err != nil || len(files) != 1 {
				t.Fatalf("for %s: got %v, %v", processor, files, err)
			}
			name := filepath.Base(files[0])
			m.Put(files[0], "/root/"+name)
			if got := m.MustRun(fmt.Sprintf(format.processor, name)); got != processor+"\n" {
				t.Errorf("%s is for %s", name, got)
			}
			contents = append(contents, m.MustRun(fmt.Sprintf(format.contents, name)))
		}
		if contents[0] != contents[1] || !strings.Contains(contents[0], "/usr/bin/troupe") || !strings.Contains(contents[0], nvml.Folder+"/"+nvml.Program) || !strings.Contains(contents[0], "mesos-slave.service") {
			t.Errorf("%s for %s:\n%sfor %s:\n%s", format.ending, format.amd, contents[0], format.arm, contents[1])
		}
	}
}

// Troupe runs its own image from the output directory.
func TestImage(t *testing.T) {
	hosttest.Slow(t, "hosts")
	folder := makePackages(t, []string{"deb", "image"}, "")
	machine.EnterNetwork(t)
	m := machine.Boot(t, "host")
	debs, _ := filepath.Glob(filepath.Join(folder, "*.deb"))
	m.Put(debs[0], "/root/troupe.deb")
	archive := filepath.Join(t.TempDir(), "image.tar")
	if output, err := exec.Command("tar", "--create", "--file="+archive, "--directory="+folder, "troupe").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	m.Put(archive, "/root/image.tar")
	m.MustRun(`apt-get install -y ./troupe.deb
		mkdir /srv/images; tar --extract --file=image.tar --directory=/srv/images
		echo filesystem/linux,docker/runtime > /etc/mesos-slave/isolation
		echo docker > /etc/mesos-slave/image_providers
		echo /srv/images > /etc/mesos-slave/docker_registry
		systemctl start mesos-master mesos-slave`)
	m.MustRun("mesos-execute --name=inside --docker_image=troupe:" + version.Number + " --shell=false --command=troupe")
	if got := m.MustRun("mesos-cat inside"); !strings.Contains(got, "Usage: troupe COMMAND") {
		t.Errorf("the image's program prints %q", got)
	}
}
