// Package tunnel opens TCP connections from another host, for a laptop that can reach a cluster only with SSH.
//
//	through, err := tunnel.To([]string{"root@203.0.113.1", "root@203.0.113.2"})
//	client := &http.Client{Transport: &http.Transport{DialContext: through.Dial}}
//
// It runs `ssh HOST troupe relay`, and multiplexes all connections of a process on its input and output. The user's
// configuration of ssh applies, a command logs in once, and no port is opened on the laptop. The tunnel adds no
// credential: requests authenticate as they do without it.
package tunnel

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/yamux"

	"github.com/troupe-project/troupe/cmd/internal/openssh"
)

// Tunnel connects through one of several hosts, and continues with the next one when that fails.
type Tunnel struct {
	mu sync.Mutex
	// destinations are in the order in which they are tried. The destination in use is the last one.
	destinations []string
	login        *login
}

// login is an attempt to reach one of the hosts. The other fields are set when done is closed.
type login struct {
	done    chan struct{}
	session *yamux.Session
	err     error
}

// tunnels contains the tunnels of this process by their destinations. They are never closed: ssh exits when this process does, because its
// input ends.
var tunnels sync.Map

// To returns the tunnel for a list of SSH destinations, after it has logged in to one of them. The login has no time limit, because ssh
// may prompt the user.
func To(destinations []string) (*Tunnel, error) {
	stored, _ := tunnels.LoadOrStore(strings.Join(destinations, ","), &Tunnel{destinations: slices.Clone(destinations)})
	t := stored.(*Tunnel)
	_, err := t.session(context.Background())
	return t, err
}

// Dial opens a TCP connection from the host. It doesn't wait for the result, which saves a round trip: if the host can't connect, the first
// Read returns the error. Errors are those of net.Dialer.
func (t *Tunnel) Dial(ctx context.Context, _, address string) (net.Conn, error) {
	failed := func(err error) error {
		return &net.OpError{Op: "dial", Net: "tcp", Addr: remoteAddress(address), Err: err}
	}
	session, err := t.session(ctx)
	if err != nil {
		return nil, failed(err)
	}
	stream, err := session.OpenStream()
	if err != nil {
		return nil, failed(fmt.Errorf("SSH connection: %w", err))
	}
	fmt.Fprintln(stream, address) // If this fails, readLine fails too.
	return connection{stream, remoteAddress(address), sync.OnceValue(func() error {
		switch response, err := readLine(stream); {
		case err != nil: // The host may have connected, and sent the data.
			return fmt.Errorf("SSH connection: %w", err)
		case response == refused:
			return failed(syscall.ECONNREFUSED)
		case response != connected:
			return failed(errors.New(response))
		}
		return nil
	})}, nil
}

// session returns the connection to a host, and logs in again if the last connection has ended. If ctx ends first, the login continues in
// the background.
func (t *Tunnel) session(ctx context.Context) (*yamux.Session, error) {
	t.mu.Lock()
	if t.login == nil || t.login.hasEnded() {
		t.login = &login{done: make(chan struct{})}
		go t.logIn(t.login)
	}
	current := t.login
	t.mu.Unlock()
	select {
	case <-current.done:
		return current.session, current.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (l *login) hasEnded() bool {
	select {
	case <-l.done:
		return l.err != nil || l.session.IsClosed()
	default:
		return false
	}
}

// logIn tries each destination once. Only one call runs at a time.
func (t *Tunnel) logIn(result *login) {
	defer close(result.done)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var failures []string
	for range t.destinations {
		destination := t.destinations[0]
		t.destinations = append(t.destinations[1:], destination)
		session, err := startRelay(ctx, destination)
		if err == nil {
			result.session = session
			return
		}
		failures = append(failures, destination+": "+err.Error())
		if ctx.Err() != nil {
			break
		}
	}
	result.err = fmt.Errorf("no SSH connection to %s", strings.Join(failures, "; "))
}

// startRelay runs Relay on a host. ctx limits only the login.
func startRelay(ctx context.Context, destination string) (*yamux.Session, error) {
	ssh, err := openssh.Command(ctx, destination, openssh.Quick, "troupe "+Command)
	if err != nil {
		return nil, explain(err, err.Error())
	}
	var messages strings.Builder
	ssh.Stderr = &messages
	input, err := ssh.StdinPipe()
	if err != nil {
		return nil, err
	}
	pipe, err := ssh.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := ssh.Start(); err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { ssh.Process.Kill(); pipe.Close() })() // A shared connection keeps the pipe open.
	output := bufio.NewReader(pipe)
	for line := ""; !strings.HasSuffix(line, greeting); { // The user's shell may print something first.
		if line, err = output.ReadString('\n'); err != nil {
			return nil, explain(ssh.Wait(), messages.String())
		}
	}
	session, err := yamux.Client(pipes{output, input}, settings())
	if err != nil {
		return nil, err
	}
	go func() {
		<-session.CloseChan()
		ssh.Process.Kill()
		ssh.Wait()
	}()
	return session, nil
}

// explain returns the reason why ssh has exited, which is its last message.
func explain(exit error, messages string) error {
	last := strings.TrimSpace(messages)
	last = last[strings.LastIndexByte(last, '\n')+1:]
	// Unless ssh itself has failed, it returns the status of the remote command.
	if status, ok := errors.AsType[*exec.ExitError](exit); ok && status.ExitCode() > 0 && status.ExitCode() != openssh.Failed {
		return fmt.Errorf("the host needs Troupe 0.4.0 or later (%s)", last)
	}
	if last == "" {
		return fmt.Errorf("ssh has exited (%v)", exit)
	}
	return errors.New(last)
}

// connection is a stream that behaves like a TCP connection.
type connection struct {
	*yamux.Stream
	remote remoteAddress
	// established waits for the relay's response.
	established func() error
}

func (c connection) Read(p []byte) (int, error) {
	if err := c.established(); err != nil {
		return 0, err
	}
	return c.Stream.Read(p)
}

func (c connection) RemoteAddr() net.Addr { return c.remote }

// Close closes the stream, and ends a pending read. Stream.Close alone would close only the writing direction.
func (c connection) Close() error {
	return errors.Join(c.SetReadDeadline(time.Unix(1, 0)), c.Stream.Close())
}

// remoteAddress is an address as the relay's host sees it. Network doesn't return "tcp", so that no caller tries to connect to the address
// directly.
type remoteAddress string

func (remoteAddress) Network() string  { return "ssh" }
func (a remoteAddress) String() string { return string(a) }

// pipes combines the input and the output of a process.
type pipes struct {
	io.Reader
	io.WriteCloser
}
