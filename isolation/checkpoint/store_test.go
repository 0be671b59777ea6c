package checkpoint

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
)

func TestLoad(t *testing.T) {
	work := ramFolder(t)
	a := newAgent(t, work)
	if loaded := a.load(); loaded.GetAgent() != nil || loaded.GetRebooted() || len(loaded.GetErrors()) > 0 {
		t.Errorf("new agent: %v", loaded)
	}
	a.storeAll()
	a.stored(&local.StoreResources{Resources: []*mesos.Resource{
		{Name: proto.String("cpus"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: proto.Float64(2)}},
		{Name: proto.String("mem"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: proto.Float64(64)}}}})
	a.stored(&local.StoreDrainConfig{AgentId: agentID, DrainConfig: &mesos.DrainConfig{MarkGone: proto.Bool(true)}})

	loaded := newAgent(t, work).load()
	if age := time.Since(time.Unix(0, loaded.GetSinceNanos())); age < 0 || age > patience {
		t.Errorf("age of the agent ID: %v", age)
	}
	loaded.SinceNanos = 0
	same(t, "checkpoint", loaded, &local.CheckpointLoaded{
		Agent: agentInfo,
		Frameworks: []*local.FrameworkCheckpoint{{Info: frameworkInfo, Executors: []*local.ExecutorCheckpoint{{
			Info: executorInfo, ContainerId: containerID, CommandExecutor: true,
			Directory: filepath.Join(work, "slaves/A1/frameworks/F1/executors/E1/runs/C1"),
			Tasks: []*local.TaskCheckpoint{{Task: task, Launch: launch,
				Updates: []*wire.StatusUpdateRecord{update(0), update(1), update(2)}}}}}}},
		Resources: []*mesos.Resource{
			{Name: proto.String("cpus"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: proto.Float64(2)}},
			{Name: proto.String("mem"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: proto.Float64(64)}}},
		DrainConfig: &mesos.DrainConfig{MarkGone: proto.Bool(true)},
		AgentIds:    []string{"A1"},
	})

	a.stored(&local.StoreSentinel{AgentId: agentID, FrameworkId: frameworkID, ExecutorId: executorID, ContainerId: containerID})
	a.stored(&local.StoreDrainConfig{AgentId: agentID})
	loaded = newAgent(t, work).load()
	ended := loaded.GetFrameworks()[0].GetExecutors()[0]
	if age := time.Since(time.Unix(0, ended.GetCompletedNanos())); !ended.GetCompleted() || age < 0 || age > patience {
		t.Errorf("run: completed %t, %v ago", ended.GetCompleted(), age)
	}
	if loaded.GetDrainConfig() != nil {
		t.Error("the agent is still draining")
	}
}

// Version 0.3.0 left this link. It isn't in testdata, because the archives of Go modules omit links.
func TestStoredRetirement(t *testing.T) {
	const id = "a9144d27-051c-4bd4-a092-4ef597af5099-S3"
	work := ramFolder(t)
	if err := errors.Join(os.MkdirAll(work+"/meta/slaves/"+id, 0o755), os.Symlink(id, work+"/meta/slaves/retired")); err != nil {
		t.Fatal(err)
	}
	if loaded := newAgent(t, work).load(); !loaded.Retired || loaded.Agent != nil {
		t.Errorf("got %v", loaded)
	}
}

// A retirement lasts until the operator ends it, or until another agent has registered in spite of it.
func TestRetirement(t *testing.T) {
	work := ramFolder(t)
	a := newAgent(t, work)
	expect := func(when string, hasID, retired bool) {
		t.Helper()
		if loaded := newAgent(t, work).load(); (loaded.Agent != nil) != hasID || loaded.Retired != retired || IsRetired(work) != retired {
			t.Errorf("%s: %v", when, loaded)
		}
	}
	a.load()
	a.stored(&local.StoreAgent{Agent: agentInfo})
	a.stored(&local.StoreDeparture{})
	expect("after a departure", false, false)

	a.stored(&local.StoreAgent{Agent: agentInfo})
	for range 2 {
		a.stored(&local.StoreDeparture{Retired: true})
		expect("after a retirement", false, true)
	}
	if err := Reinstate(work); err != nil {
		t.Fatal(err)
	}
	expect("after Reinstate", false, false)

	a.stored(&local.StoreAgent{Agent: agentInfo})
	a.stored(&local.StoreDeparture{Retired: true})
	a.stored(&local.StoreAgent{Agent: agentInfo})
	expect("after another registration", true, false)
}

// If storing a task failed, a later update TASK_LOST can still succeed. After a restart, the agent sends it to the
// framework.
func TestUpdateOfUnstoredTask(t *testing.T) {
	work := ramFolder(t)
	a := newAgent(t, work)
	a.load()
	a.stored(&local.StoreAgent{Agent: agentInfo})
	a.stored(&local.StoreFramework{AgentId: agentID, Framework: frameworkInfo})
	a.stored(storeExecutor())
	lost := storeUpdate(0)
	lost.Record.Update.AgentId, lost.Record.Update.Status.State = agentID, mesos.TaskState_TASK_LOST.Enum()
	a.stored(lost)
	tasks := func() []*local.TaskCheckpoint {
		return newAgent(t, work).load().GetFrameworks()[0].GetExecutors()[0].GetTasks()
	}
	found := tasks()
	if len(found) != 1 || !proto.Equal(found[0].GetTask().GetTaskId(), taskID) || len(found[0].GetUpdates()) != 1 {
		t.Fatalf("found %v", found)
	}
	acknowledged := storeUpdate(1)
	acknowledged.Record = &wire.StatusUpdateRecord{Type: wire.StatusUpdateRecord_ACK.Enum(), Uuid: lost.Record.Uuid}
	a.stored(acknowledged)
	if found := tasks(); len(found) != 0 {
		t.Errorf("after the acknowledgement: %v", found)
	}
}

// Runs are read in parallel. Each task must be assigned to its own executor.
func TestLoadManyRuns(t *testing.T) {
	work := ramFolder(t)
	a := newAgent(t, work)
	a.load()
	a.stored(&local.StoreAgent{Agent: agentInfo})
	a.stored(&local.StoreFramework{AgentId: agentID, Framework: frameworkInfo})
	const runs = 50
	for n := range runs {
		id := fmt.Sprintf("%02d", n)
		executor := storeExecutor()
		executor.Executor = &mesos.ExecutorInfo{ExecutorId: &mesos.ExecutorID{Value: &id}, FrameworkId: frameworkID}
		executor.ContainerId = &mesos.ContainerID{Value: &id}
		a.stored(executor)
		own := proto.CloneOf(task)
		own.TaskId = &mesos.TaskID{Value: &id}
		a.stored(&local.StoreTask{AgentId: agentID, ExecutorId: executor.Executor.ExecutorId, ContainerId: executor.ContainerId, Task: own})
	}
	found := newAgent(t, work).load().GetFrameworks()[0].GetExecutors()
	if len(found) != runs {
		t.Fatalf("found %d runs, want %d", len(found), runs)
	}
	for _, run := range found {
		id := run.GetInfo().GetExecutorId().GetValue()
		if len(run.GetTasks()) != 1 || run.GetTasks()[0].GetTask().GetTaskId().GetValue() != id {
			t.Errorf("executor %s: tasks %v", id, run.GetTasks())
		}
	}
}

func TestLayoutOfMesos(t *testing.T) {
	work := ramFolder(t)
	a := newAgent(t, work)
	a.load()
	a.storeAll()
	a.stored(&local.StoreResources{})
	a.stored(&local.StoreSentinel{AgentId: agentID, FrameworkId: frameworkID, ExecutorId: executorID, ContainerId: containerID})
	var got []string
	filepath.WalkDir(work, func(path string, entry os.DirEntry, _ error) error {
		relative, _ := filepath.Rel(work, path)
		if target, err := os.Readlink(path); err == nil {
			got = append(got, relative+" -> "+target)
		} else if !entry.IsDir() {
			got = append(got, relative)
		}
		return nil
	})
	// Only Troupe has task.launch, .lock and command.marker.
	want := `meta/.lock
meta/boot_id
meta/resources/resources_and_operations.state
meta/slaves/A1/frameworks/F1/executors/E1/executor.info
meta/slaves/A1/frameworks/F1/executors/E1/runs/C1/command.marker
meta/slaves/A1/frameworks/F1/executors/E1/runs/C1/executor.sentinel
meta/slaves/A1/frameworks/F1/executors/E1/runs/C1/tasks/T1/task.info
meta/slaves/A1/frameworks/F1/executors/E1/runs/C1/tasks/T1/task.launch
meta/slaves/A1/frameworks/F1/executors/E1/runs/C1/tasks/T1/task.updates
meta/slaves/A1/frameworks/F1/executors/E1/runs/latest -> C1
meta/slaves/A1/frameworks/F1/framework.info
meta/slaves/A1/slave.info
meta/slaves/latest -> A1
slaves/A1/frameworks/F1/executors/E1/runs/latest -> C1
slaves/latest -> A1`
	if strings.Join(got, "\n") != want {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), want)
	}
}

// A crash during an append leaves an incomplete record. This is not an error, because an agent with --strict would
// exit.
func TestIncompleteRecordAtEndOfLog(t *testing.T) {
	work := ramFolder(t)
	newAgent(t, work).storeAll()
	log := filepath.Join(work, "meta/slaves/A1/frameworks/F1/executors/E1/runs/C1/tasks/T1/task.updates")
	selected, err := os.ReadFile(log)
	if err != nil {
		t.Fatal(err)
	}
	record := len(selected) / 3
	for cut := range len(selected) + 1 {
		if err := os.WriteFile(log, selected[:cut], 0o600); err != nil {
			t.Fatal(err)
		}
		a := newAgent(t, work)
		loaded := a.load()
		updates := loaded.GetFrameworks()[0].GetExecutors()[0].GetTasks()[0].GetUpdates()
		if len(updates) != cut/record || len(loaded.GetErrors()) > 0 {
			t.Fatalf("cut at %d: %d records, errors %q", cut, len(updates), loaded.GetErrors())
		}
		a.stored(storeUpdate(7))
		updates = newAgent(t, work).load().GetFrameworks()[0].GetExecutors()[0].GetTasks()[0].GetUpdates()
		if len(updates) != cut/record+1 || !proto.Equal(updates[len(updates)-1], update(7)) {
			t.Fatalf("cut at %d: %d records after another append", cut, len(updates))
		}
	}
}

func TestDamagedLog(t *testing.T) {
	work := ramFolder(t)
	newAgent(t, work).storeAll()
	log := filepath.Join(work, "meta/slaves/A1/frameworks/F1/executors/E1/runs/C1/tasks/T1/task.updates")
	selected, err := os.ReadFile(log)
	if err != nil {
		t.Fatal(err)
	}
	record := len(selected) / 3
	change := func(at int, by ...byte) []byte {
		return append(append(slices.Clone(selected[:at]), by...), selected[at+len(by):]...)
	}
	for _, test := range []struct {
		name    string
		content []byte
		updates int
		damaged bool
	}{
		{"zeros after the end", append(slices.Clone(selected), make([]byte, 100)...), 3, false},
		{"incomplete header", append(slices.Clone(selected), 9, 0), 3, false},
		{"invalid record", change(record+recordHeader, 0xff, 0xff), 1, true},
		{"invalid length", change(record, 0xff, 0xff, 0xff, 0xff), 1, true},
		{"zeros in the middle", change(record, make([]byte, record)...), 1, true},
	} {
		if err := os.WriteFile(log, test.content, 0o600); err != nil {
			t.Fatal(err)
		}
		loaded := newAgent(t, work).load()
		updates := loaded.GetFrameworks()[0].GetExecutors()[0].GetTasks()[0].GetUpdates()
		if len(updates) != test.updates || test.damaged != (len(loaded.GetErrors()) == 1) {
			t.Errorf("%s: %d updates, errors %q", test.name, len(updates), loaded.GetErrors())
		}
		if again := newAgent(t, work).load(); len(again.GetErrors()) > 0 {
			t.Errorf("%s: not repaired: %q", test.name, again.GetErrors())
		}
	}
}

func TestDamagedFile(t *testing.T) {
	const executor = "meta/slaves/A1/frameworks/F1/executors/E1/"
	for _, test := range []struct {
		file string
		lost string
		left func(*local.CheckpointLoaded) bool
	}{
		{"meta/slaves/A1/slave.info", "the agent", func(l *local.CheckpointLoaded) bool { return l.GetAgent() == nil }},
		{"meta/slaves/A1/frameworks/F1/framework.info", "the framework", func(l *local.CheckpointLoaded) bool {
			return l.GetAgent() != nil && len(l.GetFrameworks()) == 1 // the other, undamaged framework
		}},
		{executor + "executor.info", "the executor", func(l *local.CheckpointLoaded) bool {
			return len(l.GetFrameworks()) == 2 && len(l.GetFrameworks()[0].GetExecutors()) == 0
		}},
		{executor + "runs/C1/tasks/T1/task.info", "the task", func(l *local.CheckpointLoaded) bool {
			return len(l.GetFrameworks()[0].GetExecutors()) == 1 && len(l.GetFrameworks()[0].GetExecutors()[0].GetTasks()) == 0
		}},
		{executor + "runs/C1/tasks/T1/task.launch", "the launch", func(l *local.CheckpointLoaded) bool {
			task := l.GetFrameworks()[0].GetExecutors()[0].GetTasks()[0]
			return task.GetLaunch() == nil && len(task.GetUpdates()) == 3
		}},
	} {
		for _, damage := range []struct{ name, content string }{
			{"empty", ""}, {"cut off", "\x05\x00\x00\x00ab"}, {"huge length", "\xff\xff\xff\xffab"}, {"other bytes", "\x02\x00\x00\x00\xff\xff"},
		} {
			t.Run(test.lost+" "+damage.name, func(t *testing.T) {
				work := ramFolder(t)
				a := newAgent(t, work)
				a.storeAll()
				other := proto.CloneOf(frameworkInfo)
				other.Id = &mesos.FrameworkID{Value: proto.String("F2")}
				a.stored(&local.StoreFramework{AgentId: agentID, Framework: other})
				if err := os.WriteFile(filepath.Join(work, test.file), []byte(damage.content), 0o600); err != nil {
					t.Fatal(err)
				}
				loaded := newAgent(t, work).load()
				if len(loaded.GetErrors()) != 1 || !strings.Contains(loaded.GetErrors()[0], test.file) {
					t.Errorf("errors %q, want one about %s", loaded.GetErrors(), test.file)
				}
				if !test.left(loaded) {
					t.Errorf("loaded: %s", prototext.Format(loaded))
				}
			})
		}
		// A missing file is not an error. The agent was killed, or the disk was full, before the file was written.
		t.Run(test.lost+" missing", func(t *testing.T) {
			work := ramFolder(t)
			a := newAgent(t, work)
			a.storeAll()
			other := proto.CloneOf(frameworkInfo)
			other.Id = &mesos.FrameworkID{Value: proto.String("F2")}
			a.stored(&local.StoreFramework{AgentId: agentID, Framework: other})
			if err := os.Remove(filepath.Join(work, test.file)); err != nil {
				t.Fatal(err)
			}
			loaded := newAgent(t, work).load()
			if len(loaded.GetErrors()) != 0 || !test.left(loaded) {
				t.Errorf("errors %q, loaded: %s", loaded.GetErrors(), prototext.Format(loaded))
			}
		})
	}
}

// A run that one life of the agent didn't find must not be open in a later one, which would end its tasks a second time.
func TestIgnoredRunsStayClosed(t *testing.T) {
	for _, file := range []string{frameworkInfoFile, "executors/E1/" + executorInfoFile} {
		work := ramFolder(t)
		newAgent(t, work).storeAll()
		if err := os.Remove(filepath.Join(work, "meta/slaves/A1/frameworks/F1", file)); err != nil {
			t.Fatal(err)
		}
		a := newAgent(t, work)
		a.load()
		next := storeExecutor()
		next.ContainerId = &mesos.ContainerID{Value: new("C2")}
		a.stored(&local.StoreFramework{AgentId: agentID, Framework: frameworkInfo})
		a.stored(next)
		for _, run := range newAgent(t, work).load().GetFrameworks()[0].GetExecutors() {
			if run.GetCompleted() != (run.GetContainerId().GetValue() == "C1") {
				t.Errorf("without %s: loaded %v", file, run)
			}
		}
	}
}

func TestReboot(t *testing.T) {
	work := ramFolder(t)
	newAgent(t, work).storeAll()
	if err := os.WriteFile(filepath.Join(work, "meta/boot_id"), []byte("another boot"), 0o600); err != nil {
		t.Fatal(err)
	}
	if !newAgent(t, work).load().GetRebooted() {
		t.Error("reboot not detected")
	}
	if newAgent(t, work).load().GetRebooted() {
		t.Error("reboot reported twice")
	}
}

func TestInvalidIDs(t *testing.T) {
	for _, id := range []string{"", ".", "..", "../../x", "a/b", "a\x00b"} {
		work := ramFolder(t)
		a := newAgent(t, work)
		executor := storeExecutor()
		executor.ContainerId = &mesos.ContainerID{Value: &id}
		update := storeUpdate(1)
		update.TaskId = &mesos.TaskID{Value: &id}
		framework := proto.CloneOf(frameworkInfo)
		framework.Id = &mesos.FrameworkID{Value: &id}
		for _, order := range []actors.Message{
			executor, update,
			&local.StoreFramework{AgentId: agentID, Framework: framework},
			&local.StoreAgent{Agent: &mesos.AgentInfo{Id: &mesos.AgentID{Value: &id}, Hostname: proto.String("h")}},
		} {
			answer := a.ask(order).(*local.CheckpointStored)
			if !strings.Contains(answer.GetError(), ErrInvalidID.Error()) {
				t.Errorf("%T with id %q: %q", order, id, answer.GetError())
			}
		}
		if entries, _ := os.ReadDir(filepath.Join(work, "meta")); len(entries) != 1 { // the lock file
			t.Errorf("id %q created files", id)
		}
	}
}

func TestOrderOfResponses(t *testing.T) {
	a := newAgent(t, ramFolder(t))
	const n = 500
	for i := range n {
		a.tell(storeUpdate(i))
	}
	for i := range n {
		if got := a.answer().(*local.CheckpointStored); got.GetCorrelation() != uint64(i) || got.GetError() != "" {
			t.Fatalf("answer %d: %v", i, got)
		}
	}
}

// During a disk stall, more requests can accumulate than a process can have open files.
func TestManyRequestsWithFewOpenFiles(t *testing.T) {
	hosttest.Long(t)
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	few := syscall.Rlimit{Cur: 3 * maxBatchSize, Max: limit.Max}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &few); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit) })
	a := newAgent(t, ramFolder(t))
	stalled := make(chan struct{})
	a.store.enqueue(&operation{write: func(*batch, *operation) { <-stalled }})
	const tasks = 3 * maxBatchSize
	for i := range tasks {
		own := proto.CloneOf(task)
		own.TaskId = &mesos.TaskID{Value: new(fmt.Sprint("T", i))}
		a.tell(&local.StoreTask{AgentId: agentID, ExecutorId: executorID, ContainerId: containerID, Task: own, Launch: launch})
	}
	close(stalled)
	for range tasks {
		if problem := a.answer().(*local.CheckpointStored).GetError(); problem != "" {
			t.Fatal(problem)
		}
	}
}

// Requests in the same batch take effect in their order.
func TestRemoveAfterReplaceInOneBatch(t *testing.T) {
	a := newAgent(t, ramFolder(t))
	a.stored(&local.StoreAgent{Agent: agentInfo})
	stalled := make(chan struct{})
	a.store.enqueue(&operation{write: func(*batch, *operation) { <-stalled }})
	a.tell(&local.StoreDrainConfig{AgentId: agentID, DrainConfig: &mesos.DrainConfig{}})
	a.tell(&local.StoreDrainConfig{AgentId: agentID})
	close(stalled)
	for range 2 {
		if problem := a.answer().(*local.CheckpointStored).GetError(); problem != "" {
			t.Error(problem)
		}
	}
	if a.load().GetDrainConfig() != nil {
		t.Error("the agent is still draining")
	}
}

// Several adapters can share a store. Each gets the responses to its own requests.
func TestSharedStore(t *testing.T) {
	one := newAgent(t, ramFolder(t))
	other := &agent{t: t, store: one.store, adapter: NewAdapter(one.store), answers: make(chan actors.Message, 1)}
	const n = 100
	for i := range n {
		one.tell(storeUpdate(i))
	}
	other.stored(storeUpdate(n))
	for i := range n {
		if got := one.answer().(*local.CheckpointStored); got.GetCorrelation() != uint64(i) {
			t.Fatalf("answer %d: %v", i, got)
		}
	}
}

func TestRemoveOnlyInWorkDir(t *testing.T) {
	work, outside := ramFolder(t), ramFolder(t)
	keep := filepath.Join(outside, "keep")
	if err := os.WriteFile(keep, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	a := newAgent(t, work)
	sandbox := a.stored(storeExecutor()).GetDirectory()
	if err := os.Symlink(outside, filepath.Join(sandbox, "escape")); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		path, problem string
	}{
		{outside, "not below work_dir"},
		{work, "not below work_dir"},
		{filepath.Join(work, "meta"), "not below work_dir"},
		{"slaves", "not below work_dir"},
		{filepath.Join(work, "slaves/../../x"), "not below work_dir"},
		{filepath.Join(sandbox, "escape/keep"), "leads out of its folder"},
		{filepath.Join(work, "no/such/path"), ""},
		{sandbox, ""},
	} {
		answer := a.ask(&local.RemovePath{Correlation: 3, Path: test.path}).(*local.PathRemoved)
		if answer.GetCorrelation() != 3 || (test.problem == "") != (answer.GetError() == "") || !strings.Contains(answer.GetError(), test.problem) {
			t.Errorf("remove %s: %q, want %q", test.path, answer.GetError(), test.problem)
		}
	}
	if _, err := os.Stat(keep); err != nil {
		t.Error("a file outside was deleted")
	}
	if _, err := os.Stat(sandbox); err == nil {
		t.Error("the sandbox still exists")
	}
}

func TestDiskUsage(t *testing.T) {
	a := newAgent(t, ramFolder(t))
	measured := a.ask(&local.MeasureDiskUsage{}).(*local.DiskUsageMeasured)
	if measured.GetError() != "" || measured.GetUsedFraction() < 0 || measured.GetUsedFraction() > 1 {
		t.Errorf("%v", measured)
	}
}

func TestWorkDirIsLocked(t *testing.T) {
	hosttest.Long(t)
	work := ramFolder(t)
	newAgent(t, work)
	if _, err := Open(work, zerolog.Nop()); !errors.Is(err, host.ErrInUse) {
		t.Errorf("error %v", err)
	}
	// The lock must still be effective after someone has deleted the lock file.
	if err := os.Remove(filepath.Join(work, metaFolder, ".lock")); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(work, zerolog.Nop()); !errors.Is(err, host.ErrInUse) {
		t.Errorf("after its lock file was removed: error %v", err)
	}
}

func TestSandboxOwner(t *testing.T) {
	hosttest.NeedRoot(t, "to act as the user nobody")
	order := storeExecutor()
	order.User = "nobody"
	info, err := os.Stat(newAgent(t, ramFolder(t)).stored(order).GetDirectory())
	if err != nil || info.Sys().(*syscall.Stat_t).Uid == 0 || info.Mode().Perm() != 0o750 {
		t.Errorf("sandbox %+v, %v", info, err)
	}
}

func TestUnwritableWorkDir(t *testing.T) {
	file := filepath.Join(ramFolder(t), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(file, zerolog.Nop()); err == nil || !strings.Contains(err.Error(), "work_dir") {
		t.Errorf("error %v", err)
	}
}

func FuzzReadUpdates(f *testing.F) {
	record, _ := appendRecord(nil, update(1))
	f.Add(record)
	f.Add(append(record, record[:9]...))
	f.Add([]byte("\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, content []byte) {
		updates, good, err := readUpdates(content)
		if good > len(content) || (err == nil) != (good == len(content)) {
			t.Fatalf("%d of %d bytes are valid, error %v", good, len(content), err)
		}
		again, end, err := readUpdates(content[:good])
		if len(again) != len(updates) || end != good || err != nil {
			t.Fatalf("valid part: %d of %d records, %v", len(again), len(updates), err)
		}
	})
}

// BenchmarkUpdates stores updates of many tasks, with up to 1000 pending requests, like an agent under load.
func BenchmarkUpdates(b *testing.B) {
	a := newAgent(b, b.TempDir())
	const tasks, window = 1000, 1000
	unanswered := 0
	for i := 0; b.Loop(); i++ {
		order := storeUpdate(i)
		order.TaskId = &mesos.TaskID{Value: proto.String(fmt.Sprint("T", i%tasks))}
		a.tell(order)
		if unanswered++; unanswered == window {
			a.answer()
			unanswered--
		}
	}
	for range unanswered {
		a.answer()
	}
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "updates/s")
}

// BenchmarkLaunch stores everything that a checkpointed task needs before it can start.
func BenchmarkLaunch(b *testing.B) {
	a := newAgent(b, b.TempDir())
	for i := 0; b.Loop(); i++ {
		container := &mesos.ContainerID{Value: proto.String(fmt.Sprint("C", i))}
		executor := storeExecutor()
		executor.ContainerId = container
		a.tell(&local.StoreFramework{AgentId: agentID, Framework: frameworkInfo})
		a.tell(executor)
		a.tell(&local.StoreTask{AgentId: agentID, ExecutorId: executorID, ContainerId: container, Task: task, Launch: launch})
		for range 3 {
			a.answer()
		}
	}
}

// After Close, nothing may be written, because another process can use or remove the work directory.
func TestCloseWaitsForPendingWrites(t *testing.T) {
	a := newAgent(t, ramFolder(t))
	const orders = 100
	for i := range orders {
		a.tell(storeUpdate(i))
	}
	if err := a.store.Close(); err != nil {
		t.Fatal(err)
	}
	if answered := len(a.answers); answered != orders {
		t.Errorf("%d of %d requests were completed before Close returned", answered, orders)
	}
}

func TestSentinel(t *testing.T) {
	work := t.TempDir()
	store, err := Open(work, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	want := work + "/meta/slaves/A/frameworks/F/executors/E/runs/C/executor.sentinel"
	for _, below := range []string{"", "/containers/nested"} {
		if got := store.Sentinel(work + "/slaves/A/frameworks/F/executors/E/runs/C" + below); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

// A node doesn't wait for its checks when it stops, so one can follow Close.
func TestClosedStoreReservesNothing(t *testing.T) {
	store, err := Open(t.TempDir(), zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	store.Close()
	store.Watch(nil, actors.PID{})
	if _, err := os.Stat(store.reserve.Dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the reserve was created after Close: %v", err)
	}
}
