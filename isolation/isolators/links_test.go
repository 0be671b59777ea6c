package isolators

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/container/containertest"
	"github.com/troupe-project/troupe/isolation/containerizers"
	"github.com/troupe-project/troupe/isolation/docker"
	"github.com/troupe-project/troupe/isolation/docker/dockertest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/inside"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// All links in these tests name a path in a marker folder. A container has its own files at this path. A link that is
// followed on the host changes the marker folder, or shows its content.

const ofHost = "file of the host\n"

// linkKinds create the links from a path in an image to a destination. For "dangling", the destination doesn't exist.
var linkKinds = map[string]func(path, destination string) []*imagetest.Entry{
	"relative": func(path, destination string) []*imagetest.Entry {
		return []*imagetest.Entry{imagetest.Link(path, upward(destination))}
	},
	"absolute": func(path, destination string) []*imagetest.Entry {
		return []*imagetest.Entry{imagetest.Link(path, destination)}
	},
	"chained": func(path, destination string) []*imagetest.Entry {
		next := "next-" + filepath.Base(path)
		return []*imagetest.Entry{imagetest.Link(path, "/"+next), imagetest.Link(next, upward(destination))}
	},
	"dangling": func(path, destination string) []*imagetest.Entry {
		return []*imagetest.Entry{imagetest.Link(path, upward(destination))}
	},
}

// upward returns a relative link to an absolute path, which works in any directory of a test.
func upward(path string) string { return strings.Repeat("../", 20) + path[1:] }

// watchHost fails the test if the files in a folder have changed at its end, or if the host has a mount there.
func watchHost(t *testing.T, folder string) {
	describe := func() (text string) {
		filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
			var status unix.Stat_t
			err = errors.Join(err, unix.Lstat(path, &status))
			text += fmt.Sprintln(path, status.Mode, status.Uid, status.Size, status.Ctim, err)
			return nil
		})
		mounts, _ := os.ReadFile("/proc/self/mounts")
		return text + fmt.Sprintln("mounts:", strings.Count(string(mounts), " "+folder))
	}
	before := describe()
	t.Cleanup(func() {
		if after := describe(); after != before {
			t.Errorf("the host's files have changed from\n%sto\n%s", before, after)
		}
	})
}

func writeFiles(t *testing.T, content string, paths ...string) {
	t.Helper()
	for _, path := range paths {
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
}

func secretAt(path string) *mesos.Volume {
	return &mesos.Volume{ContainerPath: &path, Mode: mesos.Volume_RO.Enum(), Source: &mesos.Volume_Source{
		Type:   mesos.Volume_Source_SECRET.Enum(),
		Secret: &mesos.Secret{Type: mesos.Secret_VALUE.Enum(), Value: &mesos.Secret_Value{Data: []byte("secret\n")}},
	}}
}

func shellOrder(work, id, image, script string, parameters ...string) *local.LaunchContainer {
	order := dockerOrder(work, id, image, parameters...)
	order.Command = &mesos.CommandInfo{Shell: new(true), Value: new("exec 2>&1\n" + script)}
	return order
}

// linkProbe prints what a container sees at each target. $M is the marker folder.
const linkProbe = `
echo "directory: $(pwd -P)"
cat /to/volume/file /to/parent/new/volume/file /to/protected/file /to/file /to/secrets/db /to/secret /mnt/mesos/sandbox/own/file
(: > /to/protected/new) 2>/dev/null || echo read-only
echo "copied from the image:" $(ls /to/filesystem)
awk -v m=$M 'index($2, m) == 1 { print "mount", substr($2, length(m) + 1) }' /proc/mounts | sort
stat -c '%n %F' /proc /sys /dev /dev/null /etc/hosts /etc/hostname /etc/resolv.conf
grep -c added.example /etc/hosts
echo "masked: $(cat /proc/keys /proc/timer_list 2>/dev/null | wc -c) $(ls /sys/firmware 2>/dev/null)"
awk '$2 == "/proc/sys" || $2 == "/sys" { print $2, substr($4, 1, 2) }' /proc/mounts | sort
echo "home: $HOME"
echo ready; exec sleep 1000`

// Every kind of target is inside the container with every kind of link, at the same place as with Docker.
func TestLinksInImage(t *testing.T) {
	t.Parallel()
	engine, builtIn, work := dockertest.Start(t), newBuiltInEngine(t), processtest.TempDir(t)
	oracle, err := docker.New(docker.Options{Socket: engine.Socket, WorkDir: work, RuntimeDir: filepath.Join(work, "run"),
		SandboxDirectory: sandboxDirectory, Cgroups: "/sys/fs/cgroup", Log: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { oracle.Close() })
	source := t.TempDir()
	writeFiles(t, "volume\n", source+"/file")
	for kind, link := range linkKinds {
		t.Run(kind, func(t *testing.T) {
			marker := t.TempDir()
			entries := []*imagetest.Entry{imagetest.Folder("to"), imagetest.Folder("etc")}
			add := func(path, file, content string) {
				destination := filepath.Join(marker, filepath.Base(path))
				entries = append(entries, link(path, destination)...)
				if kind != "dangling" {
					entries = append(entries, imagetest.File(filepath.Join(destination, file)[1:], content))
					writeFiles(t, ofHost, filepath.Join(destination, file))
				}
			}
			for path := range strings.FieldsSeq("to/volume to/parent to/protected to/secrets to/tmpfs to/filesystem to/declared to/work to/copy proc sys dev mnt") {
				add(path, "seed", "file of the image\n")
			}
			for path := range strings.FieldsSeq("to/file to/secret etc/hosts etc/hostname etc/resolv.conf") {
				add(path, "", "file of the image\n")
			}
			if kind != "dangling" {
				add("etc/passwd", "", "root:x:0:0::/linked:/bin/sh\n")
			}
			watchHost(t, marker)
			config := v1.Config{Env: []string{"M=" + marker}, WorkingDir: "/to/work", Volumes: map[string]struct{}{"/to/declared": {}}}
			content, err := mutate.AppendLayers(testImage(t, config), imagetest.Layer(t, entries...))
			if err != nil {
				t.Fatal(err)
			}
			image := builtIn.registry.Push(kind+":1", content)
			engine.Load(image, content)

			observe := func(engine *docker.Containerizer, work string) string {
				empty := namedvolume.FileSystem{Name: kind, Type: "none", Device: t.TempDir(), Options: "bind"}
				order := shellOrder(work, kind, image, linkProbe, "tmpfs=/to/tmpfs", "add-host=added.example:192.0.2.7", "read-only=true")
				order.Container.Volumes = []*mesos.Volume{
					containertest.HostPath(source, "/to/volume", mesos.Volume_RW), containertest.HostPath(source, "/to/parent/new/volume", mesos.Volume_RW),
					containertest.HostPath(source, "/to/protected", mesos.Volume_RO), containertest.HostPath(source+"/file", "/to/file", mesos.Volume_RO),
					containertest.HostPath(source, "own", mesos.Volume_RO), secretAt("/to/secrets/db"), secretAt("/to/secret"),
					{ContainerPath: new("/to/filesystem"), Mode: mesos.Volume_RW.Enum(), Source: empty.Source()},
				}
				runner := containerizers.New(builtIn.Containerizer, engine, nil, false)
				launched, ended := make(chan error, 1), make(chan *local.ContainerTerminated, 1)
				runner.Launch(order, func(_ uint32, err error) { launched <- err }, func(end *local.ContainerTerminated) { ended <- end })
				if err := <-launched; err != nil {
					t.Fatal(err)
				}
				defer containertest.Await(t, ended)
				defer runner.Kill(order.GetContainerId(), syscall.SIGKILL, true)
				awaitOutput(t, order, "ready\n")
				pid, err := runner.FirstProcess(t.Context(), order.GetContainerId())
				if err != nil {
					t.Fatal(err)
				}
				running := inside.Container{PID: int(pid)} // as for `troupe cp`
				written := running.Write("/to/tmpfs", "new", 0o644, strings.NewReader("written\n"))
				if running.Write("/dev/null", "", 0o644, strings.NewReader("")) == nil {
					t.Error("a device was replaced")
				}
				return outputOf(order, "stdout") + fmt.Sprintln(written, readIn(running, marker+"/tmpfs/new"), readIn(running, "/to/copy/seed"))
			}
			got, want := observe(nil, builtIn.Work), observe(oracle, work)
			if got != want || strings.Contains(got, ofHost) || !strings.Contains(got, "volume\nvolume\nvolume\nvolume\nsecret\nsecret\nvolume\nread-only\n") {
				t.Errorf("the container sees\n%s\nand with Docker\n%s", got, want)
			}
		})
	}
}

func readIn(running inside.Container, path string) string {
	file, err := running.Open(path)
	if err != nil {
		return err.Error()
	}
	defer file.Close()
	content, _ := io.ReadAll(file)
	return string(content)
}

// Whatever their order and spelling, other mounts don't hide a volume: the container finds its files, and writes to it.
func TestVolumeIsNotHidden(t *testing.T) {
	t.Parallel()
	builtIn := newBuiltInEngine(t)
	image := builtIn.registry.Push("hidden:1", testImage(t, v1.Config{}, imagetest.Folder("run"), imagetest.Folder("var"), imagetest.Folder("var/lib"),
		imagetest.Link("var/run", "../run"), imagetest.Link("data", "/var/lib/app/data")))
	for name, test := range map[string]struct{ volume, tmpfs, other string }{
		"tmpfs-at-link":    {volume: "/run/app", tmpfs: "/var/run"},
		"volume-at-link":   {volume: "/data", tmpfs: "/var/lib/app"},
		"same-path":        {volume: "/srv", tmpfs: "/srv"},
		"same-folder":      {volume: "/run/app", tmpfs: "/var/run/app"},
		"outer-volume":     {volume: "/data", tmpfs: "/tmp", other: "/var/lib/app"},
		"nested-in-tmpfs":  {volume: "/run/app/db", tmpfs: "/var/run", other: "/run/app"},
		"nested-same-path": {volume: "/run/app/db", tmpfs: "/var/run/app", other: "/run/app"},
	} {
		volume := t.TempDir()
		writeFiles(t, "volume\n", volume+"/file")
		order := shellOrder(builtIn.Work, name, image, "cd "+test.volume+" && cat file secret && cp file copy", "tmpfs="+test.tmpfs)
		order.Container.Volumes = []*mesos.Volume{containertest.HostPath(volume, test.volume, mesos.Volume_RW), secretAt(test.volume + "/secret")}
		if test.other != "" {
			order.Container.Volumes = append(order.Container.Volumes, containertest.HostPath(t.TempDir(), test.other, mesos.Volume_RW))
		}
		output := builtIn.Run(order)
		if copied, _ := os.ReadFile(volume + "/copy"); output != "volume\nsecret\n" || string(copied) != "volume\n" {
			t.Errorf("%s: the container prints %q, and has written %q to the volume", name, output, copied)
		}
	}
}

// As in Docker, a subpath follows links that stay in its volume, and a mount can't replace the root.
func TestRefusedLinks(t *testing.T) {
	t.Parallel()
	builtIn, marker, volume := newBuiltInEngine(t), t.TempDir(), t.TempDir()
	writeFiles(t, ofHost, marker+"/file")
	writeFiles(t, "volume\n", volume+"/part/file")
	watchHost(t, marker)
	image := builtIn.registry.Push("refused:1", testImage(t, v1.Config{}, imagetest.Link("top", "srv/..")))
	const outside = "leads out of its folder"
	for _, test := range []struct{ name, link, want string }{
		{"inside", "part", ""}, {"relative", upward(marker), outside}, {"absolute", marker, outside},
		{"chained", "relative", outside}, {"dangling", "missing", "no such file"},
	} {
		if err := os.Symlink(test.link, filepath.Join(volume, test.name)); err != nil {
			t.Fatal(err)
		}
		order := shellOrder(builtIn.Work, test.name, image, "cat /volume/file")
		part := namedvolume.FileSystem{Name: "part", Type: "none", Device: volume, Options: "bind", Subpath: test.name}
		order.Container.Volumes = []*mesos.Volume{{ContainerPath: new("/volume"), Mode: mesos.Volume_RW.Enum(), Source: part.Source()}}
		if test.want == "" {
			if got := builtIn.Run(order); got != "volume\n" {
				t.Errorf("the subpath %s contains %q", test.name, got)
			}
		} else if _, err := builtIn.Start(order); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("subpath %s: error %v, want %q", test.name, err, test.want)
		}
	}
	order := shellOrder(builtIn.Work, "root", image, "true")
	order.Container.Volumes = []*mesos.Volume{containertest.HostPath(volume, "/top", mesos.Volume_RW)}
	if _, err := builtIn.Start(order); err == nil || !strings.Contains(err.Error(), "/top: the path leads to the container's root") {
		t.Errorf("a link to the root: error %v", err)
	}
}

// Another container that shares a volume can exchange a directory and a link while a container starts. The start can then
// fail. It never reaches the host, and a read-only volume is never writable.
func TestLinksExchangedDuringStart(t *testing.T) {
	t.Parallel()
	builtIn, marker, protected := newBuiltInEngine(t), t.TempDir(), t.TempDir()
	writeFiles(t, ofHost, marker+"/part/file")
	writeFiles(t, "volume\n", protected+"/file")
	watchHost(t, marker)
	watchHost(t, protected)
	image := builtIn.registry.Push("exchanged:1", testImage(t, v1.Config{}))
	const script = `cat file /part/file; for at in $(awk '$2 ~ /protected$/ { print $2 }' /proc/mounts); do touch $at/new; done; echo done`
	const rounds = 16
	for round := range rounds {
		shared := t.TempDir()
		writeFiles(t, "shared\n", shared+"/path/part/file")
		if err := os.Symlink([]string{marker, upward(marker)}[round%2], shared+"/other"); err != nil {
			t.Fatal(err)
		}
		order := shellOrder(builtIn.Work, fmt.Sprint("round", round), image, script, "workdir=/shared/path/part", "tmpfs=/shared/path/tmpfs")
		order.Container.Volumes = []*mesos.Volume{
			containertest.HostPath(shared, "/shared", mesos.Volume_RW), containertest.HostPath(protected, "/shared/path/protected", mesos.Volume_RO),
			containertest.HostPath(protected+"/file", "/shared/path/new/file", mesos.Volume_RO), secretAt("/shared/path/secret"),
		}
		if round%4 >= 2 { // These starts often fail before the other mounts.
			part := namedvolume.FileSystem{Name: "part", Type: "none", Device: shared, Options: "bind", Subpath: "path/part"}
			order.Container.Volumes = append(order.Container.Volumes, &mesos.Volume{ContainerPath: new("/part"), Mode: mesos.Volume_RW.Enum(), Source: part.Source()})
		}
		stop, stopped, isLast := make(chan struct{}), make(chan struct{}), round == rounds-1
		go func() {
			defer close(stopped)
			for !isLast { // The last round shows that the order is valid.
				select {
				case <-stop:
					return
				default:
					unix.Renameat2(unix.AT_FDCWD, shared+"/path", unix.AT_FDCWD, shared+"/other", unix.RENAME_EXCHANGE)
				}
			}
		}()
		ended, err := builtIn.Start(order)
		close(stop)
		<-stopped
		if err == nil {
			containertest.Await(t, ended)
			awaitOutput(t, order, "done\n")
		}
		if output := outputOf(order, "stdout"); strings.Contains(output, ofHost) || isLast && !strings.HasPrefix(output, "shared\nshared\n") {
			t.Errorf("round %d: error %v, output %q", round, err, output)
		}
	}
}
