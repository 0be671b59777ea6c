package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// slowFile creates a pipe. awaitReader returns when a task has opened it, with a function that supplies the text.
func slowFile(t *testing.T, text string) (path string, awaitReader func() (supply func())) {
	path = filepath.Join(t.TempDir(), "text")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	return path, func() func() {
		var pipe *os.File
		eventually(t, "a task reads "+path, func() (err error) {
			pipe, err = os.OpenFile(path, os.O_WRONLY|syscall.O_NONBLOCK, 0)
			return err
		})
		return func() {
			_, err := pipe.WriteString(text)
			if err = errors.Join(err, pipe.Close()); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// The example gives the right total although the leader, an agent and its scheduler are killed. Each file can be read only
// once, so no result may be lost.
func TestMapReduceExample(t *testing.T) {
	t.Parallel()
	dir := processtest.TempDir(t)
	if _, err := processtest.Build(t.Context(), dir, "cmd/examples/mapreduce"); err != nil {
		t.Fatal(err)
	}
	e := electThemselves(t, 3, 0)
	var inputs []string
	var readers []func() func()
	for i, text := range []string{"to be", "or not", "To be"} {
		host := fmt.Sprintf("127.0.0.%d", i+1)
		e.agents = append(e.agents, start(t, "agent", "--master="+e.zk, "--hostname="+host, "--work_dir="+filepath.Join(dir, host),
			"--resources=cpus:4;mem:1024", "--registration_backoff_factor=10ms", "--executor_reregistration_timeout=15secs"))
		path, awaitReader := slowFile(t, text)
		inputs, readers = append(inputs, host+":"+path), append(readers, awaitReader)
	}
	e.awaitAgents(3)
	program, recording := filepath.Join(dir, "mapreduce"), t.TempDir()
	args := append([]string{"--master=" + e.zk, "--state_dir=" + filepath.Join(dir, "state")}, inputs...)
	scheduler := exec.CommandContext(t.Context(), program, args...)
	if err := scheduler.Start(); err != nil {
		t.Fatal(err)
	}
	var supply []func()
	for i, awaitReader := range readers {
		supply = append(supply, awaitReader())
		eventually(t, "the task runs on the host of its file", func() error {
			var state struct {
				Frameworks []struct {
					Executors []struct {
						Tasks []struct{ Name, State string }
					}
				}
			}
			if err := e.agents[i].get("/state", &state); err != nil || !strings.Contains(fmt.Sprint(state), inputs[i]+" TASK_RUNNING") {
				return fmt.Errorf("%v, %v", state, err)
			}
			return nil
		})
	}

	e.leader().kill(syscall.SIGKILL)
	supply[0]()
	e.awaitAgents(3)
	e.agents[1].kill(syscall.SIGKILL)
	supply[1]()
	scheduler.Process.Kill()
	scheduler.Wait()
	supply[2]()
	e.agents[1].restart()

	got := run(t, program, nil, append([]string{"--trace=" + recording}, args...)...)
	if got.status != 0 || got.stdout != "6 words in total\n2 be\n2 to\n1 not\n1 or\n" {
		t.Fatal(got)
	}
	for _, input := range inputs {
		_, path, _ := strings.Cut(input, ":")
		if err := errors.Join(os.Remove(path), os.WriteFile(path, []byte("new"), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if again := run(t, program, nil, args...); again.status != 0 || again.stdout != "3 words in total\n3 new\n" {
		t.Errorf("after the files have changed: %v", again)
	}
	if shown := troupe(t, nil, "trace", "show", recording); !strings.Contains(shown.stdout, "data:mapreduce.Counts(") {
		t.Errorf("the recording doesn't name the type of the results: %v", shown)
	}
}
