package haproxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"time"
)

// difference returns the commands that make HAProxy send requests only to the servers in these pools. isDone is true if
// the only remaining task is to delete servers that still have connections.
func difference(running map[runningServer]bool, pools map[string]pool) (commands []string, isDone bool) {
	isDone = true
	var last []string // Executed last, so that there is always a server for requests.
	wanted := map[runningServer]bool{}
	for _, backend := range slices.Sorted(maps.Keys(pools)) {
		pool, isChanged := pools[backend], false
		for _, server := range pool.servers {
			one := runningServer{backend, server.name}
			wanted[one] = true
			path := backend + "/" + server.name
			isUp, isThere := running[one]
			if isThere && isUp == !server.isDraining {
				continue
			}
			if !isThere {
				commands = append(commands, "add server "+path+" "+server.address+server.options)
				if strings.Contains(server.options+" ", " check ") {
					commands = append(commands, "enable health "+path)
				}
			}
			if isChanged = true; !server.isDraining {
				commands = append(commands, "set server "+path+" state ready")
			} else if isThere {
				last = append(last, "set server "+path+" state maint")
			}
		}
		if isChanged && pool.sticky {
			commands = append(commands, "enable dynamic-cookie backend "+backend) // Generates cookies for new servers.
		}
		isDone = isDone && !isChanged
	}
	var gone []runningServer
	for one := range running { // any order: sorted below
		if _, isOurs := pools[one.backend]; isOurs && !wanted[one] {
			gone = append(gone, one)
		}
	}
	slices.SortFunc(gone, func(a, b runningServer) int {
		return cmp.Or(cmp.Compare(a.backend, b.backend), cmp.Compare(a.name, b.name))
	})
	for _, one := range gone {
		path := one.backend + "/" + one.name
		if running[one] {
			last = append(last, "set server "+path+" state maint")
			isDone = false
		}
		last = append(last, "del server "+path)
	}
	return append(commands, last...), isDone
}

// worker is the HAProxy process that handles requests. It accepts commands through a socket.
type worker struct{ socket string }

const (
	commandTimeout = 5 * time.Second
	// longestCommand is slightly less than HAProxy's buffer for a line.
	longestCommand = 8000
)

// ask sends a line of commands, separated by semicolons, and returns the response.
func ask(socket, commands string) (string, error) {
	connection, err := net.DialTimeout("unix", socket, time.Second)
	if err != nil {
		return "", err
	}
	defer connection.Close()
	connection.SetDeadline(time.Now().Add(commandTimeout))
	if _, err := io.WriteString(connection, commands+"\n"); err != nil {
		return "", err
	}
	connection.(*net.UnixConn).CloseWrite()
	answer, err := io.ReadAll(connection)
	return string(answer), err
}

// shape returns the shape of the worker's configuration. It is empty if there is no worker or its configuration is not
// from a balancer.
func (w worker) shape() string {
	answer, err := ask(w.socket, "show info")
	if err != nil {
		return ""
	}
	for line := range strings.Lines(answer) {
		if name, value, _ := strings.Cut(line, ":"); strings.EqualFold(name, "description") {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

// errShape means that the worker rejected some servers. A reload is then necessary.
var errShape = errors.New("HAProxy's servers are not those of its configuration")

// update changes the worker's servers. A removed server gets no new requests, and is deleted after its last connection
// closes.
func (w worker) update(ctx context.Context, pools map[string]pool) error {
	for range 2 { // The second iteration checks the result of the first.
		running, err := w.servers()
		if err != nil {
			return err
		}
		commands, isDone := difference(running, pools)
		for len(commands) > 0 && ctx.Err() == nil {
			n, size := 0, 0
			for ; n < len(commands) && size < longestCommand; n++ {
				size += len(commands[n])
			}
			// HAProxy 2.4 can add servers only in this mode.
			if _, err := ask(w.socket, "experimental-mode on;"+strings.Join(commands[:n], ";")); err != nil {
				return fmt.Errorf("HAProxy at %s: %w", w.socket, err)
			}
			commands = commands[n:]
		}
		if isDone || ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return errShape
}

// runningServer identifies a server in the state of HAProxy.
type runningServer struct{ backend, name string }

// servers returns the worker's servers, and whether they get requests.
func (w worker) servers() (map[runningServer]bool, error) {
	answer, err := ask(w.socket, "show servers state")
	if err != nil {
		return nil, fmt.Errorf("HAProxy at %s: %w", w.socket, err)
	}
	found := map[runningServer]bool{}
	for line := range strings.Lines(answer) {
		const backend, name, adminState = 1, 3, 6
		if fields := strings.Fields(line); len(fields) > adminState && !strings.HasPrefix(line, "#") {
			found[runningServer{fields[backend], fields[name]}] = fields[adminState] == "0"
		}
	}
	return found, nil
}

// setCertificate replaces a certificate for new connections. The worker accepts it only if it has loaded this file
// before and the certificate fits into its buffer.
func (w worker) setCertificate(file string, content []byte) (isTaken bool) {
	if _, err := ask(w.socket, "set ssl cert "+file+" <<\n"+string(content)); err != nil {
		return false
	}
	answer, err := ask(w.socket, "commit ssl cert "+file)
	return err == nil && strings.Contains(answer, "Success!")
}
