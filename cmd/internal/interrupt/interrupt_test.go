//go:build unix

package interrupt

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"
)

const childVariable = "TROUPE_INTERRUPT_CHILD"

// The child waits for input that never comes, and then hangs in its cleanup.
func TestCtrlCAbandonsInputAndThenKills(t *testing.T) {
	if os.Getenv(childVariable) != "" {
		ctx := Context()
		fmt.Println("reading")
		_, err := Abandon(func() ([]byte, error) { return io.ReadAll(os.Stdin) })
		fmt.Println(err != nil, ctx.Err())
		io.ReadAll(os.Stdin)
		return
	}
	Context() // A shell can start tests with SIGINT ignored, which the child would inherit.
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run="+t.Name())
	child.Env = append(os.Environ(), childVariable+"=1")
	child.StdinPipe()
	output, _ := child.StdoutPipe()
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(output)
	lines.Scan()
	child.Process.Signal(os.Interrupt)
	if lines.Scan(); lines.Text() != "true context canceled" {
		t.Fatalf("after the first signal, the child printed %q", lines.Text())
	}
	go func() {
		for ticks := time.Tick(echoTime / 10); child.Process.Signal(os.Interrupt) == nil; <-ticks {
		}
	}()
	if child.Wait(); child.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGINT {
		t.Errorf("the child ended with %v", child.ProcessState)
	}
}
