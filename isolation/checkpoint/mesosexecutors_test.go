package checkpoint

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/process"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// Running executors of a mesos-agent are found. If one can't be taken over, Open returns an error, because its tasks
// would be reported as lost.
func TestWorkDirOfMesos(t *testing.T) {
	boot, err := process.BootID()
	if err != nil {
		t.Fatal(err)
	}
	start := func(environment ...string) string {
		program := exec.Command("sleep", "1000")
		program.SysProcAttr, program.Env = &syscall.SysProcAttr{Setsid: true}, environment
		if err := program.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			program.Process.Kill()
			program.Wait()
		})
		return strconv.Itoa(program.Process.Pid)
	}
	pid := start()
	bySocket := start(`MESOS_CONTAINERIZER_LAUNCH_INFO={"environment":{"variables":[{"name":"MESOS_DOMAIN_SOCKET","value":"/run/mesos/agent.sock"}]}}`)
	const executor, run = "meta/slaves/S0/frameworks/F1/executors/web/", "meta/slaves/S0/frameworks/F1/executors/web/runs/c1/"
	plain := &mesos.ExecutorInfo{}
	in := func(container *mesos.ContainerInfo) *mesos.ExecutorInfo {
		return &mesos.ExecutorInfo{Container: container}
	}
	for name, test := range map[string]struct {
		info    *mesos.ExecutorInfo
		files   map[string]string
		noted   time.Duration // age of the file with the process ID
		found   bool
		refused string
	}{
		"running executor":    {info: plain, files: map[string]string{run + "pids/forked.pid": pid, "meta/boot_id": boot}, found: true},
		"completed executor":  {info: plain, files: map[string]string{run + "pids/forked.pid": pid, run + "executor.sentinel": "", "meta/boot_id": boot}},
		"exited process":      {info: plain, files: map[string]string{run + "pids/forked.pid": strconv.Itoa(1 << 30), "meta/boot_id": boot}},
		"reused process ID":   {info: plain, files: map[string]string{run + "pids/forked.pid": pid, "meta/boot_id": boot}, noted: time.Hour},
		"interrupted removal": {info: plain, files: map[string]string{"meta/slaves/S0/frameworks/F1/executors/web/runs/other": "", "meta/boot_id": boot}},
		"rebooted host":       {info: plain, files: map[string]string{run + "pids/forked.pid": pid, "meta/boot_id": "another"}},
		"pod": {info: &mesos.ExecutorInfo{Type: mesos.ExecutorInfo_DEFAULT.Enum()},
			files: map[string]string{run + "pids/forked.pid": pid, "meta/boot_id": boot}, refused: "a pod"},
		"Docker": {info: in(&mesos.ContainerInfo{Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: &mesos.ContainerInfo_DockerInfo{Image: new("web")}}),
			files: map[string]string{run + "pids/forked.pid": pid, "meta/boot_id": boot}, found: true},
		"Unix socket": {info: plain, files: map[string]string{run + "pids/forked.pid": bySocket, "meta/boot_id": boot}, refused: "it connects to its agent through a Unix socket"},
		"Unix socket unused by libmesos": {info: plain, found: true,
			files: map[string]string{run + "pids/forked.pid": bySocket, run + "pids/libprocess.pid": "executor(1)@127.0.0.1:1", "meta/boot_id": boot}},
		"container network": {info: in(&mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), NetworkInfos: []*mesos.NetworkInfo{{Name: new("net")}}}),
			files: map[string]string{run + "pids/forked.pid": pid, "meta/boot_id": boot}, refused: "a container with its own network"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			test.info.ExecutorId = &mesos.ExecutorID{Value: new("web")}
			record, err := appendRecord(nil, test.info)
			if err != nil {
				t.Fatal(err)
			}
			test.files[executor+"executor.info"] = string(record)
			for path, content := range test.files {
				path = filepath.Join(dir, path)
				if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
					t.Fatal(err)
				}
				noted := time.Now().Add(-test.noted)
				if err := os.Chtimes(path, noted, noted); err != nil {
					t.Fatal(err)
				}
			}
			for link, to := range map[string]string{"meta/slaves/latest": "S0", filepath.Dir(filepath.Clean(run)) + "/latest": "c1"} {
				if err := os.Symlink(to, filepath.Join(dir, link)); err != nil {
					t.Fatal(err)
				}
			}
			store, err := Open(dir, zerolog.Nop())
			if test.refused != "" {
				if !errors.Is(err, ErrMesosExecutors) || !strings.Contains(err.Error(), "executor web of framework F1: "+test.refused) {
					t.Errorf("got %v", err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			defer store.Close()
			if found := len(store.Foreign) == 1 && store.Foreign[0].ContainerID == "c1" && store.Foreign[0].AgentID == "S0"; found != test.found {
				t.Errorf("found %v", store.Foreign)
			}
		})
	}
}

// The order of an executor has its user, and the CPUs, memory and limits of the executor and its active tasks.
func TestOrderOfMesosExecutor(t *testing.T) {
	store, err := Open(t.TempDir(), zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	write := func(folder, file string, message proto.Message) {
		t.Helper()
		record, err := appendRecord(nil, message)
		if err == nil {
			err = errors.Join(os.MkdirAll(store.meta(folder), 0o755), os.WriteFile(store.meta(folder, file), record, 0o644))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	parse := func(text string) []*mesos.Resource {
		t.Helper()
		list, err := resources.ParseList(text, "*")
		if err != nil {
			t.Fatal(err)
		}
		return list
	}
	at := run{agent: "S0", framework: "F1", executor: "web", container: "c1"}
	info := &mesos.ExecutorInfo{ExecutorId: &mesos.ExecutorID{Value: &at.executor}, Resources: parse("cpus:0.5;mem:32")}
	executor, config := MesosExecutor{ContainerID: at.container, at: at, info: info}, &local.AgentConfig{SwitchUser: true}
	if _, err := store.OrderOf(executor, config); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without the user of the framework: %v", err)
	}
	write(at.frameworkPath(), frameworkInfoFile, &mesos.FrameworkInfo{Name: new("shop"), User: new("alice")})
	for name, state := range map[string]mesos.TaskState{"running": mesos.TaskState_TASK_RUNNING, "finished": mesos.TaskState_TASK_FINISHED} {
		id, framework := &mesos.TaskID{Value: &name}, &mesos.FrameworkID{Value: &at.framework}
		write(at.taskPath(name), taskInfoFile, &mesos.Task{
			Name: &name, TaskId: id, FrameworkId: framework, AgentId: &mesos.AgentID{Value: &at.agent}, State: mesos.TaskState_TASK_STAGING.Enum(),
			Resources: parse("cpus:1;mem:64;disk:100"), Limits: map[string]*mesos.Value_Scalar{"mem": {Value: new(128.0)}}})
		write(at.taskPath(name), taskUpdatesFile, &wire.StatusUpdateRecord{Type: wire.StatusUpdateRecord_UPDATE.Enum(),
			Update: &wire.StatusUpdate{FrameworkId: framework, Timestamp: new(1.0), Status: &mesos.TaskStatus{TaskId: id, State: &state}}})
	}

	order, err := store.OrderOf(executor, config)
	held := resources.New(order.GetResources()...)
	if got := fmt.Sprint(order.GetUser(), " ", held.CPUs().Float(), held.Mem().Float(), held.Disk().Float(), order.GetLimits()); err != nil || got != "alice 1.5 96 0 map[mem:160]" {
		t.Errorf("the order has %s, %v", got, err)
	}
	info.Command = &mesos.CommandInfo{User: new("bob")}
	for config, want := range map[*local.AgentConfig]string{config: "bob", {SwitchUser: false}: ""} {
		if order, err := store.OrderOf(executor, config); err != nil || order.GetUser() != want {
			t.Errorf("with %v, the user is %q, want %q: %v", config, order.GetUser(), want, err)
		}
	}
}
