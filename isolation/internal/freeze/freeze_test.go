package freeze

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process"
)

// startWriter starts a shell in the role of a shim. Its child appends to a file, and forks all the time.
func startWriter(t *testing.T) (container Container, written func() int64) {
	file := filepath.Join(t.TempDir(), "rows")
	shim := exec.Command("sh", "-c", `sh -c 'while /bin/echo x >> "$0"; do sleep 0.002; done' "$0"; true`, file)
	shim.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := shim.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		syscall.Kill(-shim.Process.Pid, syscall.SIGKILL)
		shim.Wait()
	})
	written = func() int64 {
		info, err := os.Stat(file)
		if err != nil {
			return 0
		}
		return info.Size()
	}
	awaitWrite(t, written)
	return containerOf(shim.Process.Pid), written
}

func containerOf(shim int) Container {
	stat, _ := process.ReadStat(shim)
	return Container{ID: "task", First: shim, Shim: shim, ShimStart: stat.StartTime}
}

func awaitWrite(t *testing.T, written func() int64) {
	t.Helper()
	before := written()
	hosttest.Eventually(t, "the task writes", func() error {
		if written() == before {
			return errors.New("it is paused")
		}
		return nil
	})
}

func checkPause(t *testing.T, container Container, written func() int64) {
	var freezer Freezer
	for range 5 {
		began := time.Now()
		_, err := freezer.Do(t.Context(), filepath.Join(t.TempDir(), "record"), []Container{container}, time.Minute, func(ctx context.Context) error {
			before := written()
			brief, cancel := context.WithTimeout(ctx, 30*time.Millisecond)
			defer cancel()
			if await(brief, func() bool { return written() != before }) == nil {
				return errors.New("the task has written during the pause")
			}
			return nil
		})
		if err != nil || !freezer.Paused("task", began) || freezer.Paused("task", time.Now()) {
			t.Fatalf("got %v and the pauses %v", err, freezer.thawed)
		}
		awaitWrite(t, written)
	}
}

func TestSignalsPauseAllProcesses(t *testing.T) {
	container, written := startWriter(t)
	checkPause(t, container, written)
}

func TestCgroupPausesAllProcesses(t *testing.T) {
	hosttest.NeedRoot(t, "to create cgroups")
	for _, root := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified", "/sys/fs/cgroup/freezer"} {
		if _, err := os.Stat(root + "/cgroup.procs"); err != nil {
			continue
		}
		name := fmt.Sprint("troupe-freeze-test-", os.Getpid())
		group := filepath.Join(root, name)
		if err := os.Mkdir(group, 0o755); err != nil {
			t.Fatal(err)
		}
		t.Run(root, func(t *testing.T) {
			container, written := startWriter(t)
			for _, pid := range append(process.Descendants(container.Shim), container.Shim) {
				os.WriteFile(group+"/cgroup.procs", []byte(strconv.Itoa(pid)), 0) // Some have exited.
			}
			awaitWrite(t, written) // twice, for a child that was forked before the move
			awaitWrite(t, written)
			checkPause(t, Container{ID: "task", Cgroup: name, First: container.Shim}, written)
		})
		hosttest.Eventually(t, "the cgroup is removed", func() error { return syscall.Rmdir(group) })
	}
}

// The task continues if the agent is killed during the pause, or hangs until its limit.
func TestPauseEndsWithoutAgent(t *testing.T) {
	if shim, err := strconv.Atoi(os.Getenv("TEST_SHIM")); err == nil {
		limit, _ := time.ParseDuration(os.Getenv("TEST_LIMIT"))
		_, err := new(Freezer).Do(t.Context(), os.Getenv("TEST_RECORD"), []Container{containerOf(shim)}, limit, func(context.Context) error {
			fmt.Println("paused")
			_, err := os.Stdin.Read(make([]byte, 1))
			return err
		})
		t.Fatal(err)
	}
	hosttest.Long(t)
	for signal, limit := range map[syscall.Signal]string{syscall.SIGKILL: "1h", syscall.SIGSTOP: "2s"} {
		container, written := startWriter(t)
		agent := exec.Command(os.Args[0], "-test.run=^TestPauseEndsWithoutAgent$")
		agent.Env = []string{fmt.Sprint("TEST_SHIM=", container.Shim), "TEST_LIMIT=" + limit, "TEST_RECORD=" + filepath.Join(t.TempDir(), "record")}
		agent.StdinPipe()
		output, _ := agent.StdoutPipe()
		if err := agent.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			agent.Process.Kill()
			agent.Wait()
		})
		if line, err := bufio.NewReader(output).ReadString('\n'); line != "paused\n" {
			t.Fatalf("got %q, %v", line, err)
		}
		agent.Process.Signal(signal)
		awaitWrite(t, written)
	}
}
