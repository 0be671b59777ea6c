package csi

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/internal/command"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// managedDir contains a directory with the socket and the output of each managed plugin. Only root can write to it,
// because plugins receive secrets.
const managedDir = "/run/troupe-csi"

// Manager starts the plugins whose configuration contains a command. They run on the host, and continue when the agent
// stops, because containers use the mounts that they serve. The next agent takes them over.
type Manager struct {
	// WorkDir distinguishes the plugins of several agents on a host.
	WorkDir string
	// AgentID returns the agent's ID, which plugins get as MESOS_AGENT_ID.
	AgentID func() string
	// Place moves a process out of the agent's systemd service; optional.
	Place func(pid int) error
	Log   zerolog.Logger

	processes sync.Map // of *process, by the type of the plugin
}

// process is the process of a managed plugin.
type process struct {
	sync.Mutex // held while the plugin starts
	// logged is the ID of the process whose log is limited.
	logged int
}

// managed is a container in a plugin's configuration.
type managed struct {
	Services  []string
	Command   json.RawMessage
	Container json.RawMessage
}

// program returns the command that runs the node service, or nil.
func (p *Plugin) program() (*mesos.CommandInfo, error) {
	at := slices.IndexFunc(p.Containers, func(m managed) bool { return slices.Contains(m.Services, "NODE_SERVICE") })
	if at < 0 {
		return nil, nil
	}
	if p.Containers[at].Container != nil {
		return nil, errors.New("plugins can't run in a container; leave out 'container'")
	}
	info := &mesos.CommandInfo{}
	if err := codec.UnmarshalJSON(p.Containers[at].Command, info); err != nil {
		return nil, fmt.Errorf("command: %w", err)
	}
	return info, nil
}

// Find reads the configuration of the plugin with this type and starts it if necessary. If its command has changed, a
// running plugin is replaced only if replace is set, because its mounts can stop working.
func (m *Manager) Find(ctx context.Context, directory, kind string, replace bool) (*Plugin, error) {
	plugin, err := Find(directory, kind, m.Log)
	if err != nil || plugin.socket != "" {
		return plugin, err
	}
	value, _ := m.processes.LoadOrStore(kind, &process{})
	current := value.(*process)
	current.Lock()
	defer current.Unlock()
	if err := m.start(ctx, plugin, replace); err != nil {
		return nil, fmt.Errorf("start the CSI plugin '%s': %w", kind, err)
	}
	if running := plugin.Process(); running != 0 && running != current.logged {
		current.logged = running
		go limitLog(plugin.log(), running)
	}
	return plugin, nil
}

// start starts the plugin unless it is running, with the same command or without permission to replace it.
func (m *Manager) start(ctx context.Context, p *Plugin, replace bool) error {
	name := sha256.Sum256([]byte(m.WorkDir + "\x00" + p.Type + "\x00" + p.Name))
	directory := filepath.Join(managedDir, hex.EncodeToString(name[:8]))
	p.socket = filepath.Join(directory, "socket")
	info, err := p.program()
	if err != nil {
		return err
	}
	configuration, err := codec.MarshalJSON(info)
	if err != nil {
		return err
	}
	record := filepath.Join(directory, "command.json")
	if running := p.Process(); running != 0 {
		if former, err := os.ReadFile(record); err == nil && bytes.Equal(former, configuration) {
			return nil
		}
		if !replace {
			m.Log.Info().Str("plugin", p.Type).Msg("the CSI plugin continues with its former command while its volumes are in use")
			return nil
		}
		if err := p.Stop(ctx); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(directory, 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(record, configuration, 0o600); err != nil {
		return err
	}
	os.Remove(p.socket) // of a plugin that exited
	return m.run(ctx, p, info)
}

// run starts the program and waits for its socket.
func (m *Manager) run(ctx context.Context, p *Plugin, info *mesos.CommandInfo) error {
	environment, err := command.Environment(info.GetEnvironment())
	if err != nil {
		return err
	}
	environment = append(environment, "CSI_ENDPOINT=unix://"+p.socket, "MESOS_AGENT_ID="+m.AgentID())
	path, arguments, err := command.Program(info, environment)
	if err != nil {
		return err
	}
	output, err := os.OpenFile(p.log(), os.O_CREATE|os.O_TRUNC|os.O_WRONLY|os.O_APPEND, 0o600) // limitLog needs O_APPEND.
	if err != nil {
		return err
	}
	defer output.Close()
	program := &exec.Cmd{Path: path, Args: arguments, Env: environment, Dir: "/", Stdout: output, Stderr: output, SysProcAttr: &syscall.SysProcAttr{Setsid: true}}
	if err := program.Start(); err != nil {
		return err
	}
	if m.Place != nil {
		if err := m.Place(program.Process.Pid); err != nil {
			m.Log.Warn().Err(err).Str("plugin", p.Type).Msg("the CSI plugin stops together with the agent")
		}
	}
	exited := make(chan error, 1)
	go func() {
		err := program.Wait()
		exited <- fmt.Errorf("the program exited: %w", cmp.Or(err, errors.New("exit status 0")))
		m.Log.Warn().Err(err).Str("plugin", p.Type).Msg("a CSI plugin exited; it is started again when a volume needs it")
	}()
	ctx, cancel := context.WithTimeoutCause(ctx, time.Minute, errors.New("no socket at CSI_ENDPOINT after a minute"))
	defer cancel()
	for p.Process() == 0 {
		select {
		case <-time.After(20 * time.Millisecond):
			continue
		case err = <-exited:
		case <-ctx.Done():
			err = context.Cause(ctx)
			syscall.Kill(-program.Process.Pid, syscall.SIGKILL)
		}
		const longest = 2000
		text, _ := os.ReadFile(p.log())
		return fmt.Errorf("%w: %s", err, strings.TrimSpace(string(text[max(0, len(text)-longest):])))
	}
	return nil
}

// log returns the path of the file with the output of a managed plugin.
func (p *Plugin) log() string { return filepath.Join(filepath.Dir(p.socket), "log") }

// logLimit is the maximum size of a log in bytes. Logs are in memory, because managedDir is.
const logLimit = 4 << 20

// limitLog checks the size of a log every minute until the process has exited.
func limitLog(log string, running int) {
	for syscall.Kill(running, 0) == nil {
		rotateLog(log) // An error is retried after a minute.
		time.Sleep(time.Minute)
	}
}

// rotateLog moves the end of a log that is too large to another file. The plugin keeps the log open, so it can't be
// renamed.
func rotateLog(log string) error {
	file, err := os.OpenFile(log, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	if size, err := file.Seek(0, io.SeekEnd); err != nil || size <= logLimit {
		return err
	}
	end := make([]byte, logLimit)
	if _, err := file.Seek(-logLimit, io.SeekEnd); err != nil {
		return err
	}
	_, err = io.ReadFull(file, end)
	return errors.Join(err, os.WriteFile(log+".1", end, 0o600), file.Truncate(0))
}

// Stop stops a managed plugin, waits until it has exited, and removes its files.
func (p *Plugin) Stop(ctx context.Context) error {
	if !strings.HasPrefix(p.socket, managedDir) {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, 10*time.Second, errors.New("the plugin ignores SIGTERM"))
	defer cancel()
	for running := p.Process(); running != 0; running = p.Process() {
		syscall.Kill(running, syscall.SIGTERM)
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return os.RemoveAll(filepath.Dir(p.socket))
}

// Process returns the ID of the process that listens on the plugin's socket, or 0.
func (p *Plugin) Process() int {
	connection, err := net.Dial("unix", p.socket)
	if err != nil {
		return 0
	}
	defer connection.Close()
	raw, err := connection.(*net.UnixConn).SyscallConn()
	if err != nil {
		return 0
	}
	running := 0
	raw.Control(func(fd uintptr) {
		if peer, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); err == nil {
			running = int(peer.Pid)
		}
	})
	return running
}
