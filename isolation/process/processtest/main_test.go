package processtest

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/moby/sys/mountinfo"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

func TestMain(m *testing.M) { os.Exit(Main(m)) }

// endVariable makes TestLeaveProcess leave a process, and selects how the tests end.
const endVariable = "TROUPE_TEST_END"

// Main kills processes of tests that had no opportunity to clean up.
func TestMainKillsProcesses(t *testing.T) {
	for _, how := range []string{"exit", "panic", "timeout", "interrupt", "kill"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			output, inherited, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer output.Close()
			output.SetReadDeadline(time.Now().Add(30 * time.Second))
			tests := exec.Command(os.Args[0], "-test.run=^TestLeaveProcess$", "-test.timeout=1m")
			if how == "timeout" {
				tests.Args[2] = "-test.timeout=100ms"
			}
			tests.Env = append(os.Environ(), depthVariable+"=0", endVariable+"="+how)
			tests.Stdout = inherited
			err = tests.Start()
			inherited.Close()
			if err != nil {
				t.Fatal(err)
			}
			lines := bufio.NewReader(output)
			if line, err := lines.ReadString('\n'); line != "started\n" && how != "timeout" { // It can expire before the start.
				t.Errorf("output %q, %v", line, err)
			}
			switch how {
			case "interrupt":
				tests.Process.Signal(os.Interrupt)
			case "kill":
				tests.Process.Kill()
			}
			// The process has inherited the output, which therefore ends with it.
			if _, err := io.Copy(io.Discard, lines); err != nil {
				t.Errorf("the process is still running: %v", err)
			}
			if err := tests.Wait(); (err == nil) != (how == "exit") {
				t.Errorf("the tests ended with %v", err)
			}
		})
	}
}

// TestLeaveProcess is run by TestMainKillsProcesses.
func TestLeaveProcess(t *testing.T) {
	how := os.Getenv(endVariable)
	if how == "" {
		t.Skip("only for TestMainKillsProcesses")
	}
	left := exec.Command("setsid", "sh", "-c", "sleep 1000 & echo; sleep 1000")
	left.Stderr = os.Stdout
	started, err := left.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := left.Start(); err != nil {
		t.Fatal(err)
	}
	started.Read(make([]byte, 1))
	os.Stdout.WriteString("started\n")
	switch how {
	case "exit":
	case "panic":
		panic("as requested")
	default:
		select {}
	}
}

// The temporary files of the tests don't share a file system with those of other programs.
func TestTemporaryFilesAreInMemory(t *testing.T) {
	hosttest.NeedRoot(t, "to mount a file system")
	mounts, err := mountinfo.GetMounts(mountinfo.SingleEntryFilter(os.TempDir()))
	if err != nil || len(mounts) != 1 || mounts[0].FSType != "tmpfs" {
		t.Errorf("%s has the mounts %v, %v", os.TempDir(), mounts, err)
	}
}
