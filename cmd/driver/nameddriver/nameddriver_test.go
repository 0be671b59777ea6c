package nameddriver_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/replay/replaytest"
	"github.com/troupe-project/troupe/actors/sdk/named"
	"github.com/troupe-project/troupe/cmd/driver/nameddriver"
	"github.com/troupe-project/troupe/cmd/node"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// buildVariable makes the test binary run the app. Its value is in each reply.
const buildVariable = "COUNTER_BUILD"

var app = named.App{Name: "counters", Kinds: map[string]named.Kind{
	"counter": named.Durable(func(c *named.Context, count *wrapperspb.UInt64Value, _ actors.Message) {
		count.Value++
		c.Reply(wrapperspb.String(fmt.Sprint(count.Value, " ", os.Getenv(buildVariable))))
	}),
}}

func handler(client *named.Client) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		reply, err := client.Ask(r.Context(), named.Address{Kind: "counter", Name: r.URL.Path}, &emptypb.Empty{})
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		io.WriteString(w, reply.(*wrapperspb.StringValue).Value)
	})
}

func TestMain(m *testing.M) {
	if build := os.Getenv(buildVariable); build != "" {
		nameddriver.Main(app, nameddriver.Options{Handler: handler, Task: framework.Task{Env: map[string]string{buildVariable: build}}})
		return
	}
	os.Exit(processtest.Main(m))
}

func TestUpdateKeepsStatesAndFailsNoRequest(t *testing.T) {
	hosttest.Long(t)
	var agents []node.AgentOptions
	for i := range 2 {
		agent := node.DefaultAgent(processtest.TempDir(t))
		agent.Place.Hostname, agent.VerifyExecutors = fmt.Sprint("host-", i), true
		agents = append(agents, agent)
	}
	nodes, err := node.StartCluster(t.Context(), node.MasterOptions{}, agents)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nodes.Stop)
	dir, counts := processtest.TempDir(t), map[int]int{}
	for _, build := range []string{"first", "second"} {
		address := freeAddress(t)
		scheduler := program(t, "--http="+address, "--state_dir="+dir+"/state", "--trace="+dir+"/"+build)
		scheduler.Env, scheduler.Stderr = append(os.Environ(), buildVariable+"="+build, "MESOS_MASTER="+nodes.Master.Address()), os.Stderr
		if err := scheduler.Start(); err != nil {
			t.Fatal(err)
		}
		hosttest.Eventually(t, "the scheduler listens", func() error {
			conn, err := net.Dial("tcp", address)
			if err == nil {
				conn.Close()
			}
			return err
		})
		hosttest.Eventually(t, "all names are on the "+build+" build", func() (outdated error) {
			for name := range 20 {
				counts[name]++
				count, from, _ := strings.Cut(get(t, fmt.Sprint("http://", address, "/", name)), " ")
				if count != fmt.Sprint(counts[name]) {
					t.Fatalf("counter %d: got %s %s, expected %d", name, count, from, counts[name])
				}
				if from != build {
					outdated = errors.New("a reply is from the build " + from)
				}
			}
			return outdated
		})
		if err := errors.Join(scheduler.Process.Signal(syscall.SIGTERM), scheduler.Wait()); err != nil {
			t.Fatal(err)
		}
		replaytest.CheckProgram(t, filepath.Join(dir, build, "scheduler"), app.Program(named.Deployment{}))
	}
}

func TestRefusesInvalidSettings(t *testing.T) {
	for argument, want := range map[string]string{"--workers=0": "expected at least 1", "--state_dir=/no-volume": "mount a volume there"} {
		command := program(t, argument)
		command.Env = []string{buildVariable + "=any", "TROUPE_FRAMEWORK_IMAGE=counters:1"}
		if output, err := command.CombinedOutput(); err == nil || !strings.Contains(string(output), want) {
			t.Errorf("%s: %v: %s", argument, err, output)
		}
	}
}

func program(t *testing.T, arguments ...string) *exec.Cmd {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return exec.CommandContext(t.Context(), self, arguments...)
}

func freeAddress(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	return listener.Addr().String()
}

func get(t *testing.T, url string) string {
	t.Helper()
	response, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return string(body)
}
