package isolators

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/isolation/check"
	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/containertest"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
	"github.com/troupe-project/troupe/messages/rights"
)

// The user of a task is one of the host if it exists there, otherwise one of the image. It owns the sandbox. Root has no
// other name than those that ACLs know.
func TestUserOfDefinition(t *testing.T) {
	t.Parallel()
	e := newBuiltInEngine(t)
	image := e.registry.Push("user:1", testImage(t, v1.Config{User: "app", Cmd: []string{"sh", "-c", "echo $(id -u) $(id -G) >/dev/stdout; : >$MESOS_SANDBOX/new"}}))
	for i, test := range []struct{ user, parameter, want string }{
		{"1000:2000", "", "1000 2000\n"},
		{"1000", "", "1000 0\n"},
		{"app", "", "1500 1500 1502\n"},
		{"app:video", "", "1500 1502\n"},
		{"0:0", "", "0 0\n"},
		{"nobody", "", "65534 65534\n"},
		{"root", "", "1500 1500 1502\n"},
		{"root", "user=toor", "0 0\n"},
		{"missing", "", "user 'missing' exists neither on this host nor in the image"},
		{"toor", "", "user 'toor' of the image is root"},
		{"00", "", "user '00' of the image is root"},
		{"app", "user=root", "remove one of them"},
		{"nobody", "user=nobody", "requires a task of root"},
	} {
		order := dockerOrder(e.Work, string(rune('a'+i)), image, strings.Fields(test.parameter)...)
		order.User, order.Command.User = test.user, &test.user
		ended, err := e.Start(order)
		if err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%v: %v", test, err)
		} else if err == nil && (containertest.Await(t, ended).GetWaitStatus() != 0 || outputOf(order, "stdout") != test.want) {
			t.Errorf("%v: the container wrote %q and %q", test, outputOf(order, "stdout"), outputOf(order, "stderr"))
		}
	}
}

// A shell command keeps the init process, which has no capabilities and reaps orphans. All processes get the stop signal.
func TestShellCommandKeepsInit(t *testing.T) {
	t.Parallel()
	e := newBuiltInEngine(t)
	order := dockerOrder(e.Work, "shell", e.registry.Push("shell:1", testImage(t, v1.Config{StopSignal: "SIGUSR1"})))
	order.Command = &mesos.CommandInfo{Value: new(`test $$ != 1 && grep -E 'Cap(Prm|Eff|Bnd)' /proc/1/status | cut -f2 | sort -u
		sh -c 'trap "echo stopped; exit" USR1; echo ready; while :; do sleep 0.1; done'; echo next`)}
	ended, err := e.Start(order)
	if err != nil {
		t.Fatal(err)
	}
	awaitOutput(t, order, "ready")
	if err := e.Kill(order.GetContainerId(), syscall.SIGTERM, true); err != nil {
		t.Fatal(err)
	}
	containertest.Await(t, ended)
	if got := outputOf(order, "stdout"); got != "0000000000000000\nready\nstopped\n" {
		t.Errorf("the container wrote %q", got)
	}
}

// A restarted agent knows the stop signal, the environment, the system call filter and the devices of a container.
func TestDockerSettingsSurviveRestart(t *testing.T) {
	t.Parallel()
	e := newBuiltInEngine(t)
	// Like PostgreSQL, the program loses its initial environment.
	program := []string{"env", "-i", "A=b", "/bin/sh", "-c", `trap "exit 7" QUIT; echo ready; while :; do /bin/sleep 0.1; done`}
	image := e.registry.Push("restart:1", testImage(t, v1.Config{Cmd: program, StopSignal: "QUIT", Env: []string{"OF=image"}}))
	device := filepath.Join(e.Work, "device")
	if err := syscall.Mknod(device, syscall.S_IFCHR|0o600, 60<<8); err != nil { // No driver has this number.
		t.Fatal(err)
	}
	order := dockerOrder(e.Work, "restart", image, "device="+device+":/dev/own:w")
	if _, err := e.Start(order); err != nil {
		t.Fatal(err)
	}
	awaitOutput(t, order, "ready")
	ended := e.restart(t, order)
	if err := e.Update(t.Context(), &local.UpdateContainer{ContainerId: order.GetContainerId(), Resources: order.GetResources()}); err != nil {
		t.Fatal(err)
	}
	got, _ := e.exec(t, order, "exec", `echo $OF; grep Seccomp: /proc/self/status; { (: >>/dev/own); (: </dev/own); } 2>&1 | sed 's/.*: //'`)
	if got != "image\nSeccomp:\t2\nNo such device or address\nOperation not permitted\n" {
		t.Errorf("the command wrote %q", got)
	}
	if err := e.Kill(order.GetContainerId(), syscall.SIGTERM, true); err != nil {
		t.Fatal(err)
	}
	if end := containertest.Await(t, ended); end.GetWaitStatus() != 7<<8 {
		t.Errorf("%v, want the exit status 7", end)
	}
}

// As in Docker, checks have the initial user and capabilities of a container whose entry point has switched to another user.
func TestChecksKeepInitialUser(t *testing.T) {
	t.Parallel()
	e := newBuiltInEngine(t)
	const rights = "grep -E '^(Uid|Gid|Groups|Cap|NoNew|Seccomp:)' /proc/self/status"
	program := []string{"sh", "-c", rights + " >/initial; chmod 400 /initial; exec busybox su app -c 'id -u; exec sleep 1000'"}
	order := dockerOrder(e.Work, "switch", e.registry.Push("switch:1", testImage(t, v1.Config{Cmd: program})), "cap-drop=NET_RAW")
	if _, err := e.Start(order); err != nil {
		t.Fatal(err)
	}
	awaitOutput(t, order, "1500")
	e.restart(t, order)
	compare := &mesos.CommandInfo{Value: new(rights + " | busybox diff /initial -")}
	if got := runCheck(e, order, compare, hosttest.Patience); got.GetExitStatus() != 0 || got.GetError() != "" || got.GetTimedOut() {
		t.Errorf("%v: %s", got, outputOf(order, "checks.log"))
	}
}

// If the program of the image is process 1, checks and other commands leave it neither orphans nor zombies, however they end.
func TestCommandsLeaveNoZombies(t *testing.T) {
	t.Parallel()
	e := newBuiltInEngine(t)
	order := dockerOrder(e.Work, "lazy", e.registry.Push("lazy:1", testImage(t, v1.Config{Cmd: []string{"sleep", "1000"}})))
	order.User, order.Command.User = "1000:1000", new("1000:1000")
	if _, err := e.Start(order); err != nil {
		t.Fatal(err)
	}
	const orphans = "(true &); (sleep 1000 &); (setsid sleep 1000 &); "
	for script, want := range map[string]int32{orphans + "exit 3": 3 << 8, orphans + "kill -TERM $$": int32(syscall.SIGTERM)} {
		if _, status := e.exec(t, order, "exec", script); status != want {
			t.Errorf("exec %q: wait status %d, want %d", script, status, want)
		}
		if got := runCheck(e, order, &mesos.CommandInfo{Value: &script}, hosttest.Patience); got.GetExitStatus() != want || got.GetError() != "" {
			t.Errorf("check %q: %v, want the wait status %d", script, got, want)
		}
	}
	const hangs = orphans + "trap '' TERM; echo hangs; sleep 1000"
	if got := runCheck(e, order, &mesos.CommandInfo{Value: new(hangs)}, 500*time.Millisecond); !got.GetTimedOut() {
		t.Errorf("%v, want a timeout", got)
	}
	session := e.join(t, order, "destroyed", hangs)
	e.Output(t.Context(), session, func(*agentv1.ProcessIO) error { e.Destroy(session); return nil })

	status, _ := e.Status(order.GetContainerId())
	first := int(status.GetExecutorPid())
	hosttest.Eventually(t, "only process 1 remains", func() error {
		if children := process.Descendants(first); len(children) > 0 {
			t.Fatalf("process 1 has inherited %v", children)
		}
		if all := host.Glob(fmt.Sprintf("/proc/%d/root/proc", first), "[0-9]*"); len(all) != 1 {
			return fmt.Errorf("processes: %v", all)
		}
		return nil
	})
}

// join starts a shell command in a container.
func (e *builtInEngine) join(t *testing.T, in *local.LaunchContainer, name, script string) *mesos.ContainerID {
	t.Helper()
	id := &mesos.ContainerID{Value: &name, Parent: in.GetContainerId()}
	if err := e.Join(&local.LaunchContainer{ContainerId: id, Command: &mesos.CommandInfo{Value: &script}}); err != nil {
		t.Fatal(err)
	}
	return id
}

// exec runs a shell command in a container, and returns its output and its wait status.
func (e *builtInEngine) exec(t *testing.T, in *local.LaunchContainer, name, script string) (string, int32) {
	t.Helper()
	id := e.join(t, in, name, script)
	var output strings.Builder
	if err := e.Output(t.Context(), id, func(io *agentv1.ProcessIO) error { output.Write(io.GetData().GetData()); return nil }); err != nil {
		t.Fatal(err)
	}
	end, err := e.Await(t.Context(), id)
	if err == nil {
		err = e.Remove(id)
	}
	if err != nil {
		t.Fatal(err)
	}
	return output.String(), end.GetWaitStatus()
}

// answers passes the responses of an adapter to a channel.
type answers struct {
	actors.Messenger
	sent chan actors.Message
}

func (a answers) Send(_ actors.PID, msg actors.Message) { a.sent <- msg }

// runCheck runs a command check in a container, like an executor.
func runCheck(containers check.Containers, in *local.LaunchContainer, command *mesos.CommandInfo, timeout time.Duration) *local.CheckCompleted {
	executor := answers{sent: make(chan actors.Message, 1)}
	paused := func(*mesos.ContainerID, time.Time) bool { return false }
	check.NewAdapter(containers, paused).Receive(executor, actors.PID{}, &local.RunCheck{
		ContainerId: in.GetContainerId(), Sandbox: in.GetSandbox(), User: in.GetUser(), TimeoutNanos: int64(timeout),
		Probe: &local.RunCheck_Command{Command: command},
	})
	return (<-executor.sent).(*local.CheckCompleted)
}

// A confined task starts only if the agent isolates its files, processes, devices and network.
func TestConfinedNeedsIsolators(t *testing.T) {
	t.Parallel()
	e := newBuiltInEngine(t)
	image := e.registry.Push("confined:1", testImage(t, v1.Config{Cmd: []string{"true"}}))
	all := e.isolators(t)
	for i, missing := range []string{"filesystem/linux", "namespaces/pid", "cgroups/devices", "network/cni"} {
		agent := containertest.New(t, slices.DeleteFunc(slices.Clone(all), func(i container.Isolator) bool { return i.Name() == missing })...)
		order := dockerOrder(agent.Work, fmt.Sprint("confined", i), image)
		order.Container.Docker.Network = mesos.ContainerInfo_DockerInfo_BRIDGE.Enum()
		order.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(rights.ConfinedLabel), Value: new("true")}}}
		if _, err := agent.Start(order); err == nil || !strings.Contains(err.Error(), "requires the "+missing+" isolator") {
			t.Errorf("without %s: %v", missing, err)
		}
	}
}
