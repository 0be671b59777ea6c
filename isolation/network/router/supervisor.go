package router

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

// restartInterval is the minimum time between two starts of the process.
const restartInterval = 500 * time.Millisecond

// maxLogSize is the size above which a new process starts with an empty log.
const maxLogSize = 1 << 20

// lingerTime is how long a router outlasts its work. Starting it takes longer than starting a container, which would delay
// each of a series of jobs.
const lingerTime = 3 * time.Second

// isNeeded reports whether the process must run. A cluster without services leaves nothing on its hosts.
func (r *Router) isNeeded() bool { return r.hasWork() || r.lingers }

func (r *Router) hasWork() bool {
	return r.table.HasServices || len(r.table.Services) > 0 || r.table.CountOn(r.agentID) > 0 || len(r.attachments) > 0
}

// linger keeps the router until it has had no work for lingerTime.
func (r *Router) linger() {
	if r.hasWork() {
		r.lingers, r.lingerTimer = true, nil
		return
	}
	if !r.lingers || r.lingerTimer != nil {
		return
	}
	var timer *time.Timer
	timer = time.AfterFunc(lingerTime, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.lingerTimer == timer && r.ctx.Err() == nil {
			r.lingers, r.lingerTimer = false, nil
			r.stopIfUnneeded()
		}
	})
	r.lingerTimer = timer
}

// stopIfUnneeded makes supervise remove a router that has nothing to route. No change has to wait for it.
func (r *Router) stopIfUnneeded() {
	if r.linger(); r.isNeeded() {
		return
	}
	if r.process != nil {
		r.process.Close()
		r.dismissed = true
	}
	if r.correlation != 0 {
		r.notify(&local.TableApplied{Correlation: r.correlation})
		r.correlation = 0
	}
}

// supervise keeps a process running while it is needed, until the router is closed.
func (r *Router) supervise() {
	for r.awaitNeed() {
		began := time.Now()
		process, err := r.connect()
		if err == nil {
			process.receiveAll(r.fromProcess)
			err = errors.New("the process has exited; see " + r.options.Dir + logFile)
		}
		r.lastSession = time.Now()
		if failed := r.processEnded(err); failed && !r.pause(restartInterval-time.Since(began)) {
			return
		}
	}
}

// awaitNeed removes the router if it isn't needed, and waits until it is. It returns false when the router is closed.
func (r *Router) awaitNeed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.exists && !r.isNeeded() && r.ctx.Err() == nil {
		if r.process != nil {
			r.process.Close()
		}
		if err := r.inHost(func() error { return Remove(r.options.Dir) }); err != nil {
			r.options.Log.Error().Err(err).Msg("failed to remove the router")
		}
		r.exists, r.process, r.ofProcess = false, nil, nil
		r.report()
	}
	if !r.await(r.ctx, r.isNeeded) || r.ctx.Err() != nil {
		return false
	}
	r.exists = true
	return true
}

// connect returns a process that has the current state. It replaces one of another program or with other settings.
func (r *Router) connect() (*stream, error) {
	r.mu.Lock()
	process := r.process // that Open has found
	r.mu.Unlock()
	if process == nil {
		process, _ = dial(r.options.Dir)
	}
	isNew := process == nil || !r.isCurrent(process.peer.Pid)
	if isNew {
		if process != nil {
			process.kill()
		}
		err := r.startProcess()
		if err == nil {
			process, err = dial(r.options.Dir)
		}
		if err != nil {
			return nil, fmt.Errorf("start the process: %w", err)
		}
		r.options.Log.Info().Int("pid", process.peer.Pid).Msg("router started")
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.process = process; r.ctx.Err() != nil || !r.isNeeded() {
		process.Close()
	}
	r.send(&local.AttachContainers{Attachments: r.attachments}) // so that the first rules of a new process have the ports
	// Otherwise, the table of the process is at least as recent as the saved one.
	if (isNew || r.missed) && r.agentID != "" {
		r.missed = !r.send(&local.ApplyTable{AgentId: r.agentID, Change: r.table.Snapshot(), Correlation: r.correlation})
	}
	r.sendAttachments() // for containers that wait
	return process, nil
}

// processEnded reports whether the end is a failure.
func (r *Router) processEnded(err error) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	expected := r.dismissed || r.ctx.Err() != nil || !r.isNeeded()
	r.process, r.missed, r.dismissed = nil, true, false
	r.broadcast()
	if expected {
		return false
	}
	if r.ofProcess.GetError() != err.Error() {
		r.options.Log.Warn().Err(err).Msg("the router failed; restarting it")
	}
	r.ofProcess = &routing.RouterReport{Error: err.Error()}
	r.report()
	return true
}

func (r *Router) fromProcess(msg actors.Message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch msg := msg.(type) {
	case *local.ContainersAttached:
		r.attached = msg
		r.broadcast()
	case *local.RouterChanged:
		r.ofProcess = msg.Report
		r.report()
	case *local.TableApplied, *wire.PortProbed:
		r.notify(msg)
	}
}

// environment returns the variable with the settings of the process.
func (r *Router) environment() string {
	o := r.options
	s := settings{Dir: o.Dir, KeyFile: o.KeyFile, Endpoint: o.Endpoint, NameServers: o.NameServers, Transient: o.Transient, MTU: maxMTU, PublicKey: r.publicKey}
	r.inHost(func() error {
		s.MTU = tunnelMTU(o.Endpoint.Addr())
		return nil
	})
	s.Mounts, _ = os.Readlink("/proc/self/ns/mnt")
	_, err := os.Stat("/sys/module/wireguard")
	s.HasModule = err == nil
	text, _ := json.Marshal(s) // It can't fail.
	return settingsVariable + "=" + string(text)
}

// isCurrent reports whether a process is the same as one that this agent would start.
func (r *Router) isCurrent(pid int) bool {
	running, runningErr := os.Stat(fmt.Sprintf("/proc/%d/exe", pid))
	program, err := os.Stat(r.options.Program)
	environment, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
	return runningErr == nil && err == nil && os.SameFile(running, program) && bytes.HasPrefix(environment, []byte(r.environment()+"\x00"))
}

// startProcess returns when the process accepts connections. It then closes its output, to which it writes only an error.
func (r *Router) startProcess() error {
	if err := os.MkdirAll(r.options.Dir, 0o700); err != nil {
		return err
	}
	command := &exec.Cmd{
		Path: r.options.Program, Args: []string{"troupe-router"}, Env: []string{r.environment()}, Dir: "/", SysProcAttr: &syscall.SysProcAttr{Setsid: true},
	}
	if time.Since(r.lastSession) > sessionLifetime {
		command.Env = append(command.Env, noSessionsVariable+"=1")
	}
	if info, err := os.Stat(r.options.Dir + logFile); err == nil && info.Size() > maxLogSize {
		os.Remove(r.options.Dir + logFile)
	}
	if log, err := os.OpenFile(r.options.Dir+logFile, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600); err == nil { // The process also starts on a full disk.
		defer log.Close()
		command.Stderr = log
	}
	output, input, err := os.Pipe()
	if err != nil {
		return err
	}
	defer output.Close()
	command.Stdout = input
	if err := errors.Join(r.inHost(command.Start), input.Close()); err != nil {
		return err
	}
	go command.Wait()
	if r.options.Place != nil {
		if err := r.options.Place(command.Process.Pid); err != nil {
			r.options.Log.Warn().Err(err).Msg("systemd may kill the router when this agent stops")
		}
	}
	output.SetReadDeadline(time.Now().Add(joinTimeout))
	problem, err := io.ReadAll(output)
	if err == nil && len(problem) > 0 {
		err = errors.New(string(bytes.TrimSpace(problem)))
	}
	if err != nil {
		command.Process.Kill()
	}
	return err
}

// inHost calls do in the network of the host.
func (r *Router) inHost(do func() error) error {
	if r.options.HostNetwork == "" {
		return do()
	}
	return host.RunInNetwork(r.options.HostNetwork, do)
}

// Remove ends the router in a directory, if there is one, and removes its interfaces, routes and rules from the host.
func Remove(dir string) error {
	if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if process, err := dial(dir); err == nil {
		process.kill()
	}
	lock, err := host.Lock(dir) // The process holds it until it has exited.
	for end := time.Now().Add(joinTimeout); errors.Is(err, host.ErrInUse) && time.Now().Before(end); {
		lock, err = host.Lock(dir)
	}
	if err != nil {
		return fmt.Errorf("stop the router: %w", err)
	}
	defer lock.Close()
	return removeNamespace(dir)
}
