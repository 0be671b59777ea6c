package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/zookeeper/zktest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// chronosJob contains the relevant fields of a job.
type chronosJob struct {
	Name, Schedule           string
	SuccessCount, ErrorCount int
	Disabled                 bool
	Parents                  []string
}

// ran waits until a job has succeeded this many times.
func ran(t *testing.T, chronos *daemon, name string, times int) chronosJob {
	t.Helper()
	var job chronosJob
	eventually(t, fmt.Sprintf("%s has run %d times", name, times), func() error {
		if err := chronos.get("/v1/scheduler/job/"+name, &job); err != nil {
			return err
		}
		if job.SuccessCount < times {
			return fmt.Errorf("it is %+v", job)
		}
		return nil
	})
	return job
}

// Chronos is killed immediately after its response, and again while the job is running. After each restart, it knows
// the job, and no run is repeated.
func TestChronosRunsDueJobs(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	dir := processtest.TempDir(t)
	chronos := start(t, "chronos", "--master="+master.address, "--work_dir="+filepath.Join(dir, "chronos"))

	begins := time.Now().Add(time.Second).UTC().Format("2006-01-02T15:04:05.000Z")
	chronos.request("POST", "/v1/scheduler/iso8601", fmt.Sprintf(
		`{"name": "due", "command": "cd %s; echo $CHRONOS_JOB_RUN_TIME >> runs; sleep 1", "schedule": "R3/%s/PT2S", "cpus": 0.1, "mem": 32, "disk": 1}`,
		dir, begins), http.StatusNoContent, nil)
	chronos.kill(syscall.SIGKILL)
	chronos.restart()
	eventually(t, "the first run has started", func() error {
		_, err := os.Stat(filepath.Join(dir, "runs"))
		return err
	})
	chronos.kill(syscall.SIGKILL)
	chronos.restart()
	if job := ran(t, chronos, "due", 3); !strings.HasPrefix(job.Schedule, "R0/") || !job.Disabled {
		t.Errorf("after its last run the job is %+v", job)
	}
	runs := strings.Fields(string(readFile(t, filepath.Join(dir, "runs"))))
	seen := map[string]bool{}
	for _, run := range runs {
		seen[run] = true
	}
	if len(runs) != 3 || len(seen) != 3 {
		t.Errorf("it ran for %v, want three different times", runs)
	}
	var jobs []chronosJob
	chronos.request("GET", "/scheduler/jobs", "", http.StatusOK, &jobs)
	if len(jobs) != 1 || jobs[0].Name != "due" {
		t.Errorf("the jobs are %+v", jobs)
	}
}

// The commands for jobs in typical use by former cron users.
func TestJobCommands(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	notices := make(chan string, 10)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var notice struct{ Subject string }
		json.NewDecoder(r.Body).Decode(&notice)
		notices <- notice.Subject
	}))
	defer server.Close()
	chronos := start(t, "chronos", "--master="+master.address, "--work_dir="+filepath.Join(processtest.TempDir(t), "chronos"),
		"--http_notification_url="+server.URL)
	job := func(status int, want string, args ...string) string {
		t.Helper()
		got := troupe(t, []string{"CHRONOS_URL=" + chronos.address, "MESOS_MASTER=" + master.address, "TZ=Asia/Tokyo"}, append([]string{"job"}, args...)...)
		if got.status != status || !strings.Contains(got.stdout+got.stderr, want) {
			t.Errorf("troupe job %v: %v\nwant status %d and %q", args, got, status, want)
		}
		return got.stdout
	}
	crontab := filepath.Join(t.TempDir(), "crontab")
	if err := os.WriteFile(crontab, []byte("GREETING=hello\n0 0 1 1 * echo $GREETING from\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	job(0, `"scheduleTimeZone":"Asia/Tokyo"`, "import", "--print", crontab)
	job(0, "echo: 0 0 1 1 * echo $GREETING from", "import", crontab)
	systemCrontab := filepath.Join(t.TempDir(), "crontab")
	if err := os.WriteFile(systemCrontab, []byte("17 * * * * root true\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	job(0, "add --system", "import", "--print", systemCrontab)
	job(0, "", "add", "after", "--after=echo", "--command=exit 3", "--retries=0", "--mem=32")
	job(0, "0 0 1 1 * Asia/Tokyo", "list")
	job(0, "", "run", "echo", "cron")
	ran(t, chronos, "echo", 1)
	job(0, "hello from cron\n", "logs", "echo")
	job(0, "finished", "history", "echo")
	eventually(t, "the dependent job has failed", func() error {
		if list := job(0, "after echo", "list"); !strings.Contains(list, "failed (1 in a row)") {
			return fmt.Errorf("the jobs are:\n%s", list)
		}
		return nil
	})
	job(0, "exited with status 3", "history", "after")
	why := troupe(t, []string{"CHRONOS_URL=" + chronos.address, "MESOS_MASTER=" + master.address}, "why", "after")
	if why.status != 0 || !strings.Contains(why.stdout, "job after: It runs after echo.") || !strings.Contains(why.stdout, "exited with status 3") {
		t.Errorf("why the job fails: %v", why)
	}
	if notice := <-notices; notice != "[Chronos] job 'after' failed!" {
		t.Errorf("the notice is %q", notice)
	}

	job(1, "Cannot parse schedule 'soon'", "add", "wrong", "--command=true", "--schedule=soon")
	job(1, "flag --schedule or --after is required", "add", "wrong", "--command=true")
	job(3, "Job 'nobody' not found", "run", "nobody")
	job(3, "1 runs are kept", "logs", "echo", "--back=1")
	job(0, "", "kill", "after")
	job(0, "", "delete", "after")
	if list := job(0, "echo", "list"); strings.Contains(list, "after") {
		t.Errorf("a deleted job is still there:\n%s", list)
	}
}

// One of several instances is the leader. When it is killed, the next one starts due jobs, and nothing runs twice.
func TestChronosFailover(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	dir, zk := processtest.TempDir(t), zktest.Start(t, 1).URL("/chronos")
	hosts, path, _ := strings.Cut(strings.TrimPrefix(zk, "zk://"), "/")
	var all []*daemon
	for range 2 {
		all = append(all, start(t, "chronos", "--master="+master.address, "--zk_hosts="+hosts, "--zk_path=/"+path, "--zk_timeout=60000"))
	}
	killLeadingChronos(t, all, dir)
}

// killLeadingChronos kills the leader of two instances when the first run of a job starts, and counts the runs.
func killLeadingChronos(t *testing.T, all []*daemon, dir string) {
	t.Helper()
	var found struct{ Leader string }
	eventually(t, "a Chronos instance is leading", func() error { return all[0].get("/v1/scheduler/leader", &found) })
	leader, standby := all[0], all[1]
	if found.Leader == standby.address {
		leader, standby = standby, leader
	}
	standby.request("POST", "/v1/scheduler/iso8601", fmt.Sprintf(
		`{"name": "due", "command": "cd %s; echo $CHRONOS_JOB_RUN_TIME >> runs; sleep 1", "schedule": "R3//PT2S", "cpus": 0.1, "mem": 32, "disk": 1}`, dir),
		http.StatusNoContent, nil)
	eventually(t, "the first run has started", func() error {
		_, err := os.Stat(filepath.Join(dir, "runs"))
		return err
	})
	leader.kill(syscall.SIGKILL)
	ran(t, standby, "due", 3)
	if runs := strings.Fields(string(readFile(t, filepath.Join(dir, "runs")))); len(runs) != 3 || runs[0] == runs[1] || runs[1] == runs[2] {
		t.Errorf("it ran for %v, want three different times", runs)
	}
}
