package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/troupe-project/troupe/cmd/chaos/internal/world"
)

// process is a program on a host. It can be stopped and started again.
type process struct {
	name string
	host *world.Host
	line []string
	env  []string
	log  string      // file
	disk *world.Disk // nil if the process doesn't have its own
	// ended is called if the process exits by itself.
	ended func(string)

	mu      sync.Mutex
	command *exec.Cmd
	exited  chan struct{}
	frozen  bool
	killed  bool
	mayEnd  bool
}

// start starts the program, always with the same command line.
func (p *process) start() error {
	log, err := os.OpenFile(p.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return fmt.Errorf("open the log of %s: %w", p.name, err)
	}
	defer log.Close()
	line := append(p.host.Enter(), p.line...)
	command := exec.Command(line[0], line[1:]...)
	command.Env = append(os.Environ(), p.env...)
	command.Stdout, command.Stderr = log, log
	if err := command.Start(); err != nil {
		return fmt.Errorf("start %s: %w", p.name, err)
	}
	exited := make(chan struct{})
	p.mu.Lock()
	defer p.mu.Unlock()
	p.command, p.exited, p.killed, p.frozen = command, exited, false, false
	go func() {
		command.Wait()
		p.mu.Lock()
		defer p.mu.Unlock()
		if !p.killed && !p.mayEnd {
			p.ended(fmt.Sprintf("%s exited unexpectedly: %s; see %s", p.name, command.ProcessState, filepath.Base(p.log)))
		}
		p.killed = true
		close(exited)
	}()
	return nil
}

// runs reports whether the process is running and not frozen.
func (p *process) runs() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.command != nil && !p.killed && !p.frozen
}

// stop terminates the process with a signal, and waits until it has exited.
func (p *process) stop(with syscall.Signal) {
	p.mu.Lock()
	if p.command == nil || p.killed {
		p.mu.Unlock()
		return
	}
	p.killed, p.frozen = true, false
	p.command.Process.Signal(with)
	p.command.Process.Signal(syscall.SIGCONT) // A frozen process doesn't handle signals.
	exited := p.exited
	p.mu.Unlock()
	<-exited
}

// kill sends SIGKILL.
func (p *process) kill() { p.stop(syscall.SIGKILL) }

func (p *process) freeze() { p.suspend(syscall.SIGSTOP, true) }
func (p *process) thaw()   { p.suspend(syscall.SIGCONT, false) }

func (p *process) suspend(with syscall.Signal, frozen bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.command != nil && !p.killed {
		p.command.Process.Signal(with)
		p.frozen = frozen
	}
}

// allowExit sets whether the process may exit by itself.
func (p *process) allowExit(may bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mayEnd = may
}

// restartIfExited starts the process if it has exited.
func (p *process) restartIfExited() error {
	p.mu.Lock()
	gone := p.killed
	p.mu.Unlock()
	if !gone {
		return nil
	}
	return p.start()
}
