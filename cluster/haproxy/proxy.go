package haproxy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/messages/pattern"
)

// Proxy is an HAProxy instance and its configuration file. HAProxy consists of a permanent master process and its
// workers. At a reload, a new worker takes over the sockets of the previous one, which exits after its last request. No
// connection is refused meanwhile.
type Proxy struct {
	program, command string
	file             File
	log              zerolog.Logger
	loaded           Configuration // the last configuration that HAProxy accepted
	reloaded         time.Time
	watched          int      // process ID of the master
	ended            chan int // receives the process ID when HAProxy exits; the next Load starts it again
}

// NewProxy returns the Proxy for a configuration file. If command is set, another program manages HAProxy, and this
// shell command makes it reload the file. Otherwise HAProxy runs as a child process.
func NewProxy(program string, file File, command string, log zerolog.Logger) *Proxy {
	return &Proxy{program: program, file: file, command: command, log: log, ended: make(chan int, 1)}
}

var programVersion = pattern.Of(`version ([0-9]+)\.([0-9]+)`)

// CheckVersion returns an error if the program is not an HAProxy version that supports the balancer's configuration.
func CheckVersion(ctx context.Context, program string) error {
	output, err := exec.CommandContext(ctx, program, "-v").CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s -v: %w", program, err)
	}
	match := programVersion().FindSubmatch(output)
	if match == nil {
		return nil // A custom build has its own version format.
	}
	major, _ := strconv.Atoi(string(match[1]))
	minor, _ := strconv.Atoi(string(match[2]))
	if major < 2 || major == 2 && minor < 4 {
		return fmt.Errorf("%s is HAProxy %d.%d; expected 2.4 or later", program, major, minor)
	}
	return nil
}

// startTimeout limits the time for HAProxy to read its configuration, and stopTimeout the time to finish its last
// requests.
const (
	startTimeout = time.Minute
	stopTimeout  = 30 * time.Second
)

// Load applies a configuration. If HAProxy rejects it, nothing changes. If only servers have changed, they are updated
// at run time without a reload. Reloads are rate-limited, because each leaves a process behind until its last
// connection closes. Load then returns a delay, after which it must be called again.
func (p *Proxy) Load(ctx context.Context, c Configuration) (again time.Duration, err error) {
	running := worker{p.file.admin()}
	shape := running.shape()
	if shape == c.Shape {
		err := running.update(ctx, c.Pools)
		if !errors.Is(err, errShape) {
			return 0, errors.Join(err, p.keep(ctx, c)) // Even if the disk is full, HAProxy continues.
		}
		p.log.Warn().Err(err).Msg("failed to update servers at run time, reloading HAProxy")
	} else if again = p.pause(); again > 0 && shape == p.loaded.Shape {
		return again, running.update(ctx, common(p.loaded.Pools, c.Pools))
	} else if again > 0 && p.command != "" {
		return again, nil // HAProxy may still be reading the previous configuration.
	}
	if shape == "" && p.command != "" && c.Text == p.loaded.Text {
		return 0, nil // HAProxy accepts no commands from the balancer, and has already loaded this configuration.
	}
	return 0, p.replace(ctx, c)
}

// common returns the servers of backends whose other settings have not changed.
func common(loaded, wanted map[string]pool) map[string]pool {
	pools := map[string]pool{}
	for name, one := range wanted { // any order: into a map
		if before, isThere := loaded[name]; isThere && before.form == one.form && before.sticky == one.sticky {
			pools[name] = one
		}
	}
	return pools
}

// pause returns the minimum time until the next reload: one second for each HAProxy process.
func (p *Proxy) pause() time.Duration {
	const longest = 30
	answer, _ := ask(p.file.master(), "show proc") // Without a response, another program manages HAProxy.
	return time.Until(p.reloaded.Add(time.Duration(min(max(len(parseMaster(answer).workers), 1), longest)) * time.Second))
}

// write writes a configuration to a temporary file and returns its path.
func (p *Proxy) write(c Configuration) (string, error) {
	written := p.file.draft()
	return written, os.WriteFile(written, []byte(c.Text), 0o640) // The configuration contains passwords.
}

// keep updates the configuration file, so that HAProxy has the current servers after a restart.
func (p *Proxy) keep(ctx context.Context, c Configuration) error {
	if c.Text == p.loaded.Text {
		return nil
	}
	written, err := p.write(c)
	if err != nil {
		return err
	}
	if err := os.Rename(written, string(p.file)); err != nil {
		return err
	}
	p.loaded = c
	if p.watched != 0 || p.command != "" {
		return nil
	}
	answer, err := ask(p.file.master(), "show proc")
	if err != nil {
		return p.start(ctx)
	}
	p.watch(parseMaster(answer).pid) // HAProxy was started before this process.
	return nil
}

// replace reloads HAProxy with a new configuration after validating it.
func (p *Proxy) replace(ctx context.Context, c Configuration) error {
	written, err := p.write(c)
	if err != nil {
		return err
	}
	if err := p.check(ctx, written); err != nil {
		return err
	}
	if err := os.Rename(written, string(p.file)); err != nil {
		return err
	}
	p.loaded = Configuration{} // until HAProxy has loaded it
	if err := p.reload(ctx); err != nil {
		return err
	}
	p.loaded, p.reloaded = c, time.Now()
	return nil
}

// check validates the configuration in a file with HAProxy.
func (p *Proxy) check(ctx context.Context, file string) error {
	output, err := exec.CommandContext(ctx, p.program, "-c", "-f", file).CombinedOutput()
	if _, isStatus := errors.AsType[*exec.ExitError](err); isStatus && ctx.Err() == nil {
		return &refusedError{file, string(bytes.TrimSpace(output))}
	}
	return err
}

func (p *Proxy) reload(ctx context.Context) error {
	if p.command != "" {
		if output, err := exec.CommandContext(ctx, "/bin/sh", "-c", p.command).CombinedOutput(); err != nil {
			return fmt.Errorf("flag --command: %w: %s", err, bytes.TrimSpace(output))
		}
		return nil
	}
	before, err := ask(p.file.master(), "show proc")
	if _, noSocket := os.Stat(p.file.admin()); err != nil || noSocket != nil { // A reload doesn't restore a deleted socket.
		return p.start(ctx)
	}
	if _, err := ask(p.file.master(), "reload"); err != nil && !errors.Is(err, syscall.ECONNRESET) {
		return err
	}
	return p.await(ctx, nil, func(now master) bool { return now.reloads > parseMaster(before).reloads })
}

// start starts HAProxy so that it continues if this process is killed. The next process finds it through its socket. If
// the socket was deleted, a new HAProxy replaces the unreachable one.
func (p *Proxy) start(ctx context.Context) error {
	arguments := []string{"-W", "-S", p.file.master() + ",mode,600", "-p", p.file.pid(), "-f", string(p.file)}
	if pid := p.lost(); pid != "" {
		arguments = append(arguments, "-sf", pid)
	}
	command := exec.Command(p.program, arguments...)
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Otherwise Ctrl-C in a terminal would stop HAProxy before its last requests.
	log := proxyLog{p.log}
	command.Stdout, command.Stderr, command.WaitDelay = log, log, time.Second
	if err := command.Start(); err != nil {
		return err
	}
	p.watch(command.Process.Pid)
	ended := make(chan error, 1)
	go func() { ended <- command.Wait() }()
	return p.await(ctx, ended, func(now master) bool {
		if now.pid != command.Process.Pid {
			return false
		}
		_, notYet := ask(p.file.admin(), "show info") // Since HAProxy 3.1, the master responds before its worker listens.
		return notYet == nil
	})
}

// lost returns the process ID of a running HAProxy with this file, or "".
func (p *Proxy) lost() string {
	if answer, err := ask(p.file.master(), "show proc"); err == nil {
		return strconv.Itoa(parseMaster(answer).pid)
	}
	content, err := os.ReadFile(p.file.pid())
	if err != nil {
		return ""
	}
	pid := strings.TrimSpace(string(content))
	if line, err := os.ReadFile(filepath.Join("/proc", pid, "cmdline")); err != nil || !slices.Contains(strings.Split(string(line), "\x00"), string(p.file)) {
		return "" // The ID may have been reused by another process.
	}
	return pid
}

// await waits for a master with the given property.
func (p *Proxy) await(ctx context.Context, ended <-chan error, isNew func(master) bool) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	ticker := time.NewTicker(10 * time.Millisecond)
	defer ticker.Stop()
	for {
		answer, err := ask(p.file.master(), "show proc")
		if now := parseMaster(answer); err == nil && now.pid != 0 && isNew(now) {
			if now.failed {
				return errors.New("HAProxy couldn't load the new configuration and continues with the previous one; see its log")
			}
			p.watch(now.pid)
			return nil
		}
		select {
		case <-ticker.C:
		case err := <-ended:
			return fmt.Errorf("HAProxy failed to start: %w; see its log", err)
		case <-ctx.Done():
			return fmt.Errorf("HAProxy doesn't respond: %w", ctx.Err())
		}
	}
}

// watch notifies ended when the master with this process ID exits. The ID doesn't change at a reload.
func (p *Proxy) watch(pid int) {
	if p.watched == pid {
		return
	}
	p.watched = pid
	go func() {
		if process, err := unix.PidfdOpen(pid, 0); err == nil {
			for err = unix.EINTR; errors.Is(err, unix.EINTR); {
				_, err = unix.Poll([]unix.PollFd{{Fd: int32(process), Events: unix.POLLIN}}, -1)
			}
			unix.Close(process)
		}
		p.ended <- pid
	}()
}

// Stop stops HAProxy after its last requests, or after a timeout. It first waits for a reload to finish, because
// HAProxy would otherwise ignore the signal or abort all requests. This includes an HAProxy that an earlier process has
// started.
func (p *Proxy) Stop() {
	if p.command != "" {
		return
	}
	serving, _ := strconv.Atoi(p.lost()) // It differs from the watched one until that has replaced it.
	for _, pid := range slices.Compact([]int{p.watched, serving}) {
		if pid != 0 {
			p.stopProcess(pid)
		}
	}
}

func (p *Proxy) stopProcess(pid int) {
	var asked time.Time
	for end := time.Now().Add(stopTimeout); syscall.Kill(pid, 0) == nil; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			syscall.Kill(pid, syscall.SIGTERM)
			return
		}
		_, err := ask(p.file.master(), "show proc")
		if time.Since(asked) > time.Second && (err == nil || errors.Is(err, fs.ErrNotExist)) {
			syscall.Kill(pid, syscall.SIGUSR1)
			asked = time.Now()
		}
	}
}

// master is the state that HAProxy's master process reports.
type master struct {
	pid, reloads int
	failed       bool     // the last reload failed
	workers      []string // process IDs of those that still serve requests
}

// parseMaster parses a line such as `8597  master  2 [failed: 1]  0d00h00m08s  2.6.12`. HAProxy 2.4 has an additional
// column before the reloads.
func parseMaster(answer string) (m master) {
	reloads := 2
	if strings.Contains(answer, "<relative PID>") {
		reloads = 3
	}
	for line := range strings.Lines(answer) {
		if fields := strings.Fields(line); len(fields) > reloads && fields[1] == "master" {
			m.pid, _ = strconv.Atoi(fields[0])
			m.reloads, _ = strconv.Atoi(fields[reloads])
			m.failed = strings.Contains(line, "[failed: ") && !strings.Contains(line, "[failed: 0]")
		} else if len(fields) > 1 && fields[1] == "worker" {
			m.workers = append(m.workers, fields[0])
		}
	}
	return m
}

// servePages serves the pages of marathon-lb that HAProxy itself doesn't have, until ctx ends. If it fails, only these
// pages are missing.
func (b *Balancer) servePages(ctx context.Context) {
	socket := make([]byte, len(syscall.RawSockaddrUnix{}.Path)) // HAProxy pads names with zeros.
	copy(socket, "@"+b.File.pages())
	listener, err := (&net.ListenConfig{}).Listen(ctx, "unix", string(socket))
	if err != nil {
		b.Log.Warn().Err(err).Msg("failed to serve " + PIDsPath)
		return
	}
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if _, err := os.Stat(b.File.master()); err != nil || request.URL.Path != PIDsPath {
			http.NotFound(w, request) // HAProxy is managed by another program.
			return
		}
		answer, err := ask(b.File.master(), "show proc")
		for err != nil && request.Context().Err() == nil { // It doesn't respond while it reads a configuration.
			time.Sleep(10 * time.Millisecond)
			answer, err = ask(b.File.master(), "show proc")
		}
		master := parseMaster(answer)
		fmt.Fprint(w, master.pid)
		for _, pid := range master.workers {
			fmt.Fprint(w, " ", pid)
		}
	})}
	context.AfterFunc(ctx, func() { server.Close() })
	server.Serve(listener)
}

// proxyLog receives the log of HAProxy. Alerts are errors, and warnings refer to the configuration.
type proxyLog struct{ zerolog.Logger }

// routine are messages that HAProxy logs whenever a server is added or removed, and for each of its ports at every
// reload.
var routine = []string{
	"New server registered", "leaving forced maintenance", "going DOWN for maintenance", "Server deleted", "now enters maintenance",
	" stopped (cumulated conns", "haproxy version is", "path to executable is",
}

func (l proxyLog) Write(said []byte) (int, error) {
	for line := range strings.Lines(string(said)) {
		if slices.ContainsFunc(routine, func(part string) bool { return strings.Contains(line, part) }) {
			continue
		}
		level := zerolog.InfoLevel
		if strings.Contains(line, "[ALERT]") || strings.Contains(line, "[EMERG]") {
			level = zerolog.ErrorLevel
		}
		l.WithLevel(level).Str("from", "haproxy").Msg(strings.TrimSpace(line))
	}
	return len(said), nil
}
