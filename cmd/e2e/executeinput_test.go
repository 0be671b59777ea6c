package e2e

import (
	"bufio"
	"context"
	"crypto/rand"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// A one-off command reads standard input with -i. Otherwise the input remains for the calling script.
func TestInputOfOneOffCommands(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	master, agents := cluster(t, 1)
	startMarathon(t, master)
	folder := t.TempDir()
	write(t, filepath.Join(folder, "db.yaml"), `{id: /db, cmd: exec sleep 1000, cpus: 0.1, mem: 32, labels: {TROUPE_MIN_RUNNING_TIME: 0s}}`)
	commandIn(t, master)(0, "", "apply", filepath.Join(folder, "db.yaml"))
	dump := make([]byte, 1<<20)
	rand.Read(dump)
	write(t, filepath.Join(folder, "dump"), string(dump))
	write(t, filepath.Join(folder, "lines"), "a\nb\n")
	idle, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer idle.Close()
	defer writer.Close()
	var stderr strings.Builder
	shell := func(script string) *exec.Cmd {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		t.Cleanup(cancel)
		stderr.Reset()
		command := exec.CommandContext(ctx, "sh", "-c", `run() { "$0" execute --app=db --master=`+master.address+` "$@"; }; `+script, binary)
		command.Dir, command.Stdin, command.Stderr, command.WaitDelay = folder, idle, &stderr, patience
		return command
	}
	for _, test := range []struct {
		script, want string
		warns        bool
	}{
		{`echo 'select 1' | run -i --command='cat /dev/stdin; exit 3'; echo $?`, "select 1\n3\n", false},
		{`run -i -- cat < dump | cmp - dump`, "", false},
		{`yes | run -i -- head -n 1`, "y\n", false},
		{`run -i -- echo idle`, "idle\n", false},
		{`{ run -- cat && echo left && cat; } < lines`, "left\na\nb\n", true},
		{`while read line; do run -- echo $line; done < lines`, "a\nb\n", false},
	} {
		got, err := shell(test.script).Output()
		if err != nil || string(got) != test.want || strings.Contains(stderr.String(), "pass it with -i") != test.warns {
			t.Errorf("%s: got %q, %v, want %q\n%s", test.script, got, err, test.want, &stderr)
		}
	}

	// The command succeeds when its agent is lost, but the client must not.
	command := shell("run -i -- cat")
	output, _ := command.StdoutPipe()
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	writer.WriteString("first half\n")
	bufio.NewReader(output).ReadString('\n')
	agents[0].kill(syscall.SIGKILL)
	io.Copy(io.Discard, output)
	if err := command.Wait(); err == nil || !strings.Contains(stderr.String(), "may be incomplete") {
		t.Errorf("got %v after the loss of the agent\n%s", err, &stderr)
	}
}
