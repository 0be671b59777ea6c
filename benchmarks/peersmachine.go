package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// A machine is a set of network, mount and PID namespaces with one cluster manager. It has no route to other hosts, and all
// its processes end with it. A companion in the machine is the manager's client.

// machineScript is process 1 of a machine. The shell also reaps orphans, so their CPU time is counted.
const machineScript = `set -e
mount -t proc proc /proc
mount -t tmpfs tmpfs /run
mkdir /run/cgroup
mount --rbind /sys/fs/cgroup /run/cgroup
mount -t sysfs sysfs /sys
mount --move /run/cgroup /sys/fs/cgroup
ip link set lo up
ip link add eth0 up type veth peer name eth1
ip link set eth1 up
ip address add ` + machineAddress + `/24 dev eth0
"$@"
exit`

const (
	machineAddress = "192.0.2.1"
	// fixedPort is the published port of a single instance, so that the client doesn't have to ask for it.
	fixedPort = 31000
)

// serverScript is the command of an instance. Its page has its version and a unique ID.
const serverScript = `trap exit TERM; read id < /proc/sys/kernel/random/uuid; echo "version $VERSION $id" > /index.html; /bin/busybox httpd -f -h / & wait`

type machineSettings struct {
	// Troupe is the binary to run; empty means Swarm.
	Troupe string
	// Images is a folder with busybox.tar. Cgroup is the parent of the containers' cgroups.
	Images, Dir, Cgroup string
}

// service is a web server behind published ports.
type service struct {
	Instances, Version int
	// Port is the port on the host; 0 gives each instance its own.
	Port int
	// Checked adds a health check, which runs every second.
	Checked bool
}

// surge is the number of instances that an update replaces at a time. New ones start before old ones stop.
func (s service) surge() int { return max(s.Instances/4, 1) }

// A manager is a cluster manager with at most one service.
type manager interface {
	// change creates or changes the service, and returns when the request is accepted.
	change(context.Context, service)
	// await waits until the last change is complete, and returns the published ports.
	await(context.Context, service) []int
	// remove deletes the service and waits until its instances have stopped.
	remove(context.Context)
	// runTasks runs `true` in n containers, and waits until all have finished.
	runTasks(ctx context.Context, n int)
	stop()
}

// A step is a request to the client in a machine.
type step struct {
	Action  string
	Service service       // for changeStep
	Tasks   int           // for tasksStep
	Window  time.Duration // for idleStep
}

const submitStep, crashStep, changeStep, removeStep, tasksStep, idleStep = "submit", "crash", "change", "remove", "tasks", "idle"

type stepResult struct {
	Took time.Duration
	// CPU is in ms, and includes work that continues after Took. Memory is in MB, and only measured by idleStep.
	CPU, Memory usage
}

// startMachine returns when the manager accepts services.
func startMachine(ctx context.Context, settings machineSettings) (machine *companion, stop func()) {
	command := exec.CommandContext(ctx, "sh", append([]string{"-c", machineScript, "sh"}, playMachine.line(settings)...)...)
	command.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNS}
	machine = playMachine.startAs(ctx, command)
	stop = func() {
		machine.stop()
		removeGroups(settings.Cgroup)
	}
	if err := machine.hear(new(string)); err != nil {
		stop()
		check(err)
	}
	return machine, stop
}

// removeGroups removes an empty cgroup with its descendants.
func removeGroups(name string) {
	for _, root := range append(must(filepath.Glob("/sys/fs/cgroup/*/"+name)), "/sys/fs/cgroup/"+name) {
		var groups []string
		filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.IsDir() {
				groups = append(groups, path)
			}
			return nil
		})
		for _, group := range slices.Backward(groups) {
			os.Remove(group)
		}
	}
}

var playMachine = newRole("machine", func(ctx context.Context, settings machineSettings) {
	start := startSwarm
	if settings.Troupe != "" {
		start = startServices
	}
	m := start(ctx, settings)
	defer m.stop()
	tell("ready")
	for steps := json.NewDecoder(os.Stdin); steps.More(); {
		var s step
		check(steps.Decode(&s))
		tell(s.run(ctx, m))
	}
})

// startProcess starts a daemon of the machine. Its output is written to NAME.log.
func (settings machineSettings) startProcess(name string, command *exec.Cmd) *daemon {
	d := &daemon{command: command, log: must(os.Create(filepath.Join(settings.Dir, name+".log")))}
	command.Stdout, command.Stderr = d.log, d.log
	check(command.Start())
	return d
}

func (s step) run(ctx context.Context, m manager) (r stepResult) {
	if s.Action == idleStep {
		before := cpuUsage(isOverhead)
		check(pause(ctx, s.Window))
		return stepResult{CPU: cpuUsage(isOverhead).since(before), Memory: memoryUsage(isOverhead)}
	}
	before := cpuUsage(isMeasured)
	switch s.Action {
	case submitStep:
		single := service{Instances: 1, Port: fixedPort}
		r.Took = timed(func() {
			m.change(ctx, single)
			awaitPage(ctx, fixedPort, func(string) bool { return true })
		})
		m.await(ctx, single)
	case crashStep:
		former, pid := awaitPage(ctx, fixedPort, func(string) bool { return true }), instanceProcess()
		r.Took = timed(func() {
			check(syscall.Kill(pid, syscall.SIGKILL))
			awaitPage(ctx, fixedPort, func(page string) bool { return page != former })
		})
	case changeStep:
		r.Took = timed(func() {
			m.change(ctx, s.Service)
			awaitInstances(ctx, s.Service, m.await(ctx, s.Service))
		})
		if n := len(instanceProcesses()); s.Service.Instances == 0 && n > 0 {
			check(fmt.Errorf("%d instances still run after scaling to 0", n))
		}
	case removeStep:
		m.remove(ctx)
	case tasksStep:
		r.Took = timed(func() { m.runTasks(ctx, s.Tasks) })
	}
	r.CPU = awaitCalm(ctx).since(before)
	return r
}

// awaitInstances waits until each instance answers with the expected version.
func awaitInstances(ctx context.Context, s service, ports []int) {
	pages := map[string]bool{}
	for _, port := range ports {
		pages[awaitPage(ctx, port, func(page string) bool { return strings.HasPrefix(page, fmt.Sprintf("version %d ", s.Version)) })] = true
	}
	if len(pages) != s.Instances {
		check(fmt.Errorf("%d instances answer, expected %d", len(pages), s.Instances))
	}
}

// awaitPage returns the first expected page at a published port.
func awaitPage(ctx context.Context, port int, isExpected func(page string) bool) (page string) {
	check(eventually(ctx, time.Millisecond, fmt.Sprint("an answer at port ", port), func() error {
		// A packet can be lost while rules change. TCP would repeat it only after a second.
		connection, err := net.DialTimeout("tcp4", fmt.Sprintf("%s:%d", machineAddress, port), 5*time.Millisecond)
		if err != nil {
			return err
		}
		defer connection.Close()
		connection.SetDeadline(time.Now().Add(250 * time.Millisecond))
		io.WriteString(connection, "GET / HTTP/1.0\r\n\r\n")
		response, _ := io.ReadAll(connection)
		if _, page, _ = strings.Cut(string(response), "\r\n\r\n"); !strings.HasPrefix(page, "version ") || !isExpected(page) {
			return fmt.Errorf("unexpected response %q", response)
		}
		return nil
	}))
	return page
}

// awaitCalm waits until the manager uses less than a tenth of a CPU, so that it doesn't slow down the next contender. It
// returns the CPU time used so far.
func awaitCalm(ctx context.Context) usage {
	const window, limit = 100 * time.Millisecond, 3 * time.Second
	used := cpuUsage(isMeasured)
	for began := time.Now(); time.Since(began) < limit; {
		check(pause(ctx, window))
		before := used
		if used = cpuUsage(isMeasured); used.since(before).total() < float64(window.Milliseconds())/10 {
			break
		}
	}
	return used
}
