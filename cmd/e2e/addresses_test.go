package e2e

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// enterNetwork moves the test and its child processes to a new network with the address 10.7.0.1 and without a name
// server. Connections from other goroutines than the test's still use the host's network.
func enterNetwork(t *testing.T) {
	t.Helper()
	hosttest.NeedRoot(t, "to make a network namespace")
	if _, err := exec.LookPath("ip"); err != nil {
		hosttest.Need(t, "ip (Debian's package iproute2)")
	}
	runtime.LockOSThread() // never unlocked: the thread ends with the test
	if err := syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
		hosttest.Need(t, "a network namespace: "+err.Error())
	}
	for _, line := range []string{"link set lo up", "address add 10.7.0.1/24 dev lo", "route add 192.0.2.0/24 dev lo src 10.7.0.1"} {
		if output, err := exec.Command("ip", strings.Fields(line)...).CombinedOutput(); err != nil {
			t.Fatalf("ip %s: %v: %s", line, err, output)
		}
	}
}

// askInside sends a request in the test's network.
func askInside(address, path string, into any) error {
	conn, err := net.DialTimeout("tcp4", address, time.Second)
	if err != nil {
		return err
	}
	defer conn.Close()
	request, err := http.NewRequest(http.MethodGet, "http://"+address+path, nil)
	if err != nil {
		return err
	}
	if err := request.Write(conn); err != nil {
		return err
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s%s: %s", address, path, response.Status)
	}
	return json.NewDecoder(response.Body).Decode(into)
}

// runInside starts a daemon in the test's network, under its name in Mesos.
func runInside(t *testing.T, args ...string) *daemon {
	t.Helper()
	d := asDaemon(t, args[0], args)
	d.log = &log{}
	d.command = exec.Command(binary, args[1:]...)
	d.command.Args[0] = "mesos-" + args[0]
	d.command.Stdout, d.command.Stderr = d.log, d.log
	if err := d.command.Start(); err != nil {
		t.Fatal(err)
	}
	return d
}

// Without --ip, mesos-master listens on all addresses of its host and advertises the one by which others reach it,
// regardless of the host's name. Agents can use any of its addresses.
func TestListenOnAllAddressesByDefault(t *testing.T) {
	t.Parallel()
	enterNetwork(t)
	dir := processtest.TempDir(t)
	runInside(t, "master", "--work_dir="+dir+"/master")
	runInside(t, "agent", "--work_dir="+dir+"/a", "--master=127.0.0.1:5050", "--registration_backoff_factor=10ms")
	runInside(t, "agent", "--work_dir="+dir+"/b", "--master=10.7.0.1:5050", "--registration_backoff_factor=10ms", "--port=5052")
	for _, address := range []string{"127.0.0.1:5050", "10.7.0.1:5050"} {
		eventually(t, address+" responds and lists both agents", func() error {
			var state struct {
				PID    string  `json:"pid"`
				Active float64 `json:"activated_slaves"`
			}
			if err := askInside(address, "/state", &state); err != nil {
				return err
			}
			if state.PID != "master@10.7.0.1:5050" || state.Active != 2 {
				return fmt.Errorf("%+v", state)
			}
			return nil
		})
	}
	runInside(t, "marathon", "--conf_dir=", "--work_dir="+dir+"/marathon", "--master=127.0.0.1:5050", "--hostname=10.7.0.1")
	eventually(t, "each daemon is a critical problem", func() error {
		var found struct{ Troubles []struct{ Kind, Text string } }
		if err := askInside("127.0.0.1:5050", "/trouble?all=true", &found); err != nil {
			return err
		}
		for _, port := range []string{":5050 ", ":5051 ", ":8080 "} {
			reports := func(one struct{ Kind, Text string }) bool {
				return one.Kind == "unauthenticated" && strings.Contains(one.Text, port)
			}
			if !slices.ContainsFunc(found.Troubles, reports) {
				return fmt.Errorf("%+v", found)
			}
		}
		return nil
	})
}

// An agent that is restarted without a name server keeps its ID and hostname.
func TestAgentKeepsHostnameWithoutNameServer(t *testing.T) {
	t.Parallel()
	enterNetwork(t)
	dir := processtest.TempDir(t)
	runInside(t, "master", "--work_dir="+dir+"/master")
	agent := []string{"agent", "--work_dir=" + dir + "/agent", "--master=10.7.0.1:5050", "--registration_backoff_factor=10ms"}
	var first string
	for _, args := range [][]string{append(agent, "--hostname=worker-7.example"), agent} {
		d := runInside(t, args...)
		eventually(t, "the agent is registered", func() error {
			var own struct{ ID string }
			if err := askInside("10.7.0.1:5051", "/state", &own); err != nil {
				return err
			}
			var state struct {
				Slaves []struct {
					ID, Hostname string
					Active       bool
				}
			}
			if err := askInside("10.7.0.1:5050", "/state", &state); err != nil {
				return err
			}
			if len(state.Slaves) != 1 || !state.Slaves[0].Active || state.Slaves[0].Hostname != "worker-7.example" || own.ID != state.Slaves[0].ID {
				return fmt.Errorf("the agent %q, and the master's list %+v", own.ID, state.Slaves)
			}
			if first == "" {
				first = own.ID
			}
			if own.ID != first {
				return fmt.Errorf("it was %s and is %s", first, own.ID)
			}
			return nil
		})
		endInGoodOrder(t, d)
	}
}
