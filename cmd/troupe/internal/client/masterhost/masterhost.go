// Package masterhost lets a laptop run the commands that need root on the host of a master. It uses the SSH destinations of the context.
//
//	if route := masterhost.RouteOf(command.Flags()); route.Exists() {
//		host, err := route.Connect(ctx)
//		err = host.Troupe(ctx, "", stdout, stderr, "revoke", "ci")
//	}
package masterhost

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/remote"
)

// OwnCluster is the flag that makes a command on the host ignore the contexts of root.
const OwnCluster = "--context=" + cli.HostClusterFile

// Route leads to the hosts of a cluster.
type Route struct {
	Destinations  []string
	authorityFile string
}

// RouteOf returns the route in the flags of a command, after cli.MasterFlags.Find has selected its cluster.
func RouteOf(set *pflag.FlagSet) Route {
	return Route{cli.SplitList(set.Lookup("ssh").Value.String()), set.Lookup("ssl_ca_file").Value.String()}
}

// Exists reports whether the command connects through SSH.
func (r Route) Exists() bool { return len(r.Destinations) > 0 }

// Host is the host of a running master.
type Host struct{ ssh *remote.Host }

// checkHost is needed because an alias or an address can lead to another server by now.
const checkHost = `
[ "$(cat /etc/troupe/ssl/ca.crt 2> /dev/null)" = "$authority" ] || { echo "the server doesn't belong to the cluster of the context" >&2; exit 1; }
systemctl --quiet is-active troupe-master || { echo "the host runs no master" >&2; exit 1; }`

// Connect returns the first destination that runs a master of the cluster, and lets the user become root.
func (r Route) Connect(ctx context.Context) (Host, error) {
	problems := []error{errors.New("this command needs root on the host of a master; run it there, or with a context from `troupe host add`")}
	authority, err := os.ReadFile(r.authorityFile)
	if err != nil { // Only contexts have this file.
		return Host{}, cli.Refused(problems[0])
	}
	var dialer remote.Dialer
	for _, destination := range r.Destinations {
		ssh, err := dialer.Dial(ctx, destination)
		if err == nil {
			_, err = ssh.Run(ctx, checkHost, remote.Values{"authority": strings.TrimSpace(string(authority))})
		}
		if err == nil || ctx.Err() != nil {
			return Host{ssh}, err
		}
		problems = append(problems, err)
	}
	return Host{}, cli.Refused(errors.Join(problems...))
}

// Troupe runs a command on the host. If the command fails, it has printed the reason, and the error is its cli.ExitStatus.
func (h Host) Troupe(ctx context.Context, input string, stdout, stderr io.Writer, args ...string) error {
	status, err := h.ssh.Stream(ctx, append([]string{"troupe"}, args...), input, stdout, stderr)
	if err != nil {
		return fmt.Errorf("%w; repeat the command", err)
	}
	if status != 0 {
		return cli.ExitStatus(status)
	}
	return nil
}

// Arguments returns those of the named flags that the user has set, for the same command on a host.
func Arguments(set *pflag.FlagSet, names ...string) (args []string) {
	for _, name := range names {
		if !set.Changed(name) {
			continue
		}
		value := set.Lookup(name).Value
		text := value.String()
		if list, isList := value.(pflag.SliceValue); isList {
			text = strings.Join(list.GetSlice(), ",")
		}
		args = append(args, "--"+name+"="+text)
	}
	return args
}
