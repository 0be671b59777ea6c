package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
)

// Scheme is the prefix of ensemble URLs.
const Scheme = "zk://"

// defaultPort is ZooKeeper's default port for clients.
const defaultPort = "2181"

// ErrInvalidURL means that a text doesn't have the form zk://[user:password@]host[:port][,host[:port]…]/path.
var ErrInvalidURL = errors.New("invalid ZooKeeper URL")

// Ensemble is a parsed zk:// URL: servers, a path, and credentials.
type Ensemble struct {
	// Servers are host:port addresses.
	Servers []string
	// Path is the absolute path of the node that contains all data of the cluster. It can't be the root.
	Path string
	// User and Password are used for the scheme "digest"; optional.
	User, Password string
	// ManyClients is set if there may be thousands of such clients. While no server responds, they retry less often, so
	// that other clients can reconnect first.
	ManyClients bool
}

// Parse parses zk://[user:password@]host[:port][,host[:port]…]/path. As in Mesos, the last @ ends the credentials, and
// the root is not a valid path, because it is shared.
func Parse(url string) (Ensemble, error) {
	rest, found := strings.CutPrefix(url, Scheme)
	if !found {
		return Ensemble{}, fmt.Errorf("%w %q: expected %shost:port/path", ErrInvalidURL, withoutCredentials(url), Scheme)
	}
	var e Ensemble
	if at := strings.LastIndexByte(rest, '@'); at >= 0 {
		user, password, found := strings.Cut(rest[:at], ":")
		if !found || user == "" {
			return Ensemble{}, fmt.Errorf("%w %q: expected user:password before the @", ErrInvalidURL, withoutCredentials(url))
		}
		e.User, e.Password, rest = user, password, rest[at+1:]
	}
	servers, znode, _ := strings.Cut(rest, "/")
	e.Path = path.Clean("/" + znode)
	for server := range strings.SplitSeq(servers, ",") {
		address, err := serverAddress(server)
		if err != nil {
			return Ensemble{}, fmt.Errorf("%w %q: %w", ErrInvalidURL, withoutCredentials(url), err)
		}
		e.Servers = append(e.Servers, address)
	}
	if strings.Contains(e.Path, ",") {
		// It would be parsed as one server with an unusual path, and therefore as a separate cluster.
		return Ensemble{}, fmt.Errorf("%w %q: path after each server; write it once, after the last one, as in zk://host1:2181,host2:2181/mesos",
			ErrInvalidURL, withoutCredentials(url))
	}
	if e.Path == "/" {
		return Ensemble{}, fmt.Errorf("%w %q: expected a path after the servers, such as /mesos, which must be unique to the cluster", ErrInvalidURL, withoutCredentials(url))
	}
	return e, nil
}

// serverAddress adds the default port if there is none.
func serverAddress(server string) (string, error) {
	host, port, err := net.SplitHostPort(server)
	if err != nil {
		host, port = server, defaultPort
		if strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]") {
			host = host[1 : len(host)-1]
		}
	}
	if host == "" || strings.ContainsAny(host, " \t@[]") || strings.Contains(host, ":") && net.ParseIP(host) == nil {
		return "", fmt.Errorf("%q is not a server: expected host or host:port", server)
	}
	if number, err := strconv.ParseUint(port, 10, 16); err != nil || number == 0 {
		return "", fmt.Errorf("%q is not a port: expected 1 to 65535", port)
	}
	return net.JoinHostPort(host, port), nil
}

// withoutCredentials removes the credentials from a URL for messages.
func withoutCredentials(url string) string {
	at := strings.LastIndexByte(url, '@')
	if at < 0 {
		return url
	}
	return Scheme + "***" + url[at:]
}

// Hide removes the credentials from the value of a flag if it is an ensemble URL, and returns other values unchanged.
func Hide(value string) string {
	if !strings.HasPrefix(value, Scheme) {
		return value
	}
	return withoutCredentials(value)
}

// String returns the URL without the credentials.
func (e Ensemble) String() string { return Scheme + strings.Join(e.Servers, ",") + e.Path }

// Join returns the path of a node below the ensemble's path.
func (e Ensemble) Join(elements ...string) string {
	return path.Join(append([]string{e.Path}, elements...)...)
}

// ACL returns the permissions of new nodes. With credentials, everybody may read them, and only the owner may change
// them. Without credentials, everybody has all permissions.
func (e Ensemble) ACL() []zk.ACL {
	if e.User == "" {
		return zk.WorldACL(zk.PermAll)
	}
	return append(zk.WorldACL(zk.PermRead), zk.AuthACL(zk.PermAll)...)
}

// modeTimeout is the timeout for querying a server's mode.
const modeTimeout = time.Second

// Mode queries the mode of a server at host:port: "leader", "follower" or "standalone". It returns "" if the server
// doesn't serve clients, because it is starting or has no quorum, and if the command is disabled.
func Mode(ctx context.Context, server string) string {
	_, mode, _ := strings.Cut(ask(ctx, server), "\nMode: ")
	mode, _, _ = strings.Cut(mode, "\n")
	return mode
}

// serves reports whether a server serves clients. If the command is disabled, it returns true.
func serves(ctx context.Context, server string) bool {
	answer := ask(ctx, server)
	return answer != "" && !strings.Contains(answer, "not currently serving")
}

// ask sends ZooKeeper's command "srvr", which is enabled by default, and returns "" without a response. The command
// "ruok" would succeed before the server is ready.
func ask(ctx context.Context, server string) string {
	ctx, cancel := context.WithTimeout(ctx, modeTimeout)
	defer cancel()
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", server)
	if err != nil {
		return ""
	}
	defer conn.Close()
	deadline, _ := ctx.Deadline()
	conn.SetDeadline(deadline)
	if _, err := conn.Write([]byte("srvr")); err != nil {
		return ""
	}
	answer, _ := io.ReadAll(io.LimitReader(conn, 1<<16))
	return string(answer)
}

// Missing returns the servers of an ensemble that don't serve clients, in order.
func Missing(ctx context.Context, ensemble Ensemble) []string {
	missing := make([]string, len(ensemble.Servers))
	var asked sync.WaitGroup
	for i, server := range ensemble.Servers {
		asked.Go(func() {
			if !serves(ctx, server) {
				missing[i] = server
			}
		})
	}
	asked.Wait()
	return slices.DeleteFunc(missing, func(server string) bool { return server == "" })
}
