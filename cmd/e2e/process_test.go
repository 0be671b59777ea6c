package e2e

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/loopback"
	"github.com/troupe-project/troupe/cmd/internal/tracetest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// binary is the tested troupe program, which is built once. Tests that run in their own process find its path in
// binaryVariable.
var binary = os.Getenv(binaryVariable)

const binaryVariable = "TROUPE_E2E_BINARY"

func TestMain(m *testing.M) {
	if os.Getenv(asExecutor) != "" {
		os.Exit(runExecutor())
	}
	// Tests mostly wait for other processes. The flag -parallel overrides this.
	flag.Set("test.parallel", strconv.Itoa(3*runtime.GOMAXPROCS(0)))
	if flag.Parse(); testing.Short() {
		flag.Set("test.run", "^(TestLocalCommand|TestExport)$") // .ci/run has these names, too
	}
	if binary != "" {
		os.Exit(processtest.Main(m))
	}
	os.Exit(buildAndRun(m))
}

func buildAndRun(m *testing.M) int {
	dir, err := os.MkdirTemp("", "troupe-e2e-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	if binary, err = processtest.Build(context.Background(), dir, "cmd/troupe"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	os.Setenv(binaryVariable, binary)
	return processtest.Main(m)
}

const patience = hosttest.Patience

var eventually = hosttest.Eventually

// log collects the output of a process, which is printed if the test fails.
type log struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *log) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(p)
}

func (l *log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.String()
}

// daemon is a master, agent or framework process.
type daemon struct {
	program string // empty means troupe
	t       *testing.T
	name    string
	args    []string
	env     []string // in addition to the test's
	dir     string   // working directory; empty means the test's
	address string
	// client and scheme are for requests to its API.
	client  *http.Client
	scheme  string
	command *exec.Cmd
	lives   int // number of starts
	log     *log
	// recording is the directory to which a node writes its recordings; empty means none.
	recording string
}

// freePort returns an unused loopback port.
func freePort(t *testing.T) string {
	t.Helper()
	return freePorts(t, 1)
}

// freePorts returns the first of n consecutive unused ports.
func freePorts(t *testing.T, n int) string {
	t.Helper()
	first, err := loopback.FreePorts(n)
	if err != nil {
		t.Fatal(err)
	}
	return strconv.Itoa(first)
}

// start runs a daemon on a free port and waits until it is healthy and, for a single framework, subscribed. It ends with the test.
func start(t *testing.T, name string, args ...string) *daemon {
	t.Helper()
	return startAt(t, "http", http.DefaultClient, name, args...)
}

// startTLS is like start for a daemon with TLS, using the given client.
func startTLS(t *testing.T, client *http.Client, name string, args ...string) *daemon {
	t.Helper()
	return startAt(t, "https", client, name, args...)
}

func startAt(t *testing.T, scheme string, client *http.Client, name string, args ...string) *daemon {
	t.Helper()
	port := freePort(t)
	d := asDaemon(t, name, append([]string{name, "--ip=127.0.0.1", "--hostname=127.0.0.1", "--port=" + port}, args...))
	d.address, d.scheme, d.client = "127.0.0.1:"+port, scheme, client
	d.restart()
	hasElection := !slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--work_dir=") })
	if slices.Contains([]string{"marathon", "chronos", "batch-queue"}, name) && !hasElection {
		d.awaitLogged(`"message":"subscribed"`)
	}
	return d
}

// asDaemon returns a daemon that is not started yet. If it is a node, its recording is replayed at the end of the test.
func asDaemon(t *testing.T, name string, args []string) *daemon {
	t.Helper()
	d := &daemon{t: t, name: name, args: args, scheme: "http", client: http.DefaultClient}
	if slices.Contains([]string{"master", "agent", "marathon", "chronos", "batch-queue", "local"}, name) {
		d.recording = t.TempDir()
	}
	t.Cleanup(func() {
		d.killAndReplay()
		if t.Failed() {
			t.Logf("%s %s:\n%s", d.name, d.address, d.log)
		}
	})
	return d
}

// restart starts the process again after kill, with the same arguments.
func (d *daemon) restart() {
	d.t.Helper()
	if d.log == nil {
		d.log = &log{}
	}
	d.lives++
	d.command = exec.Command(cmp.Or(d.program, binary), d.withOriginalDefaults(d.recordingArgs())...)
	d.command.Env, d.command.Dir = slices.Concat(os.Environ(), []string{"E2E_OF_DAEMON=not for tasks"}, d.env), d.dir
	if d.name == "local" { // Many tests stop programs that ignore SIGTERM.
		d.command.Env = append(d.command.Env, "MESOS_KILL_GRACE_PERIOD=3secs")
	}
	d.command.Stdout, d.command.Stderr = d.log, d.log
	if err := d.command.Start(); err != nil {
		d.t.Fatal(err)
	}
	eventually(d.t, d.name+" is healthy", func() error {
		response, err := d.client.Get(d.scheme + "://" + d.address + "/health")
		if err != nil {
			return err
		}
		return response.Body.Close()
	})
}

// withOriginalDefaults adds the daemon's file in testdata/defaults to its arguments. A later --defaults of the test has priority.
func (d *daemon) withOriginalDefaults(args []string) []string {
	if len(args) == 0 || !slices.Contains([]string{"master", "agent", "marathon"}, args[0]) {
		return args
	}
	file, err := filepath.Abs(filepath.Join("testdata", "defaults", args[0]+".yaml"))
	if err != nil {
		d.t.Fatal(err)
	}
	return slices.Insert(slices.Clone(args), 1, "--defaults="+file)
}

// notRecorded is the flag for a node whose memory a test measures.
const notRecorded = "--trace="

// recordingArgs returns the arguments with --trace. The test's own flag has priority.
func (d *daemon) recordingArgs() []string {
	if d.recording == "" || d.program != "" {
		return d.args
	}
	for _, arg := range d.args {
		if dir, found := strings.CutPrefix(arg, "--trace="); found {
			d.recording = dir
			return d.args
		}
	}
	return slices.Insert(slices.Clone(d.args), 1, "--trace="+d.recording)
}

// killAndReplay ends the process, and checks that the recordings of all its lives replay without a difference.
func (d *daemon) killAndReplay() {
	files, _ := os.ReadDir(d.recording)
	if len(files) == 0 || d.program != "" || d.t.Failed() {
		d.kill(syscall.SIGKILL)
		return
	}
	if command := d.command; command != nil {
		// A node writes the rest of its recording when it stops, or else after a second.
		defer time.AfterFunc(2*time.Second, func() { command.Process.Kill() }).Stop()
		d.kill(syscall.SIGTERM)
	}
	got := troupe(d.t, nil, "trace", "replay", d.recording)
	tracetest.CheckReplay(d.t, d.name+" "+d.address, got.status, got.stdout+got.stderr)
}

// kill sends a signal and waits for the end of the process.
func (d *daemon) kill(signal syscall.Signal) {
	if d.command == nil {
		return
	}
	d.command.Process.Signal(signal)
	d.command.Wait()
	d.command = nil
}

// get decodes the JSON response for a path.
func (d *daemon) get(path string, into any) error {
	response, err := d.client.Get(d.scheme + "://" + d.address + path)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", path, response.Status)
	}
	return json.NewDecoder(response.Body).Decode(into)
}

// cluster starts a master and n agents, and waits until all are registered.
func cluster(t *testing.T, n int, agentArgs ...string) (master *daemon, agents []*daemon) {
	t.Helper()
	dir := processtest.TempDir(t)
	// Tasks that run as another user than the test's need access to their sandboxes.
	if err := os.Chmod(filepath.Dir(dir), 0o755); err != nil {
		t.Fatal(err)
	}
	master = start(t, "master", "--work_dir="+filepath.Join(dir, "master"), "--allocation_interval=10ms")
	return master, startAgents(t, master, dir, n, agentArgs...)
}

// startAgents starts agents with their work directories in dir, and waits until they have registered.
func startAgents(t *testing.T, master *daemon, dir string, n int, agentArgs ...string) (agents []*daemon) {
	t.Helper()
	for i := range n {
		args := []string{
			"--master=" + master.address, "--work_dir=" + filepath.Join(dir, fmt.Sprintf("agent-%d", i)),
			"--resources=cpus:4;mem:1024;disk:1024;ports:[31000-31100]", "--registration_backoff_factor=10ms",
			"--executor_reregistration_timeout=15secs", // the maximum; it causes no delay if the executors return
		}
		agents = append(agents, start(t, "agent", append(args, agentArgs...)...))
	}
	master.awaitAgents(float64(n))
	awaitStoredIDs(t, agents...)
	return agents
}

// awaitStoredIDs waits until the agents have stored their IDs. The master counts an agent before that, but one that is
// killed earlier returns with another ID.
func awaitStoredIDs(t *testing.T, agents ...*daemon) {
	t.Helper()
	for _, agent := range agents {
		eventually(t, "the agent has stored its ID", func() error {
			_, err := os.Stat(filepath.Join(workDirOf(t, agent), "meta/slaves/latest/slave.info"))
			return err
		})
	}
}

// ownPorts returns the resources of an agent whose tasks listen on their ports. Other agents offer the same ports, but
// their tasks don't use them.
func ownPorts(t *testing.T) string {
	t.Helper()
	first, err := loopback.FreePorts(30)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("--resources=cpus:4;mem:1024;disk:1024;ports:[%d-%d]", first, first+29)
}

// awaitAgents waits until this many agents are active.
func (d *daemon) awaitAgents(n float64) {
	d.t.Helper()
	eventually(d.t, "all agents are registered", func() error { return d.checkAgents(n) })
}

// checkAgents fails unless a master has n active agents.
func (d *daemon) checkAgents(n float64) error {
	metrics := map[string]float64{}
	if err := d.get("/metrics/snapshot", &metrics); err != nil {
		return err
	}
	if active := metrics["master/slaves_active"]; active != n {
		return fmt.Errorf("%v of %v agents are active", active, n)
	}
	return nil
}

// result is the result of a command line.
type result struct {
	stdout, stderr string
	status         int
}

// troupe runs a command line and waits for its end.
func troupe(t *testing.T, env []string, args ...string) result {
	t.Helper()
	return run(t, binary, env, args...)
}

func run(t *testing.T, program string, env []string, args ...string) result {
	t.Helper()
	var stdout, stderr bytes.Buffer
	command := exec.Command(program, args...)
	command.Env = append(os.Environ(), env...)
	command.Stdout, command.Stderr = &stdout, &stderr
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	timer := time.AfterFunc(patience, func() { command.Process.Kill() })
	command.Wait()
	timer.Stop()
	return result{stdout.String(), stderr.String(), command.ProcessState.ExitCode()}
}

// executeDetached runs `troupe execute --detach`. Its background process ends with the test.
func executeDetached(t *testing.T, args ...string) {
	t.Helper()
	command := exec.Command(binary, append([]string{"execute", "--detach"}, args...)...)
	command.Dir = processtest.TempDir(t)
	if output, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
}

func (r result) String() string {
	return fmt.Sprintf("status %d\nstdout: %s\nstderr: %s", r.status, r.stdout, strings.TrimSpace(r.stderr))
}
