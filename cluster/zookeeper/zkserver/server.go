// Package zkserver runs real ZooKeeper servers from Debian's package zookeeper for tests and benchmarks. For speed, it
// disables syncing to disk, and allows session timeouts of 400 ms.
package zkserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/cluster/zookeeper"
)

// ErrEnded means that a server exited by itself.
var ErrEnded = errors.New("ZooKeeper has ended")

// server is a server process, which may be stopped.
type server struct {
	host    string
	port    int // for clients
	folder  string
	process *exec.Cmd
	exited  chan struct{}
}

func (s *server) address() string { return net.JoinHostPort(s.host, strconv.Itoa(s.port)) }

func (s *server) configure(id, servers int, members string, shortest time.Duration) error {
	config := fmt.Sprintf("tickTime=200\ninitLimit=25\nsyncLimit=10\ndataDir=%s\nadmin.enableServer=false\n"+
		"4lw.commands.whitelist=*\nmaxClientCnxns=0\nforceSync=no\npreAllocSize=64\n"+
		"minSessionTimeout=%d\nmaxSessionTimeout=60000\n", s.folder, cmp.Or(shortest, 400*time.Millisecond).Milliseconds())
	if servers == 1 {
		config += fmt.Sprintf("clientPort=%d\nclientPortAddress=%s\n", s.port, s.host)
	} else {
		config += "standaloneEnabled=false\n" + members
	}
	if err := os.MkdirAll(s.folder, 0o755); err != nil {
		return fmt.Errorf("make a folder for ZooKeeper: %w", err)
	}
	for name, content := range map[string]string{"zoo.cfg": config, "myid": strconv.Itoa(id)} {
		if err := os.WriteFile(filepath.Join(s.folder, name), []byte(content), 0o644); err != nil {
			return fmt.Errorf("configure ZooKeeper: %w", err)
		}
	}
	return nil
}

// Restart restarts a killed server with its data. Await waits until it is ready.
func (e *Ensemble) Restart(i int) error {
	s := e.servers[i]
	log, err := os.OpenFile(filepath.Join(s.folder, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return fmt.Errorf("open the log of ZooKeeper: %w", err)
	}
	defer log.Close()
	var line []string
	if e.enter != nil {
		line = e.enter(i)
	}
	line = append(line, "java", "-Xmx64m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
		"-cp", zookeeperJar+":"+loggerJar, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
		"-Dzookeeper.jmx.log4j.disable=true", "org.apache.zookeeper.server.quorum.QuorumPeerMain",
		filepath.Join(s.folder, "zoo.cfg"))
	s.process = exec.Command(line[0], line[1:]...)
	s.process.Stdout, s.process.Stderr = log, log
	s.process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	s.exited = make(chan struct{})
	here, err := os.Open(ownNetwork)
	if err != nil {
		return fmt.Errorf("start ZooKeeper: %w", err)
	}
	defer here.Close()
	started := make(chan error)
	go run(s.process, here, started, s.exited)
	if err := <-started; err != nil {
		return fmt.Errorf("start ZooKeeper: %w", err)
	}
	return nil
}

// ownNetwork is the network namespace of the thread that opens it.
const ownNetwork = "/proc/thread-self/ns/net"

// run runs a server's process in the given network namespace. The kernel kills the process when the thread that started
// it exits, so this thread must exist as long as the process.
func run(process *exec.Cmd, network *os.File, started chan<- error, exited chan<- struct{}) {
	defer close(exited)
	runtime.LockOSThread()
	wanted, err := os.Readlink(fmt.Sprint("/proc/thread-self/fd/", network.Fd()))
	if own, _ := os.Readlink(ownNetwork); own != wanted && err == nil {
		err = unix.Setns(int(network.Fd()), unix.CLONE_NEWNET) // without unlocking the thread, which must not be reused
	} else {
		defer runtime.UnlockOSThread()
	}
	if err == nil {
		err = process.Start()
	}
	started <- err
	if err == nil {
		process.Wait()
	}
}

// Await waits until a server is ready.
func (e *Ensemble) Await(ctx context.Context, i int) error {
	s := e.servers[i]
	for zookeeper.Mode(ctx, s.address()) == "" {
		select {
		case <-s.exited:
			log, _ := os.ReadFile(filepath.Join(s.folder, "log"))
			return fmt.Errorf("%w: %s:\n%s", ErrEnded, s.address(), log)
		case <-ctx.Done():
			return fmt.Errorf("ZooKeeper at %s does not serve: %w", s.address(), context.Cause(ctx))
		case <-time.After(20 * time.Millisecond):
		}
	}
	return nil
}

// Kill kills a server with SIGKILL.
func (e *Ensemble) Kill(i int) {
	s := e.servers[i]
	if s.process == nil || s.process.Process == nil {
		return
	}
	s.process.Process.Kill()
	<-s.exited
}

// Wipe deletes the data of a killed server.
func (e *Ensemble) Wipe(i int) error {
	if err := os.RemoveAll(filepath.Join(e.servers[i].folder, "version-2")); err != nil {
		return fmt.Errorf("wipe ZooKeeper's data: %w", err)
	}
	return nil
}

// Freeze suspends a server without closing its connections.
func (e *Ensemble) Freeze(i int) { e.servers[i].process.Process.Signal(syscall.SIGSTOP) }

// Thaw resumes a suspended server.
func (e *Ensemble) Thaw(i int) { e.servers[i].process.Process.Signal(syscall.SIGCONT) }
