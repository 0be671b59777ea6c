package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// rsyslog, with the configuration in docs/monitoring, follows the output of a task through more than ten rotations, and
// gets each line once.
func TestLogCollector(t *testing.T) {
	t.Parallel()
	const program = "/usr/local/lib/troupe-rsyslog/usr"
	if _, err := os.Stat(program); err != nil {
		hosttest.Need(t, program+" (`task setup`)")
	}
	const rounds, lines = 15, 1000 // one round fills most of a file
	dir := processtest.TempDir(t)
	links, collected := filepath.Join(dir, "links"), filepath.Join(dir, "collected")
	master, _ := cluster(t, 1, "--task_log_links="+links, "--container_logger=rotate", "--container_log_max_size=64KB", "--container_log_max_files=3")
	s := subscribe(t, master, inJSON, devInfo("a framework"))
	s.launch(s.offer(), shellTask(t, "writer", fmt.Sprintf(`for round in $(seq %d); do
		until [ -e "go$round" ]; do sleep 0.1; done
		seq -f "$round line %%g with some text, which makes it longer" %d
	done; mkfifo never; read x < never`, rounds, lines)))
	s.expect("writer", mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING)
	link := filepath.Join(links, "writer", "writer", "stdout.log")
	var output string
	eventually(t, "the output is linked", func() (err error) {
		output, err = os.Readlink(link)
		return err
	})

	// The fields of the template depend on the depth of the directory.
	depth := strings.Count(links, "/") + 2
	configuration := strings.NewReplacer("/var/log/troupe/tasks/*", links+"/*", "/var/log/tasks.log", collected,
		":F,47:6%", fmt.Sprintf(":F,47:%d%%", depth), ":F,47:7%", fmt.Sprintf(":F,47:%d%%", depth+1),
	).Replace(string(readFile(t, "../../docs/monitoring/rsyslog.conf")))
	file := filepath.Join(dir, "rsyslog.conf")
	write(t, file, fmt.Sprintf("global(workDirectory=%q)\n%s", dir, configuration))
	libraries, _ := filepath.Glob(program + "/lib/*-linux-gnu") // The pattern is valid.
	if len(libraries) == 0 {
		t.Fatal("rsyslog has no libraries")
	}
	rsyslog := exec.Command(program+"/sbin/rsyslogd", "-n", "-f", file, "-i", filepath.Join(dir, "pid"))
	rsyslog.Env = []string{"LD_LIBRARY_PATH=" + libraries[0], "RSYSLOG_MODDIR=" + libraries[0] + "/rsyslog"}
	rsyslog.Stderr = os.Stderr
	if err := rsyslog.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		rsyslog.Process.Kill()
		rsyslog.Wait()
	})

	for round := 1; round <= rounds; round++ {
		write(t, filepath.Join(filepath.Dir(output), fmt.Sprint("go", round)), "")
		eventually(t, fmt.Sprintf("round %d is collected", round), func() error {
			text, err := os.ReadFile(collected)
			if got := strings.Count(string(text), "\n"); err == nil && got != round*lines {
				err = fmt.Errorf("got %d lines", got)
			}
			return err
		})
	}
	if _, err := os.Stat(output + ".2"); err != nil {
		t.Error("the output was not rotated:", err)
	}
	seen := map[string]bool{}
	for line := range strings.Lines(string(readFile(t, collected))) {
		if seen[line] || !strings.HasPrefix(line, "writer writer ") {
			t.Fatal(errors.New("unexpected or repeated line: " + line))
		}
		seen[line] = true
	}
}
