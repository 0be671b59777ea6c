package e2e

import (
	"archive/tar"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/termination"
)

// Tasks misuse their agent in many ways at the same time. Each ends as expected, with a reason and a helpful message.
// The other task and the agent continue, and nothing outside of the sandboxes changes.
func TestMisbehavingTasks(t *testing.T) {
	t.Parallel()
	hosttest.NeedRoot(t, "to isolate tasks")
	outside := t.TempDir()
	hosttest.LetOthersIn(t, outside)
	up := strings.Repeat("../", 20) + strings.TrimPrefix(outside, "/")
	registry := imagetest.Serve(t, misbehave)
	push := func(name string, entries ...*imagetest.Entry) {
		registry.Push(name, imagetest.Image(t, v1.Config{}, imagetest.Busybox(t), imagetest.Layer(t, entries...)))
	}
	push("silent")
	push("tampered", imagetest.File("file", "x"))
	push("escapes", imagetest.File(up+"/file", "x"))
	archives := map[string]string{
		"up":   oddArchive(t, tar.Header{Name: up + "/file", Typeflag: tar.TypeReg, Mode: 0o644}),
		"link": oddArchive(t, tar.Header{Name: "link", Linkname: outside, Typeflag: tar.TypeSymlink}, tar.Header{Name: "link/file", Typeflag: tar.TypeReg, Mode: 0o644}),
		"way":  oddArchive(t, tar.Header{Name: "way", Linkname: outside, Typeflag: tar.TypeSymlink}),
	}
	master, agents := cluster(t, 1, "--isolation=cgroups/cpu,cgroups/mem,namespaces/pid,filesystem/linux,docker/runtime,disk/du", ownCgroups(t, "misbehaviour"),
		"--image_providers=docker", "--docker_registry="+registry.URL, "--fetcher_stall_timeout=10secs",
		"--enforce_container_disk_quota", "--container_disk_watch_interval=100ms")
	s := subscribe(t, master, inJSON, devInfo("misbehaviour"))

	const (
		memory = mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY
		disk   = mesos.TaskStatus_REASON_CONTAINER_LIMITATION_DISK
		launch = mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED
	)
	ends := []struct {
		name, command, image, uri string
		reason                    mesos.TaskStatus_Reason
		message                   string
	}{
		{"fork bomb", "bomb() { bomb | bomb & }; bomb; exec sleep 1000", "", "", memory, "Memory limit exceeded: Requested: 64MB"},
		{"memory hog", "head -c 200000000 /dev/zero | tail; sleep 1000", "", "", memory, "Memory limit exceeded: Requested: 64MB"},
		{"disk filler", "head -c 20000000 /dev/zero > file; exec sleep 1000", "", "", disk, "exceeds quota (8MB)"},
		// The sandbox is in memory, so faster output could reach the limit of memory before the agent has measured the files.
		{"endless output", "while head -c 1000000 /dev/zero; do sleep 0.1; done", "", "", disk, "exceeds quota (8MB)"},
		{"folders deeper than any path", "n=$(printf %0200d 0); for i in $(seq 50); do mkdir $n; cd -P $n; done; head -c 20000000 /dev/zero > file; exec sleep 1000",
			"", "", disk, "exceeds quota (8MB)"},
		{"odd names", `for n in -rf '$(reboot)' "$(printf 'a\nb')" "$(printf '\377')"; do head -c 5000000 /dev/zero > "./$n"; done; exec sleep 1000`,
			"", "", disk, "exceeds quota (8MB)"},
		{"no such program", "/no/such/program", "", "", launch, "failed to execute '/no/such/program'"},
		{"no such user", "true", "", "", launch, "No such user 'nobody-of-this-name'"},
		{"no such image", "true", "missing", "", launch, "failed to pull image 'missing'"},
		{"a registry that hangs", "true", "silent", "", launch, "sent no data for 10s"},
		{"a wrong digest", "true", "tampered", "", launch, "layer sha256:"},
		{"a layer that leads outside", "true", "escapes", "", launch, "failed to pull image 'escapes'"},
		{"an archive that leads outside", "true", "", archives["up"], launch, "Failed to fetch"},
		{"a link that leads outside", "true", "", archives["link"], launch, "Failed to fetch"},
		{"a volume behind a link", "true", "", archives["way"], launch, "way"},
	}
	deaf := filepath.Join(t.TempDir(), "deaf") // created once the task ignores signals
	tasks := []*mesos.TaskInfo{shellTask(t, "neighbor", "exec sleep 1000"),
		shellTask(t, "stubborn", "trap '' TERM; touch '"+deaf+"'; while :; do sleep 0.1; done"),
		shellTask(t, "forks twice", "(setsid sh -c 'sleep 1000 & sleep 1000' &); exit 0")}
	for _, end := range ends {
		task := shellTask(t, end.name, end.command)
		task.Resources = amounts(t, "cpus:0.1;mem:32;disk:8")
		task.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum()}
		switch end.name {
		case "no such program":
			task.Command.Shell = new(false)
		case "no such user":
			task.Command.User = new("nobody-of-this-name")
		}
		if end.image != "" {
			task.Container.Mesos = &mesos.ContainerInfo_MesosInfo{Image: &mesos.Image{Type: mesos.Image_DOCKER.Enum(), Docker: &mesos.Image_Docker{Name: &end.image}}}
		}
		if end.uri != "" {
			task.Command.Uris = []*mesos.CommandInfo_URI{{Value: &end.uri}}
		}
		if end.uri == archives["way"] {
			task.Container.Volumes = []*mesos.Volume{{ContainerPath: new("way/in"), Mode: mesos.Volume_RW.Enum(), HostPath: new("/tmp")}}
		}
		tasks = append(tasks, task)
	}
	s.launch(s.offer(), tasks...)
	s.expect("neighbor", mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING)
	s.expect("forks twice", mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING, mesos.TaskState_TASK_FINISHED)
	s.expect("stubborn", mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING)
	eventually(t, "signals are ignored", func() error {
		_, err := os.Stat(deaf)
		return err
	})
	s.kill("stubborn", 100*time.Millisecond)
	if last := s.expect("stubborn", mesos.TaskState_TASK_KILLED); last.GetMessage() != "Command terminated with signal Killed" {
		t.Errorf("a task that ignores signals: %v", last)
	}
	for _, want := range ends {
		last := s.update(want.name)
		for !last.GetState().IsTerminal() {
			last = s.update(want.name)
		}
		if last.GetState() != mesos.TaskState_TASK_FAILED || last.GetReason() != want.reason || !strings.Contains(last.GetMessage(), want.message) {
			t.Errorf("%s: %v\nwant %v: %s", want.name, last, want.reason, want.message)
		}
		cause := termination.CauseOfReason(want.reason)
		if want.image != "" {
			cause = termination.ImageUnavailable
		} else if want.name == "no such user" {
			cause = termination.UnknownUser
		}
		if got := termination.Of(&mesos.TaskStatus{Labels: last.Labels}).GetCause(); got != cause {
			t.Errorf("%s: the labels have the cause %q, want %q", want.name, got, cause)
		}
	}
	s.kill("neighbor")
	s.expect("neighbor", mesos.TaskState_TASK_KILLED)
	if left, err := os.ReadDir(outside); err != nil || len(left) > 0 {
		t.Errorf("new files outside the sandboxes: %v, %v", left, err)
	}
	s.simple(schedulerv1.Call_TEARDOWN) // otherwise it would receive all offers
	stillWorks(t, master, agents...)
}

// misbehave makes a registry not respond for one image, and corrupt the layers of another.
func misbehave(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method != http.MethodGet:
			next.ServeHTTP(w, r)
		case strings.Contains(r.URL.Path, "/silent/manifests"):
			<-r.Context().Done()
		case strings.Contains(r.URL.Path, "/tampered/blobs"):
			answer := httptest.NewRecorder()
			next.ServeHTTP(answer, r)
			content := slices.Clone(answer.Body.Bytes())
			if content[0] != '{' { // the configuration
				content[len(content)-1]++
			}
			w.Write(content)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// oddArchive creates a tar file with empty files, and returns its path.
func oddArchive(t *testing.T, headers ...tar.Header) string {
	t.Helper()
	folder := t.TempDir()
	hosttest.LetOthersIn(t, folder)
	file, err := os.Create(filepath.Join(folder, "files.tar"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	writer := tar.NewWriter(file)
	for _, header := range headers {
		if err := writer.WriteHeader(&header); err != nil {
			t.Fatal(err)
		}
	}
	if err := writer.Close(); err != nil {
		t.Fatal(err)
	}
	return file.Name()
}
