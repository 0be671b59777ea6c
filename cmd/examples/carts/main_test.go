package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/replay/replaytest"
	"github.com/troupe-project/troupe/actors/sdk/named"
	"github.com/troupe-project/troupe/actors/sdk/named/namedtest"
	"github.com/troupe-project/troupe/actors/sdk/named/postgres/postgrestest"
	"github.com/troupe-project/troupe/cluster/loopback"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

func TestMain(m *testing.M) { os.Exit(processtest.Main(m)) }

func TestFaults(t *testing.T) {
	hosttest.Long(t)
	namedtest.Check(t, app, namedtest.Options{Seeds: 2, Request: func(dice *actors.Dice) (named.Address, actors.Message) {
		messages := []actors.Message{&Add{Item: "tea"}, &Add{Item: "jam"}, &Show{}, &Checkout{}}
		return named.Address{Kind: "cart", Name: fmt.Sprint(dice.Intn(10))}, messages[dice.Intn(len(messages))]
	}})
}

// A recording of the scheduler and a worker on `troupe local`, in which ann buys tea. After a change of the actors, -rewrite updates it.
func TestRecording(t *testing.T) {
	replaytest.CheckProgram(t, "testdata", app.Program(named.Deployment{}))
}

// The program runs against `troupe local` with each store, and the recordings of all its processes replay.
func TestLocalCluster(t *testing.T) {
	hosttest.Long(t)
	t.Run("default store", func(t *testing.T) { shop(t, "") })
	t.Run("PostgreSQL", func(t *testing.T) {
		if postgrestest.Programs() == "" {
			hosttest.Need(t, "Debian's package postgresql")
		}
		url, stop, err := postgrestest.Start("")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(stop)
		shop(t, url)
	})
}

func shop(t *testing.T, database string) {
	dir := processtest.TempDir(t)
	troupe, unbuilt := processtest.Build(t.Context(), dir, "cmd/troupe")
	carts, err := processtest.Build(t.Context(), dir, "cmd/examples/carts")
	port, unavailable := loopback.FreePorts(4)
	if err := errors.Join(unbuilt, err, unavailable); err != nil {
		t.Fatal(err)
	}
	command := func(program string, args ...string) *exec.Cmd {
		command := exec.Command(program, args...)
		command.Env = append(os.Environ(), fmt.Sprint("MESOS_MASTER=127.0.0.1:", port+1), "DATABASE_URL="+database)
		return command
	}
	stopCluster := start(t, command(troupe, "local", "--agents=2", fmt.Sprint("--port=", port+1), "--work_dir="+dir+"/local", "--stop_tasks",
		"--isolation=posix/cpu,posix/mem", "--logging_level=ERROR"))
	web, recordings := fmt.Sprint("127.0.0.1:", port), filepath.Join(dir, "recordings")
	stopScheduler := start(t, command(carts, "--http="+web, "--state_dir="+dir+"/state", "--trace="+recordings))
	awaitCounters := func(expression string, workers int) {
		t.Helper()
		hosttest.Eventually(t, "troupe actors shows "+expression, func() error {
			output, _ := command(troupe, "actors", "carts").CombinedOutput()
			if len(regexp.MustCompile(expression).FindAll(output, -1)) != workers {
				return errors.New(string(output))
			}
			return nil
		})
	}
	awaitCounters(`Counters of executor .* named/shards=1[0-9][0-9]\b`, 2)

	for _, step := range [][3]string{
		{"POST", "/carts/ann/items/tea", `{"items":["tea"]}`},
		{"POST", "/carts/ann/items/tea", `{"items":["tea","tea"]}`},
		{"GET", "/carts/bob", `{"items":[]}`},
		{"POST", "/carts/ann/checkout", `{"items":[]}`},
	} {
		if err := expect(step[0], "http://"+web+step[1], step[2]); err != nil {
			t.Fatal(err)
		}
	}
	hosttest.Eventually(t, "the product counts the sales", func() error { return expect("GET", "http://"+web+"/products/tea", `{"sold":2}`) })
	awaitCounters(`(?s)named/activations=[1-3].*`, 1)

	stopCluster()
	stopScheduler()
	replaytest.CheckProgram(t, recordings, app.Program(named.Deployment{}))
}

func start(t *testing.T, command *exec.Cmd) (stop func()) {
	command.Stderr = os.Stderr
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	stop = func() {
		command.Process.Signal(syscall.SIGTERM)
		command.Wait()
	}
	t.Cleanup(stop)
	return stop
}

func expect(method, url, want string) error {
	request, _ := http.NewRequest(method, url, nil)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if body, _ := io.ReadAll(response.Body); strings.Join(strings.Fields(string(body)), "") != want {
		return fmt.Errorf("%s %s: %s %s, want %s", method, url, response.Status, body, want)
	}
	return nil
}
