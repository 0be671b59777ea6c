package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/promise"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// The released routes exist, with their statuses. Other tests send the requests of these tables, and require a row for
// every route.
func TestReleasedRoutes(t *testing.T) {
	var facts []string
	add := func(daemon, method, target string, status int) {
		facts = append(facts, fmt.Sprintf("%s: %s %s returns %d", daemon, method, target, status))
	}
	for _, r := range masterRequests {
		add("master", r.method, r.target, r.status)
	}
	for _, r := range agentRequests {
		add("agent", r.method, r.target, r.status)
	}
	for _, r := range marathonRequests {
		add("marathon", r.method, r.target, r.status)
	}
	for _, r := range chronosRequests {
		add("chronos", r.method, r.path, r.status)
	}
	promise.Check(t, "routes", facts)
}

// tableCommands print tables in a cluster with the app web and the job report.
var tableCommands = []string{
	"agents", "agents -o wide", "frameworks", "frameworks -o wide", "offers", "offers -o wide", "roles", "roles -o wide", "quota", "weights",
	"maintenance", "masters", "flags port", "tasks", "tasks -o wide", "top", "files ls web", "files ls web -o wide", "context",
	"app list", "app show web", "app versions web", "job list", "job history report",
}

// failingCommands name objects that don't exist, or have invalid arguments.
var failingCommands = []string{
	"agents none", "frameworks none", "tasks none", "roles none", "flags none", "logs none", "files ls none", "files cat web none",
	"exec none -- true", "attach none", "kill none", "cat none stdout", "tail none stdout", "why none", "cp none:a b", "forward none 1:1",
	"drain none", "deactivate none", "reactivate none", "teardown none", "reserve --role=a none cpus:1", "unreserve --role=a none cpus:1",
	"quota remove none", "weights set a=b", "maintenance schedule none", "maintenance cancel none", "context use none", "explain none",
	"app show none", "app scale none 1", "app restart none", "app delete none", "app rollback none", "app versions none", "app logs none",
	"job history none", "job run none", "job delete none", "job logs none", "plan none.yaml", "apply none.yaml", "edit none",
	"none", "tasks --none", "exec web -- false", "exec web -- true",
}

// serviceCommands need Marathon or Chronos.
var serviceCommands = []string{"app list", "app show web", "job list", "job history report", "job run report"}

// Released table columns keep their positions, and commands their exit statuses.
func TestReleasedOutput(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	directory := processtest.TempDir(t)
	run := func(address, line string) result {
		return troupe(t, []string{"MESOS_MASTER=" + address, "HOME=" + directory, "XDG_CONFIG_HOME=" + directory}, strings.Fields(line)...)
	}
	var mutex sync.Mutex
	var statuses, columns []string
	// runAll runs commands concurrently, since those that don't find a daemon wait for it.
	runAll := func(situation, address string, lines []string) map[string]result {
		results := map[string]result{}
		var group sync.WaitGroup
		for _, line := range lines {
			group.Go(func() {
				got := run(address, line)
				mutex.Lock()
				defer mutex.Unlock()
				results[line] = got
				statuses = append(statuses, fmt.Sprintf("troupe %s exits with %d %s", line, got.status, situation))
			})
		}
		group.Wait()
		return results
	}
	runAll("without Marathon and Chronos", master.address, serviceCommands)
	runAll("without a master", "127.0.0.1:"+freePort(t), append([]string{"agents", "tasks", "drain a", "logs a", "kill a", "ps", "why a"}, serviceCommands...))

	marathon := start(t, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(directory, "marathon"))
	start(t, "chronos", "--master="+master.address, "--work_dir="+filepath.Join(directory, "chronos"))
	marathon.request("POST", "/v2/apps", `{"id":"/web","cmd":"exec sleep 1000","cpus":0.1,"mem":32}`, http.StatusCreated, nil)
	settled(t, marathon, "/web", 1)
	for _, line := range []string{
		"job add report --schedule=@yearly --command=true", "job run report", "quota set a --limit=cpus:1", "weights set a=2",
		"maintenance schedule 127.0.0.1 --in=100hrs", "context set test --master=" + master.address,
	} {
		if got := run(master.address, line); got.status != 0 {
			t.Fatalf("%s: %v", line, got)
		}
	}
	eventually(t, "the job has run", func() error {
		if got := run(master.address, "job history report"); !strings.Contains(got.stdout, "TOOK") {
			return errors.New(got.String())
		}
		return nil
	})
	runAll("in a cluster", master.address, failingCommands)

	header := regexp.MustCompile(`(?m)^[A-Z][A-Z ]*  [A-Z ]*$`)
	for line, got := range runAll("in a cluster", master.address, tableCommands) {
		found := header.FindString(got.stdout)
		if found == "" {
			t.Errorf("%s prints no table: %v", line, got)
		}
		for i, name := range regexp.MustCompile(`  +`).Split(found, -1) {
			columns = append(columns, fmt.Sprintf("troupe %s has %s as column %d", line, name, i+1))
		}
	}
	promise.Check(t, "statuses", statuses)
	promise.Check(t, "columns", columns)
}
