package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/slurmtest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// slurmDifferences contains the results that differ on purpose. docs/reference/slurm.md lists them for users.
var slurmDifferences = map[string]struct{ slurm, troupe, reason string }{
	"nodelist":     {"host[1-2]", "host1,host2", "hosts are in the order of their ranks, and are often addresses; both forms are valid lists"},
	"account":      {"SLURM_JOB_ACCOUNT=root", "", "the queue chooses the default group after the variables are set"},
	"restarts":     {"", "SLURM_RESTART_COUNT=0", "all attempts have the same variables"},
	"item":         {"SLURM_JOB_ID=8", "SLURM_JOB_ID=1111111113", "items have a range of numbers of their own"},
	"step":         {"1.batch", "1", "the ID of a step selects its job"},
	"partition":    {"1", "0", "scripts name the partitions of other clusters"},
	"excluded":     {"1", "0", "scripts name the hosts of other clusters"},
	"unbound":      {"1 CUDA=", "1 CUDA=0,1", "without the variable, CUDA uses the same GPUs"},
	"gpu type":     {"1", "0", "agents don't report the types of their GPUs"},
	"steps":        {"2 2.batch", "2", "steps start without the queue"},
	"canceled":     {"CANCELLED by 0", "CANCELLED", "a principal has no user ID"},
	"distribution": {"4,2", "3(x2)", "the tasks of a gang have the same resources"},
	"dependency":   {"0", "1", "a job must not run because of a mistyped ID"},
	"paused":       {"0 0 1", "1 1 1", "Slurm drops the output that is unread a minute after the end of a step"},
	"graceful":     {"0", "1", "a step that is stopped at its time limit has not succeeded"},
	"missing":      {"2", "127", "a shell starts the tasks"},
}

// sporadicErrors matches what Slurm's srun prints if the controller hasn't yet noticed the end of the previous step, or if the
// output of a step is still open after its tasks have ended.
var sporadicErrors = regexp.MustCompile(`(?m)^srun: (Job \d+ step creation (temporarily|still) disabled, retrying .*|Step created for job \d+|` +
	`error: _server_read: fd \d+ error reading header: Connection reset by peer\n` +
	`srun: error: step_launch_notify_io_failure: .*\nsrun: Job step aborted: Waiting up to .*)\n`)

// mpiexec is MPICH's launcher, which .ci/setup unpacks.
const mpiexec = "LD_LIBRARY_PATH=$(echo /usr/local/lib/troupe-mpich/usr/lib/*-gnu) /usr/local/lib/troupe-mpich/usr/bin/mpiexec.hydra"

// The scripts in testdata/slurm print the same on real Slurm and on Troupe, apart from slurmDifferences.
func TestSlurmOracle(t *testing.T) {
	hosttest.Slow(t, "batch")
	t.Parallel()
	hosttest.NeedRoot(t, "to run Slurm in namespaces")
	if missing := slurmtest.Missing(); missing != "" {
		hosttest.Need(t, missing)
	}
	if !networktest.Alone(t) { // MPICH looks up the names of the hosts.
		return
	}
	// Each script has a text that shows that it hasn't failed on both sides.
	scripts := map[string]string{"jobs": "1 3 sub", "lists": `4_\[2,5,9%1]`, "steps": "0/4 0\n1/4 0\n2/4 1\n3/4 1", "signals": "task 1 USR2",
		"options": "(?s)host2\n.*1 CUDA=1\n.*3 numbers", "limits": "TIMEOUT"}
	var running sync.WaitGroup // The scripts mostly wait, so they don't count as parallel tests.
	for name, expected := range scripts {
		running.Go(func() { t.Run(name, func(t *testing.T) { compareWithSlurm(t, name, expected) }) })
	}
	running.Wait()
}

func compareWithSlurm(t *testing.T, name, expected string) {
	common, commonErr := os.ReadFile("testdata/slurm/common.sh")
	own, err := os.ReadFile("testdata/slurm/" + name + ".sh")
	if err := errors.Join(commonErr, err); err != nil {
		t.Fatal(err)
	}
	script := fmt.Sprintf("MPIEXEC='%s'\n%s%s", mpiexec, common, own)
	gpus := map[string]int{"options": 2}[name]
	slurm, err := slurmtest.Start(t.TempDir(), slurmtest.Config{Nodes: 2, CPUs: 4, Megabytes: 4096, GPUs: gpus, Accounting: name != "signals", Settings: []string{
		"SchedulerParameters=batch_sched_delay=0,sched_interval=1,sched_min_interval=0", "DependencyParameters=kill_invalid_depend",
		"SchedulerType=sched/builtin", // Backfilling gives a limit of one year to the jobs without a limit that it happens to start.
		"EnforcePartLimits=ALL", "MessageTimeout=60", "BatchStartTimeout=60",
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer slurm.Stop()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	commands := []*exec.Cmd{slurm.Command(ctx, t.TempDir(), "bash", "-c", script), commandOnTwoHosts(ctx, t, gpus, script)}
	files := []string{filepath.Join(t.TempDir(), "slurm"), filepath.Join(t.TempDir(), "troupe")}
	var running sync.WaitGroup
	for side, command := range commands {
		running.Go(func() {
			output, err := command.Output()
			if err != nil || !regexp.MustCompile(expected).Match(output) {
				t.Errorf("%s: %v; expected %q in:\n%s", filepath.Base(files[side]), err, expected, output)
			}
			if side == 0 {
				output = sporadicErrors.ReplaceAll(output, nil)
			}
			for key, d := range slurmDifferences {
				listed := regexp.MustCompile("(?m)^differs " + key + ": " + regexp.QuoteMeta([]string{d.slurm, d.troupe}[side]) + "$")
				output = listed.ReplaceAllLiteral(output, []byte(d.reason))
			}
			if err := os.WriteFile(files[side], output, 0o600); err != nil {
				t.Error(err)
			}
		})
	}
	running.Wait()
	if got := run(t, "diff", nil, "--unified", files[0], files[1]); got.status != 0 {
		t.Error(got)
	}
}

// commandOnTwoHosts starts a cluster with the queue, and returns a shell that has Slurm's commands for it.
func commandOnTwoHosts(ctx context.Context, t *testing.T, gpus int, script string) *exec.Cmd {
	master := start(t, "master", "--work_dir="+t.TempDir(), "--allocation_interval=10ms", "--service_principals=batch")
	for _, name := range []string{"host1", "host2"} {
		start(t, "agent", "--master="+master.address, "--work_dir="+processtest.TempDir(t), "--hostname="+name, fmt.Sprint("--resources=cpus:4;mem:4096;gpus:", gpus),
			"--registration_backoff_factor=10ms")
	}
	master.awaitAgents(2)
	port := freePort(t)
	queue := asDaemon(t, "batch-queue", []string{
		"batch-queue", "--master=" + master.address, "--work_dir=" + t.TempDir(), "--http_address=127.0.0.1", "--hostname=127.0.0.1", "--http_port=" + port,
		"--mesos_authentication_principal=batch",
	})
	queue.address = "127.0.0.1:" + port
	queue.restart()
	command := exec.CommandContext(ctx, "bash", "-c", `eval "$(troupe batch env)"; `+script)
	command.Env = []string{"MESOS_MASTER=" + master.address, "PATH=" + filepath.Dir(binary) + ":/usr/bin:/bin", "HOME=" + t.TempDir()}
	command.Dir, command.WaitDelay = processtest.TempDir(t), time.Second
	return command
}
