package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/csitest"
	"github.com/troupe-project/troupe/isolation/docker/dockertest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// volumeForms contains the ways to keep data in an app: the path where the task writes, and the volumes. HOST is a
// directory on the host.
var volumeForms = map[string]string{
	"plain":   `{"containerPath": "plain", "persistent": {"size": 8}}`,
	"/db":     `{"containerPath": "db", "persistent": {"size": 8}}, {"containerPath": "/db", "hostPath": "db"}`,
	"/first":  `{"containerPath": "/first", "hostPath": "./second/"}, {"containerPath": "second", "persistent": {"size": 8}}`,
	"/part":   `{"containerPath": "whole", "persistent": {"size": 8}}, {"containerPath": "/part", "hostPath": "whole/a/b"}`,
	"renamed": `{"containerPath": "named", "persistent": {"size": 8}}, {"containerPath": "renamed", "hostPath": "named"}`,
	"host":    `{"containerPath": "host", "hostPath": "HOST"}`,
	"/host":   `{"containerPath": "/host", "hostPath": "HOST"}`,
	"/again":  `{"containerPath": "/again", "hostPath": "host"}`,
	"/csi": `{"containerPath": "/csi", "hostPath": "csi"}, {"containerPath": "csi", "external": {"provider": "csi", "name": "disk",
		"options": {"pluginName": "hostpath.test", "capability": {"accessType": "mount", "accessMode": "MULTI_NODE_MULTI_WRITER", "fsType": "xfs"}}}}`,
	"/dvdi2": `{"containerPath": "/dvdi2", "hostPath": "dvdi2"},
		{"containerPath": "dvdi2", "external": {"provider": "dvdi", "name": "disk2", "options": {"dvdi/driver": "local"}}}`,
	"/dvdi": `{"containerPath": "/dvdi", "external": {"provider": "dvdi", "name": "disk", "options": {"dvdi/driver": "local"}}}`,
}

// podVolumeForms is the same for pods, with the fields of the volume.
var podVolumeForms = map[string]string{
	"plain": `"persistent": {"size": 8}`, "/db": `"persistent": {"size": 8}`, "host": `"host": "HOST"`, "/host": `"host": "HOST"`,
}

// workload is an app or a pod. Each of its tasks adds a line to a file at each path, and stores the numbers of lines in
// a report on the host.
type workload struct {
	id string
	// kind is "pod" or the type of an app's container.
	kind, image string
	paths       []string
	report      string
}

func (w *workload) create(t *testing.T, marathon *daemon) {
	t.Helper()
	host := processtest.TempDir(t)
	w.report = filepath.Join(host, "report")
	script, _ := json.Marshal(fmt.Sprintf(`cd $MESOS_SANDBOX; for path in %s; do
			file=$path/%s$(echo $path | tr / -); echo life >> $file; printf '%%s ' $path $(wc -l < $file)
		done > next; cat next > host/report; exec sleep 1000`, strings.Join(w.paths, " "), w.id))
	var volumes, mounts []string
	for i, path := range w.paths {
		if w.kind == "pod" {
			volumes = append(volumes, fmt.Sprintf(`{"name": "v%d", %s}`, i, podVolumeForms[path]))
			mounts = append(mounts, fmt.Sprintf(`{"name": "v%d", "mountPath": %q}`, i, path))
		} else {
			volumes = append(volumes, volumeForms[path])
		}
	}
	all, image := strings.ReplaceAll(strings.Join(volumes, ", "), "HOST", host), ""
	if w.kind == "pod" {
		if w.image != "" {
			image = fmt.Sprintf(`"image": {"kind": "DOCKER", "id": %q},`, w.image)
		}
		marathon.request("POST", "/v2/pods", fmt.Sprintf(`{"id": %q, "volumes": [%s], "containers": [{"name": "db", %s "exec": {"command": {"shell": %s}},
			"resources": {"cpus": 0.1, "mem": 32}, "volumeMounts": [%s]}]}`, w.id, all, image, script, strings.Join(mounts, ", ")), http.StatusCreated, nil)
		return
	}
	if w.image != "" {
		image = fmt.Sprintf(`"docker": {"image": %q},`, w.image)
	}
	marathon.request("POST", "/v2/apps", fmt.Sprintf(`{"id": %q, "cmd": %s, "cpus": 0.1, "mem": 32, "portDefinitions": [],
		"container": {"type": %q, %s "volumes": [%s]}}`, w.id, script, w.kind, image, all), http.StatusCreated, nil)
}

// await waits for the report of a task that finds this number of lines at all paths.
func (w *workload) await(t *testing.T, lines int) {
	t.Helper()
	want := strings.Join(append(w.paths, ""), fmt.Sprintf(" %d ", lines))
	eventually(t, w.id+" reports "+want, func() error {
		if got, _ := os.ReadFile(w.report); string(got) != want {
			return fmt.Errorf("its report is %q", got)
		}
		return nil
	})
}

func (w *workload) replace(t *testing.T, marathon *daemon) {
	t.Helper()
	if w.kind != "pod" {
		settled(t, marathon, "/"+w.id, 1)
		marathon.request("DELETE", "/v2/apps/"+w.id+"/tasks", "", http.StatusOK, nil)
		return
	}
	var status struct{ Instances []struct{ ID string } }
	marathon.request("GET", "/v2/pods/"+w.id+"::status", "", http.StatusOK, &status)
	marathon.request("DELETE", "/v2/pods/"+w.id+"::instances/"+status.Instances[0].ID, "", http.StatusOK, nil)
}

// With each engine, a task reads what its predecessor wrote to each form of volume.
func TestEveryFormOfVolumeKeepsData(t *testing.T) {
	t.Parallel()
	check := func(t *testing.T, flags []string, workloads ...*workload) {
		master, _ := cluster(t, 1, flags...)
		marathon := start(t, "marathon", "--master="+master.address, "--mesos_role=prod", "--work_dir="+filepath.Join(processtest.TempDir(t), "marathon"))
		for _, w := range workloads {
			w.create(t, marathon)
		}
		for _, w := range workloads {
			w.await(t, 1)
			w.replace(t, marathon)
		}
		for _, w := range workloads {
			w.await(t, 2)
		}
	}
	inImage := strings.Fields("host /host /again plain renamed /db /first /part")
	t.Run("links", func(t *testing.T) {
		t.Parallel()
		paths := []string{"host", "plain"}
		check(t, nil, &workload{id: "app", kind: "MESOS", paths: paths}, &workload{id: "pod", kind: "pod", paths: paths})
	})
	t.Run("built-in engine", func(t *testing.T) {
		t.Parallel()
		plugins := t.TempDir()
		csitest.Start(t, plugins)
		image := serveShell(t)
		check(t, []string{"--isolation=filesystem/linux,docker/runtime,volume/csi", "--image_providers=docker", "--csi_plugin_config_dir=" + plugins},
			&workload{id: "app", kind: "MESOS", paths: []string{"host", "plain", "renamed"}},
			&workload{id: "mesos", kind: "MESOS", image: image, paths: append([]string{"/csi"}, inImage...)},
			&workload{id: "docker", kind: "DOCKER", image: image, paths: inImage},
			&workload{id: "pod", kind: "pod", paths: []string{"host", "plain"}},
			&workload{id: "imagepod", kind: "pod", image: image, paths: []string{"host", "/host", "plain", "/db"}})
	})
	t.Run("Docker", func(t *testing.T) {
		t.Parallel()
		engine := dockertest.Start(t)
		engine.Load("shell:1", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t)))
		check(t, []string{"--containerizers=docker,mesos", "--docker_socket=" + engine.Socket},
			&workload{id: "docker", kind: "DOCKER", image: "shell:1", paths: append([]string{"/dvdi", "/dvdi2"}, inImage...)})
	})
}

func serveShell(t *testing.T) (image string) {
	t.Helper()
	hosttest.NeedRoot(t, "to unpack and mount images")
	return imagetest.Serve(t, nil).Push("shell:1", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t)))
}

// Earlier releases left the data of a volume at a path of the image in the sandbox. After the upgrade, the next task
// finds it, although sandboxes are collected at once.
func TestDataInSandboxMovesIntoVolume(t *testing.T) {
	t.Parallel()
	w := &workload{id: "sql", kind: "DOCKER", image: serveShell(t), paths: []string{"host", "/db"}}
	master, agents := cluster(t, 1, "--isolation=filesystem/linux,docker/runtime", "--image_providers=docker", "--gc_delay=1ms")
	marathon := start(t, "marathon", "--master="+master.address, "--mesos_role=prod", "--work_dir="+filepath.Join(processtest.TempDir(t), "marathon"))
	w.create(t, marathon)
	w.await(t, 1)
	settled(t, marathon, "/sql", 1)

	agents[0].kill(syscall.SIGKILL)
	var work string
	for _, arg := range agents[0].args {
		if path, found := strings.CutPrefix(arg, "--work_dir="); found {
			work = path
		}
	}
	files, _ := filepath.Glob(work + "/volumes/roles/prod/*/sql-db")
	sandboxes, _ := filepath.Glob(work + "/slaves/*-S0/frameworks/*/executors/*/runs/latest")
	if len(files) != 1 || len(sandboxes) != 1 {
		t.Fatalf("found %q and %q", files, sandboxes)
	}
	if err := os.Rename(files[0], sandboxes[0]+"/db/sql-db"); err != nil {
		t.Fatal(err)
	}
	agents[0].restart()

	marathon.request("PUT", "/v2/apps/sql", `{"instances": 0}`, http.StatusOK, nil)
	eventually(t, "garbage collection has reached the sandbox", func() error {
		var metrics map[string]float64
		if err := agents[0].get("/metrics/snapshot", &metrics); err != nil || metrics["gc/path_removals_failed"] == 0 {
			return fmt.Errorf("no removal was refused: %w", err)
		}
		return nil
	})
	marathon.request("PUT", "/v2/apps/sql?force=true", `{"instances": 1}`, http.StatusOK, nil)
	w.await(t, 2)
}
