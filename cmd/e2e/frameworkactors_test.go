package e2e

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/replay/replaytest"
	"github.com/troupe-project/troupe/actors/sdk"
	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cmd/driver"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// waitingMapReduce runs the example on two hosts, whose tasks wait until the functions supply their files.
func waitingMapReduce(t *testing.T) (master *daemon, supply []func()) {
	dir := processtest.TempDir(t)
	program, err := processtest.Build(t.Context(), dir, "cmd/examples/mapreduce")
	if err != nil {
		t.Fatal(err)
	}
	master = start(t, "master", "--work_dir="+filepath.Join(dir, "master"))
	args := []string{"--master=" + master.address}
	var readers []func() func()
	for _, host := range []string{"127.0.0.1", "127.0.0.2"} {
		start(t, "agent", "--master="+master.address, "--hostname="+host, "--work_dir="+filepath.Join(dir, host), "--resources=cpus:4;mem:1024")
		path, awaitReader := slowFile(t, "to be")
		args, readers = append(args, host+":"+path), append(readers, awaitReader)
	}
	master.awaitAgents(2)
	scheduler := exec.CommandContext(t.Context(), program, args...)
	if err := scheduler.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { scheduler.Wait() })
	for _, awaitReader := range readers {
		supply = append(supply, awaitReader())
	}
	eventually(t, "all processes show their trees", func() error {
		got := troupe(t, nil, "actors", "mapreduce", "--master="+master.address)
		complete := strings.Contains(got.stdout, "└─ framework.reducer@") && strings.Count(got.stdout, "└─ ") == 3
		return errorUnless(complete && strings.Contains(got.stdout, "127.0.0.2\n"), got)
	})
	t.Cleanup(func() { runtime.KeepAlive(supply) }) // The garbage collector would close the pipes.
	return master, supply
}

func TestRecordAllProcesses(t *testing.T) {
	t.Parallel()
	master, supply := waitingMapReduce(t)
	folder := filepath.Join(t.TempDir(), "recording")
	command := exec.CommandContext(t.Context(), binary, "trace", "record", "mapreduce", "--for=1hrs", "-o", folder, "--master="+master.address)
	pipe, err := command.StdoutPipe()
	if command.Stderr = command.Stdout; err == nil {
		err = command.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	output := bufio.NewReader(pipe)
	if line, err := output.ReadString('\n'); !strings.HasPrefix(line, "Recording for") {
		t.Fatal(line, err)
	}
	supply[0]()
	eventually(t, "the first executor, which exits at once, has sent its last turns", func() error {
		got := troupe(t, nil, "trace", "show", filepath.Join(folder, "executor-1-127.0.0.1.trace"))
		return errorUnless(strings.Contains(got.stdout, "mapreduce.Counts"), got)
	})
	eventually(t, "the scheduler has received the result", func() error {
		got := troupe(t, nil, "trace", "show", filepath.Join(folder, "scheduler.trace"))
		return errorUnless(strings.Contains(got.stdout, "mapreduce.Counts"), got)
	})
	command.Process.Signal(os.Interrupt)
	rest, _ := io.ReadAll(output)
	if err := command.Wait(); err != nil || !strings.Contains(string(rest), "of 3 processes") {
		t.Errorf("%v: %s", err, rest)
	}
}

func TestWebUIShowsActors(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	master, _ := waitingMapReduce(t)
	b.must("Page.navigate", map[string]any{"url": "http://" + master.address + "/#/frameworks"}, nil)
	b.click("mapreduce")
	b.awaitText("Scheduler on ", "└ framework.reducer", "on 127.0.0.2", "Restarts", "Mailbox")
	b.accessible("framework-actors")
	b.fits("framework-actors", os.Getenv("PICTURES"))
}

// ticking is a scheduler that always handles messages.
type ticking struct{ ticks int64 }

func (*ticking) Started(s *framework.Session) { s.After(0, wrapperspb.Int64(0)) }

func (k *ticking) Receive(s *framework.Session, _ actors.Message) {
	k.ticks++
	s.After(10*time.Millisecond, wrapperspb.Int64(k.ticks))
}

func (*ticking) Offers(s *framework.Session, offers []*mesos.Offer) { s.Decline(offers...) }
func (*ticking) Update(*framework.Session, *mesos.TaskStatus)       {}

// Deployers observe the confined frameworks of their groups, and no others.
func TestDeployerObservesFramework(t *testing.T) {
	t.Parallel()
	c := startShared(t)
	deployer, viewer := c.token(t, "ops", "ci", "--deployer=/shop"), c.token(t, "ops", "viewer", "--viewer=/shop")
	stranger := c.token(t, "ops", "stranger", "--deployer=/blog")
	program := sdk.Program{Scheduler: func() framework.Scheduler { return &ticking{} }}
	for name, principal := range map[string]string{"confined": deployer, "unconfined": "ops"} {
		secret := map[string]string{deployer: c.secrets[deployer], "ops": "secret"}[principal]
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			driver.RunProgram(ctx, driver.Options{
				Info: &mesos.FrameworkInfo{Name: &name}, Group: "/shop", Log: zerolog.Nop(),
				HTTP: &client.Config{Masters: []string{c.master.address}, Principal: principal, Secret: secret},
			}, program)
		}()
		t.Cleanup(func() { cancel(); <-ended })
		eventually(t, "an admin sees the framework "+name, func() error {
			got := c.troupe(t, "ops", "actors", name)
			return errorUnless(strings.Contains(got.stdout, "framework@"), got)
		})
	}
	if got := c.must(t, deployer, "actors", "confined"); !strings.Contains(got, "framework@") {
		t.Errorf("the deployer sees %s", got)
	}
	folder := filepath.Join(t.TempDir(), "recording")
	c.must(t, deployer, "trace", "record", "confined", "--for=3secs", "-o", folder)
	replaytest.CheckProgram(t, folder, program)

	c.fails(t, deployer, 1, "invalid duration", "trace", "record", "confined", "--for=2hrs", "-o", folder+"-2")
	c.fails(t, deployer, 5, "the level admin for /", "actors", "unconfined")
	c.fails(t, viewer, 5, "deployer for the group", "actors", "confined")
	c.fails(t, stranger, 3, "no host or framework is named confined", "actors", "confined")
	var state struct{ Frameworks []struct{ ID, Name string } }
	_, text := c.ask(t, "ops", "GET", c.master.address+"/frameworks", "")
	if err := json.Unmarshal([]byte(text), &state); err != nil || len(state.Frameworks) < 2 {
		t.Fatal(err, text)
	}
	for _, f := range state.Frameworks {
		for name, refused := range map[string]bool{stranger: true, viewer: true, deployer: f.Name != "confined"} {
			for method, path := range map[string]string{"GET": "?", "POST": "/recording?duration=1ms&size=1MB&"} {
				status, text := c.ask(t, name, method, c.master.address+"/framework-actors"+path+"framework_id="+f.ID, "")
				if refused != (status == http.StatusForbidden || status == http.StatusNotFound) {
					t.Errorf("%s of %s as %s: %d %s", method, f.Name, name, status, text)
				}
			}
		}
	}
}
