package docker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// start launches a container and waits until it has printed "up".
func (a *agent) start(order *local.LaunchContainer) chan *local.ContainerTerminated {
	a.t.Helper()
	ended, err := a.launch(order)
	if err != nil {
		a.t.Fatal(err)
	}
	a.await("up\n", func() string { return a.output(order, "stdout") })
	return ended
}

func (a *agent) await(want string, got func() string) {
	a.t.Helper()
	hosttest.Eventually(a.t, "timeout", func() error {
		if text := got(); !strings.Contains(text, want) {
			return fmt.Errorf("got %q, want %q", text, want)
		}
		return nil
	})
}

// A port of the host is forwarded to the container, and command checks run inside it.
func networksAndChecks(a *agent) {
	order := a.order("server", "while :; do echo hello | busybox nc -l -p 80; done & echo up; wait")
	order.Container.Docker.Network = mesos.ContainerInfo_DockerInfo_BRIDGE.Enum()
	order.Container.Docker.PortMappings = []*mesos.ContainerInfo_DockerInfo_PortMapping{{HostPort: new(uint32(31000)), ContainerPort: new(uint32(80))}}
	ended := a.start(order)
	status, _ := a.Status(order.ContainerId)
	if infos := status.GetNetworkInfos(); len(infos) != 1 || infos[0].GetName() != "bridge" || !strings.HasPrefix(infos[0].GetIpAddresses()[0].GetIpAddress(), "172.") {
		a.t.Errorf("networks %v", infos)
	}
	made, err := a.engine.ContainerInspect(context.Background(), "mesos-server", client.ContainerInspectOptions{})
	if err != nil {
		a.t.Fatal(err)
	}
	if bound := made.Container.HostConfig.PortBindings[network.MustParsePort("80/tcp")]; len(bound) != 1 || bound[0].HostPort != "31000" {
		a.t.Errorf("bindings of port 80: %v", bound)
	}
	for script, want := range map[string]int32{"test -d $MESOS_SANDBOX": 0, "exit 7": 7 << 8} {
		got := a.RunCommand(context.Background(), &local.RunCheck{ContainerId: order.ContainerId,
			Probe: &local.RunCheck_Command{Command: &mesos.CommandInfo{Value: &script}}})
		if got.GetError() != "" || got.GetExitStatus() != want {
			a.t.Errorf("%s: %v", script, got)
		}
	}
	if usage, err := a.Usage(context.Background(), order.ContainerId); err != nil || usage.GetMemLimitBytes() != 32<<20 {
		a.t.Errorf("its usage is %v: %v", usage, err)
	}
	a.Destroy(order.ContainerId)
	if end := receive(a.t, ended); !end.GetDestroyed() {
		a.t.Errorf("result %v", end)
	}
}

// A task can ignore signals, including unnamed ones, until it is killed with SIGKILL.
func kills(a *agent) {
	const nameless = syscall.Signal(37) // SIGRTMIN+3, a halt request for systemd
	order := a.order("stubborn", "trap 'echo told' TERM; trap 'echo asked to halt' 37; echo up; while :; do sleep 0.1; done")
	ended := a.start(order)
	launched := a.find(order.ContainerId)
	for signal, want := range map[syscall.Signal]string{syscall.SIGTERM: "told\n", nameless: "asked to halt\n"} {
		if err := a.Kill(order.ContainerId, signal, true); err != nil {
			a.t.Fatal(err)
		}
		a.await(want, func() string { return a.output(order, "stdout") })
	}
	if err := a.Kill(order.ContainerId, syscall.SIGKILL, true); err != nil {
		a.t.Fatal(err)
	}
	if end := receive(a.t, ended); end.GetWaitStatus() != 137<<8 || end.GetDestroyed() {
		a.t.Errorf("result %v", end)
	}
	receive(a.t, launched.ctx.Done()) // Otherwise the agent would keep references to all containers.
}

// While no agent is running, one container continues, one exits, and one becomes an orphan.
func recovery(a *agent) {
	const script = "echo up; until [ -e $MESOS_SANDBOX/end ]; do sleep 0.05; done; echo down; exit 5"
	goesOn, ends, orphan := a.order("goes-on", script), a.order("ends", script), a.order("orphan", "echo up; exec sleep 1000")
	for _, order := range []*local.LaunchContainer{goesOn, ends, orphan} {
		a.start(order)
	}
	a.Containerizer.Close()
	a.touch(ends, "end")
	wait := a.engine.ContainerWait(context.Background(), "mesos-ends", client.ContainerWaitOptions{})
	select {
	case <-wait.Result:
	case err := <-wait.Error:
		a.t.Fatal(err)
	}
	a.open()
	recovered, err := a.Recover(context.Background(), []*mesos.ContainerID{goesOn.ContainerId, ends.ContainerId})
	if err != nil || len(recovered) != 2 {
		a.t.Fatalf("recovered %v: %v", recovered, err)
	}
	for _, found := range recovered { // Executors recognize an exited container by the missing process.
		if hasExited := found.GetContainerId().GetValue() == "ends"; hasExited != (found.GetPid() == 0) {
			a.t.Errorf("recovered %v", found)
		}
	}
	a.touch(goesOn, "end")
	for _, order := range []*local.LaunchContainer{goesOn, ends} {
		ended := make(chan *local.ContainerTerminated, 1)
		a.Wait(order.ContainerId, func(end *local.ContainerTerminated) { ended <- end })
		if end := receive(a.t, ended); end.GetWaitStatus() != 5<<8 {
			a.t.Errorf("%v: result %v", order.ContainerId, end)
		}
		if got := a.output(order, "stdout"); got != "up\ndown\n" {
			a.t.Errorf("%v: output %q", order.ContainerId, got)
		}
	}
	a.await("exited", func() string {
		found, err := a.engine.ContainerInspect(context.Background(), "mesos-orphan", client.ContainerInspectOptions{})
		if err != nil {
			a.t.Fatal(err)
		}
		return string(found.Container.State.Status)
	})
}

// The agent is killed immediately before and after it has started a container. The next one recovers the started one.
func interruptedStarts(a *agent) {
	started, created := a.order("started", "until [ -e $MESOS_SANDBOX/end ]; do sleep 0.05; done; exit 5"), a.order("created", "exit 5")
	for _, order := range []*local.LaunchContainer{started, created} {
		ct := a.newContainer(order)
		for _, step := range []func() error{ct.prepare, ct.create, ct.storeState} {
			if err := step(); err != nil {
				a.t.Fatal(err)
			}
		}
	}
	if _, err := a.engine.ContainerStart(a.t.Context(), "mesos-started", client.ContainerStartOptions{}); err != nil {
		a.t.Fatal(err)
	}
	a.Containerizer.Close()
	a.open()
	recovered, err := a.Recover(a.t.Context(), []*mesos.ContainerID{started.ContainerId, created.ContainerId})
	if err != nil || len(recovered) != 1 || recovered[0].GetContainerId().GetValue() != "started" || recovered[0].GetPid() == 0 {
		a.t.Fatalf("recovered %v: %v", recovered, err)
	}
	ended := make(chan *local.ContainerTerminated, 1)
	a.Wait(started.ContainerId, func(end *local.ContainerTerminated) { ended <- end })
	a.touch(started, "end")
	if end := receive(a.t, ended); end.GetWaitStatus() != 5<<8 {
		a.t.Errorf("result %v", end)
	}
}

// With KeepOrphans, an unknown container continues. Its files are removed when it exits.
func keptOrphans(a *agent) {
	order := a.order("let-go", "echo up; until [ -e $MESOS_SANDBOX/end ]; do sleep 0.05; done; echo down")
	a.start(order)
	a.Containerizer.Close()
	a.open()
	a.options.KeepOrphans = true
	if recovered, err := a.Recover(context.Background(), nil); err != nil || len(recovered) > 0 {
		a.t.Fatalf("recovered %v: %v", recovered, err)
	}
	orphan := a.find(order.ContainerId)
	a.touch(order, "end")
	receive(a.t, orphan.gone)
	if got := a.output(order, "stdout"); got != "up\ndown\n" || orphan.outcome.GetWaitStatus() != 0 || orphan.outcome.GetDestroyed() {
		a.t.Errorf("output %q, result %v", got, orphan.outcome)
	}
	if _, err := os.Stat(string(orphan.directory)); !errors.Is(err, os.ErrNotExist) {
		a.t.Errorf("runtime directory still exists: %v", err)
	}
}

// A container can have several names.
func TestIDOf(t *testing.T) {
	for want, names := range map[string][]string{"a": {"/mesos-b/alias", "/mesos-a"}, "c": {"/mesos-c"}, "": {"/other"}} {
		if got := idOf(names); got != want {
			t.Errorf("%q: ID %q, want %q", names, got, want)
		}
	}
}

// Requests to a hanging engine are completed after it responds again.
func hangingEngine(a *agent) {
	order := a.order("patient", "echo up; exec sleep 1000")
	ended := a.start(order)
	goOn := a.engine.Hang()
	if err := a.Kill(order.ContainerId, syscall.SIGKILL, true); err != nil {
		a.t.Error(err)
	}
	late := make(chan error, 1)
	next := a.order("late", "true")
	a.Launch(next, func(_ uint32, err error) { late <- err }, func(end *local.ContainerTerminated) {
		a.t.Errorf("result of a failed launch: %v", end)
	})
	waited := make(chan *local.ContainerTerminated, 1)
	a.Wait(next.ContainerId, func(end *local.ContainerTerminated) { waited <- end })
	a.Destroy(next.ContainerId)
	if err := receive(a.t, late); err == nil || !strings.HasPrefix(err.Error(), "container destroyed during ") {
		a.t.Errorf("aborted launch: %v", err)
	}
	if end := receive(a.t, waited); end.GetWaitStatus() != unknownStatus || !strings.HasPrefix(end.GetMessage(), "container destroyed during ") {
		a.t.Errorf("waiting function: %v", end)
	}
	goOn()
	if end := receive(a.t, ended); end.GetWaitStatus() != 137<<8 {
		a.t.Errorf("result %v", end)
	}
}

// With live restore, containers survive a restart of the engine. An agent that starts without an engine launches its
// tasks later. Without live restore, containers are stopped with the engine, and their results are reported.
func restartedEngine(a *agent) {
	order := a.order("steady", "echo up; until [ -e $MESOS_SANDBOX/end ]; do sleep 0.05; done; echo down; exit 5")
	stays := a.order("stays", "echo up; exec sleep 1000")
	ended, cut := a.start(order), a.start(stays)
	a.engine.Kill()
	a.Containerizer.Close()
	a.open()
	recovered, err := a.Recover(context.Background(), []*mesos.ContainerID{order.ContainerId, stays.ContainerId})
	if err != nil || len(recovered) != 2 {
		a.t.Fatalf("recovered %v: %v", recovered, err)
	}
	a.Wait(order.ContainerId, func(end *local.ContainerTerminated) { ended <- end })
	a.Wait(stays.ContainerId, func(end *local.ContainerTerminated) { cut <- end })
	late, launched := a.order("late", "echo hello"), make(chan error, 1)
	lateEnded := make(chan *local.ContainerTerminated, 1)
	a.Launch(late, func(_ uint32, err error) { launched <- err }, func(end *local.ContainerTerminated) { lateEnded <- end })
	a.engine.Open("--live-restore")
	a.touch(order, "end") // Output that a container writes without an engine shortly before it exits is lost.
	if end := receive(a.t, ended); end.GetWaitStatus() != 5<<8 {
		a.t.Errorf("result %v", end)
	}
	if got := a.output(order, "stdout"); got != "up\ndown\n" {
		a.t.Errorf("output %q", got)
	}
	if err := receive(a.t, launched); err != nil {
		a.t.Errorf("launch without an engine: %v", err)
	} else if receive(a.t, lateEnded); a.output(late, "stdout") != "hello\n" {
		a.t.Errorf("output %q", a.output(late, "stdout"))
	}
	a.engine.Kill()
	a.engine.Open()
	if end := receive(a.t, cut); end.GetWaitStatus() == 0 {
		a.t.Errorf("result %v", end)
	}
}

// The engine stops after it has created and started a container, but before it responds. The container runs once.
func lostResponses(a *agent) {
	var lost sync.Map // by path
	a.interceptResponses(func(step string) {
		if _, again := lost.LoadOrStore(step, true); !again && (step == "create" || step == "start") {
			panic(http.ErrAbortHandler)
		}
	})
	a.expect(a.order("once", "echo hello"), "hello\n")
}

// A command runs before the engine confirms its start. It gets a signal from this time instead of being removed, which
// would skip its grace period.
func signalDuringStart(a *agent) {
	started, confirm := make(chan struct{}), make(chan struct{})
	a.interceptResponses(func(step string) {
		if step == "start" {
			close(started)
			<-confirm
		}
	})
	order := a.order("early", "trap 'exit 7' TERM; echo up > $MESOS_SANDBOX/state; while :; do sleep 0.1; done")
	launched, ended := make(chan error, 1), make(chan *local.ContainerTerminated, 1)
	a.Launch(order, func(_ uint32, err error) { launched <- err }, func(end *local.ContainerTerminated) { ended <- end })
	receive(a.t, started)
	a.await("up\n", func() string {
		state, _ := os.ReadFile(filepath.Join(order.GetSandbox(), "state"))
		return string(state)
	})
	if err := a.Kill(order.ContainerId, syscall.SIGTERM, true); err != nil {
		a.t.Error(err)
	}
	close(confirm)
	if err := receive(a.t, launched); err != nil {
		a.t.Fatal(err)
	}
	if end := receive(a.t, ended); end.GetWaitStatus() != 7<<8 || end.GetDestroyed() {
		a.t.Errorf("result %v, want the exit status of the signal handler", end)
	}
}

// interceptResponses restarts the agent with a proxy for the engine. The proxy calls before with the last element of a
// request's path before it forwards the response.
func (a *agent) interceptResponses(before func(step string)) {
	proxy := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", "docker"
			if r.Out.ContentLength > 0 { // See cmd/internal/reverseproxy.
				r.Out.Body = io.NopCloser(io.LimitReader(r.Out.Body, r.Out.ContentLength))
			}
		},
		Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", a.engine.Socket)
		}},
		ModifyResponse: func(r *http.Response) error {
			before(path.Base(r.Request.URL.Path))
			return nil
		},
	}
	socket := filepath.Join(a.work, "proxy")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		a.t.Fatal(err)
	}
	server := &http.Server{Handler: proxy}
	go server.Serve(listener)
	a.t.Cleanup(func() { server.Close() })
	a.Containerizer.Close()
	a.openAt(socket)
}

// After an upgrade, Docker rejects the API version that the agent has negotiated before.
func upgradedEngine(a *agent) {
	former, err := client.New(client.WithHost("unix://"+a.engine.Socket), client.WithAPIVersion(client.MaxAPIVersion))
	if err != nil {
		a.t.Fatal(err)
	}
	if _, err := former.ContainerList(context.Background(), client.ContainerListOptions{}); err == nil {
		a.t.Skip("this engine supports all API versions of the client")
	}
	a.Containerizer.engine.api.Store(former)
	a.expect(a.order("after", "echo hello"), "hello\n")
}

func (a *agent) touch(order *local.LaunchContainer, name string) {
	a.t.Helper()
	if err := os.WriteFile(filepath.Join(order.GetSandbox(), name), nil, 0o600); err != nil {
		a.t.Fatal(err)
	}
}
