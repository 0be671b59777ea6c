package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"github.com/troupe-project/troupe/cluster/loopback"
)

// patience is the timeout for each expected event.
const patience = 2 * time.Minute

// daemon is a process that serves HTTP on the loopback interface.
type daemon struct {
	address   string
	startup   time.Duration // from the start of the process until /health responds
	line      []string
	variables []string // added to the environment
	command   *exec.Cmd
	log       *os.File
}

// startDaemon runs a command with the additional flags --ip and --port. Its log is written to a file in dir.
func startDaemon(ctx context.Context, dir string, line []string, variables ...string) (*daemon, error) {
	port, err := loopback.FreePorts(1)
	if err != nil {
		return nil, err
	}
	return startDaemonAt(ctx, port, dir, line, variables...)
}

func startDaemonAt(ctx context.Context, port int, dir string, line []string, variables ...string) (*daemon, error) {
	log, err := os.CreateTemp(dir, "log-")
	if err != nil {
		return nil, err
	}
	d := &daemon{address: fmt.Sprintf("127.0.0.1:%d", port), log: log, variables: variables}
	d.line = append(line, "--ip=127.0.0.1", "--port="+strconv.Itoa(port))
	return d, d.restart(ctx)
}

// restart starts the process again after kill.
func (d *daemon) restart(ctx context.Context) error {
	d.command = exec.CommandContext(ctx, d.line[0], d.line[1:]...)
	d.command.Env = append(os.Environ(), d.variables...)
	d.command.Stdout, d.command.Stderr = d.log, d.log
	began := time.Now()
	if err := d.command.Start(); err != nil {
		return err
	}
	path := "/health"
	if d.line[1] == "chronos" {
		path = "/ping"
	}
	// A refused connection costs little, so that a short interval doesn't slow down the start.
	err := eventually(ctx, time.Millisecond, path, func() error {
		response, err := http.Get("http://" + d.address + path)
		if err != nil {
			return fmt.Errorf("%w; log: %s", err, d.tail())
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: %s", path, response.Status)
		}
		return nil
	})
	if d.startup = time.Since(began); err != nil {
		d.stop()
	}
	return err
}

// tail returns the end of the log.
func (d *daemon) tail() string {
	content, _ := os.ReadFile(d.log.Name())
	return string(content[max(0, len(content)-2000):])
}

func (d *daemon) pid() int { return d.command.Process.Pid }

// stop stops the process normally.
func (d *daemon) stop() { d.end(syscall.SIGTERM) }

// leave stops an agent and all of its tasks. After stop, tasks would wait for the next agent.
func (d *daemon) leave() { d.end(syscall.SIGUSR1) }

func (d *daemon) kill() { d.end(syscall.SIGKILL) }

func (d *daemon) end(signal os.Signal) {
	d.command.Process.Signal(signal)
	timer := time.AfterFunc(30*time.Second, func() { d.command.Process.Kill() })
	d.command.Wait()
	timer.Stop()
}

// gauge reads a value of /metrics/snapshot.
func (d *daemon) gauge(name string) (float64, error) {
	response, err := http.Get("http://" + d.address + "/metrics/snapshot")
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	snapshot := map[string]float64{}
	if err := json.NewDecoder(response.Body).Decode(&snapshot); err != nil {
		return 0, fmt.Errorf("read /metrics/snapshot: %w", err)
	}
	value, ok := snapshot[name]
	if !ok {
		return 0, fmt.Errorf("/metrics/snapshot has no %s", name)
	}
	return value, nil
}

// awaitGauge waits until a value of /metrics/snapshot is the expected one.
func (d *daemon) awaitGauge(ctx context.Context, name string, expected float64) error {
	return eventually(ctx, 10*time.Millisecond, fmt.Sprintf("%s %v", name, expected), func() error {
		value, err := d.gauge(name)
		if err == nil && value != expected {
			err = fmt.Errorf("value is %v; log: %s", value, d.tail())
		}
		return err
	})
}

// eventually repeats a check until it returns no error.
func eventually(ctx context.Context, interval time.Duration, what string, try func() error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		err := try()
		if err == nil {
			return nil
		}
		if ended := pause(ctx, interval); ended != nil {
			return fmt.Errorf("wait for %s: %w: %w", what, ended, err)
		}
	}
}

// pause waits for d, or returns the error of ctx if it ends earlier.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
