package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

// A task with an image from a registry, started by a typical command. Errors with an image only end the task, with the
// reason.
func TestExecuteAnImage(t *testing.T) {
	t.Parallel()
	hosttest.NeedRoot(t, "to unpack and mount images")
	registry := imagetest.Serve(t, nil)
	registry.Push("shell:1", imagetest.Image(t, v1.Config{Cmd: []string{"echo", "hello from the image"}, Env: []string{"FROM=image"}}, imagetest.Busybox(t)))
	master, agents := cluster(t, 1, "--isolation=posix/cpu,posix/mem,filesystem/linux,docker/runtime", "--image_providers=docker",
		"--docker_registry="+registry.URL)

	execute := func(args ...string) result {
		return troupe(t, nil, append([]string{"execute", "--follow", "--containerizer=mesos", "--master=" + master.address, "--name=t"}, args...)...)
	}
	shared, neighbor := t.TempDir(), make(chan result)
	go func() {
		neighbor <- execute("--docker_image=shell:1", "--command=until [ -e shared/end ]; do sleep 0.05; done; echo went on",
			`--volumes=[{"container_path": "shared", "mode": "RO", "host_path": "`+shared+`"}]`)
	}()
	// The output is written at once, so that no status update is printed between its lines.
	got := execute("--docker_image=shell:1", `--command={ pwd; echo $FROM; ls /; ls bin 2>/dev/null; echo kept; } > file; cat $MESOS_SANDBOX/file`)
	if got.status != 0 || !strings.Contains(got.stdout, "/mnt/mesos/sandbox\nimage\nbin\ndev\netc\nmnt\nproc\nsys\ntmp\nkept\n") {
		t.Errorf("in a shell: %v", got)
	}
	if got := execute("--docker_image=shell:1", "--shell=false"); got.status != 0 || !strings.Contains(got.stdout, "hello from the image\n") {
		t.Errorf("the image's own program: %v", got)
	}
	for want, args := range map[string][]string{
		"failed to pull image 'missing:2'":               {"--docker_image=missing:2", "--command=true"},
		"failed to execute 'nothing': not found in PATH": {"--docker_image=shell:1", "--shell=false", "--command=nothing"},
	} {
		if got := execute(args...); got.status != 1 || !strings.Contains(got.stdout+got.stderr, want) || strings.Contains(got.stderr, "can't be read") {
			t.Errorf("%v\nwant %q, and nothing about files that were never written", got, want)
		}
	}
	registry.Push("shell:2", imagetest.Image(t, v1.Config{}, imagetest.Busybox(t)))
	if got := execute("--docker_image=shell:2", "--command=true"); !strings.HasPrefix(got.stderr, "Pulling image 'shell:2'\nPulled image 'shell:2' in ") {
		t.Errorf("message while an image is pulled: %q", got.stderr)
	}
	if log := agents[0].log.String(); !strings.Contains(log, "pulled an image") {
		t.Errorf("the agent's log doesn't contain images: %s", log)
	}
	var metrics map[string]float64
	const pulls = "containerizer/mesos/provisioner/docker_store/image_pull_ms"
	if err := agents[0].get("/metrics/snapshot", &metrics); err != nil || metrics[pulls+"/count"] < 2 || metrics[pulls+"/max"] <= 0 {
		t.Errorf("%v pulls of at most %v ms, error %v", metrics[pulls+"/count"], metrics[pulls+"/max"], err)
	}
	write(t, filepath.Join(shared, "end"), "")
	if got := <-neighbor; got.status != 0 || !strings.Contains(got.stdout, "went on\n") {
		t.Errorf("the other task: %v", got)
	}
}

// hadoopClient is a Hadoop client for the files next to its directory bin. Like the real one, it prints warnings, and
// names with a colon are errors.
const hadoopClient = `#!/bin/sh
echo "WARN util.NativeCodeLoader: Unable to load native-hadoop library" >&2
[ "$1 $2" = "fs -copyToLocal" ] || exit 2
case ${3#hdfs://namenode:9000} in
*:*) echo "copyToLocal: Pathname is not a valid DFS filename" >&2; exit 1 ;;
/*) cp "$(dirname "$0")/..${3#hdfs://namenode:9000}" "$4" ;;
*) exit 3 ;;
esac
`

// The Hadoop client copies images from a folder in HDFS.
func TestImageFromHadoop(t *testing.T) {
	t.Parallel()
	hosttest.NeedRoot(t, "to unpack and mount images")
	home := t.TempDir()
	for _, folder := range []string{"bin", "images/team"} {
		if err := os.MkdirAll(filepath.Join(home, folder), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(home, "bin/hadoop"), []byte(hadoopClient), 0o755); err != nil {
		t.Fatal(err)
	}
	tag, err := name.NewTag("team/shell:1")
	if err == nil {
		err = tarball.WriteToFile(filepath.Join(home, "images/team/shell.tar"), tag, imagetest.Image(t, v1.Config{Env: []string{"FROM=image"}}, imagetest.Busybox(t)))
	}
	if err != nil {
		t.Fatal(err)
	}
	master, agents := cluster(t, 1, "--isolation=filesystem/linux,docker/runtime", "--image_providers=docker",
		"--docker_registry=hdfs://namenode:9000/images", "--hadoop_home="+home)
	execute := func(image string) result {
		return troupe(t, nil, "execute", "--follow", "--containerizer=mesos", "--master="+master.address, "--name=t", "--docker_image="+image, "--command=echo from $FROM")
	}
	if got := execute("team/shell:1"); got.status != 0 || !strings.Contains(got.stdout, "from image\n") {
		t.Errorf("an image in HDFS: %v", got)
	}
	got := execute("missing")
	if output := got.stdout + got.stderr; got.status != 1 || strings.Contains(output, "not a valid DFS filename") ||
		!strings.Contains(output, "copy hdfs://namenode:9000/images/missing.tar: hadoop fs -copyToLocal: exit status 1") {
		t.Errorf("a missing image: %v", got)
	}
	if left, _ := filepath.Glob(filepath.Join(workDirOf(t, agents[0]), "images/staging/*")); len(left) > 0 {
		t.Errorf("temporary files remain: %v", left)
	}
}
