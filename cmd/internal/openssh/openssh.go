// Package openssh runs commands on other hosts with the system's ssh, and logs in to each destination only once per process. Firewalls
// limit the rate of logins, and each login can ask the user for a password or a hardware key.
//
//	ssh, err := openssh.Command(ctx, "ann@203.0.113.1:2222", openssh.Patient, "uname")
//	output, err := ssh.Output()
//
// The commands ignore Ctrl-C, because an interrupted process needs its connections to clean up. On Windows, ssh can't share a connection,
// so each command logs in.
package openssh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"
)

// Timeouts are the options that decide when a host counts as lost. A connection keeps those of its first command.
type Timeouts []string

var (
	// Quick is for callers that can continue with another host.
	Quick = Timeouts{"-oConnectTimeout=5", "-oServerAliveInterval=3", "-oServerAliveCountMax=3"}
	// Patient is for callers that need this host.
	Patient = Timeouts{"-oConnectTimeout=15", "-oServerAliveInterval=10"}
)

// Failed is the exit status of ssh for its own errors.
const Failed = 255

// CheckDestination returns an error for a text that can't be a destination.
func CheckDestination(destination string) error {
	if destination == "" || destination[0] == '-' || strings.ContainsFunc(destination, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }) {
		return fmt.Errorf("invalid SSH destination %q; expected [USER@]HOST[:PORT]", destination)
	}
	return nil
}

// arguments returns the last options of ssh, and its destination. ssh itself accepts a port only in a URL.
func arguments(destination string) []string {
	at := strings.LastIndexByte(destination, '@') + 1
	if host, port, err := net.SplitHostPort(destination[at:]); err == nil && !strings.Contains(destination, "://") {
		return []string{"-p", port, "--", destination[:at] + host}
	}
	return []string{"--", destination}
}

// Settings returns the user's configuration for a destination, by keywords in lowercase, such as hostname and port.
func Settings(ctx context.Context, destination string) (map[string]string, error) {
	if err := CheckDestination(destination); err != nil {
		return nil, err
	}
	output, err := run(exec.CommandContext(ctx, "ssh", append([]string{"-G", "-T"}, arguments(destination)...)...))
	if err != nil {
		return nil, err
	}
	settings := map[string]string{}
	for line := range strings.Lines(output) {
		keyword, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		settings[keyword] = value
	}
	return settings, nil
}

// run returns the output of ssh. An error contains its messages.
func run(ssh *exec.Cmd) (string, error) {
	var output, messages strings.Builder
	ssh.Stdout, ssh.Stderr, ssh.WaitDelay = &output, &messages, time.Second // A process in the background can keep the pipes open.
	switch err := ssh.Run(); {
	case errors.Is(err, exec.ErrNotFound):
		return "", errors.New("the program ssh is not installed; install the client of OpenSSH")
	case err != nil && !errors.Is(err, exec.ErrWaitDelay):
		return "", errors.New(cmp.Or(strings.TrimSpace(messages.String()), "ssh: "+err.Error()))
	}
	return output.String(), nil
}

// connection is the login to one destination.
type connection struct {
	mu sync.Mutex
	// options is nil until the user's configuration has been read.
	options []string
	// socket is the control socket. It is empty if this package doesn't share the connection.
	socket string
}

// connections contains a *connection for each destination.
var connections sync.Map

// Command returns ssh with a command for the login shell of a destination. It first logs in, unless an earlier connection is still open.
// ctx limits only that login. Its error contains the messages of ssh.
func Command(ctx context.Context, destination string, timeouts Timeouts, command string) (*exec.Cmd, error) {
	stored, _ := connections.LoadOrStore(destination, &connection{})
	c := stored.(*connection)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.configure(ctx, destination); err != nil {
		return nil, err
	}
	line := slices.Concat(c.options, timeouts, arguments(destination))
	if c.socket == "" {
		return inForeground(context.Background(), append(line, command)), nil
	}
	if open, err := net.Dial("unix", c.socket); err == nil {
		open.Close()
	} else if _, err := run(inForeground(ctx, append([]string{"-f", "-N", "-oControlMaster=auto", "-oControlPersist=1h"}, line...))); err != nil {
		return nil, err
	}
	return inBackground("ssh", slices.Concat([]string{"-oControlMaster=no"}, line, []string{command})...), nil
}

func (c *connection) configure(ctx context.Context, destination string) error {
	if c.options != nil {
		return nil
	}
	settings, err := Settings(ctx, destination)
	if err != nil {
		return err
	}
	c.options = []string{"-T"}
	if settings["remotecommand"] != "" { // Versions before 7.6 refuse the option.
		c.options = append(c.options, "-oRemoteCommand=none")
	}
	// If the user's own connections persist, they also save the first login.
	if settings["controlpath"] == "" || settings["controlmaster"] != "auto" || settings["controlpersist"] == "no" {
		c.socket = newSocket()
	}
	if c.socket != "" {
		c.options = append(c.options, "-S", c.socket)
	}
	return nil
}
