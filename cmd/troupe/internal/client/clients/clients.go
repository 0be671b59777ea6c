// Package clients contains the parts of `troupe invite --client` and `troupe revoke` that work on a laptop. There, both commands repeat
// themselves on the host of a master.
package clients

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/openssh"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/grantapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/masterhost"
)

// Flags are the flags with which `troupe invite` invites a client instead of a host.
type Flags struct {
	Name, SSH *string
	ReadOnly  *bool
	Levels    grantapi.LevelFlags
}

// DefineFlags adds the flags to `troupe invite`.
func DefineFlags(command *cobra.Command, set *flags.Set) Flags {
	set.Text("ssh_user", "", "account on the hosts of the masters through which the client connects; requires a context with SSH")
	return Flags{
		Name:     set.Text("client", "", "name of a person or laptop; print the command that sets up troupe there, instead of the one for hosts"),
		SSH:      set.Text("client_ssh", "", "comma-separated SSH destinations through which the client connects, such as ci@203.0.113.1"),
		ReadOnly: set.Bool("read_only", false, "give the client a credential that can only read"),
		Levels:   grantapi.DefineLevelFlags(command, "client"),
	}
}

// ThroughContext makes invite or revoke run on the host of a master, if the user's context connects through SSH. On a host, the command
// changes that host's cluster unless it has --context.
func ThroughContext(command *cobra.Command) *cobra.Command {
	set, runHere := flags.On(command.Flags()), command.RunE
	named := set.Text("context", "", "context through whose SSH the command runs (default: on a host, none; otherwise the current one)")
	command.Long = strings.TrimSpace(command.Long + "\n\nOn a laptop with a context from `troupe host add`, the command runs on the host of a master, through SSH.")
	command.RunE = func(command *cobra.Command, args []string) error {
		invitesHosts := set.Lookup("client") != nil && !set.Changed("client")
		switch {
		case set.Changed("context") && *named == "":
			return cli.UsageError{Err: errors.New("flag --context is empty")}
		case invitesHosts && *named != "":
			return cli.UsageError{Err: errors.New("flag --context requires --client; add hosts with `troupe host add`")}
		case *named == cli.HostClusterFile, *named == "" && (invitesHosts || isHost()):
			return runHere(command, args)
		}
		route, err := findRoute(*named)
		if err != nil {
			return err
		}
		if !route.Exists() && !target.FromUserSettings.Load() {
			return runHere(command, args)
		} else if !route.Exists() {
			return errors.New("this command needs root on the host of a master; run it there, or with a context from `troupe host add`. " +
				"The admin of a group can use `troupe token create` and `troupe token revoke` instead")
		}
		return forward(command, route, args)
	}
	return command
}

// isHost reports whether this computer has joined a cluster, or runs a master.
func isHost() bool {
	_, err := os.Stat("/etc/troupe/ssl/ca.crt")
	return err == nil || exec.Command("systemctl", "--quiet", "is-active", "troupe-master").Run() == nil
}

// findRoute uses separate flags, because --master has another meaning for invite.
func findRoute(context string) (masterhost.Route, error) {
	set := flags.On(pflag.NewFlagSet("", pflag.ContinueOnError))
	master := cli.DefineMasterFlags(set)
	cli.DefineAccessFlags(set)
	err := set.Set("context", context)
	if err == nil {
		_, err = master.Find()
	}
	return masterhost.RouteOf(set.FlagSet), err
}

func forward(command *cobra.Command, route masterhost.Route, args []string) error {
	ctx, set, line := command.Context(), command.Flags(), []string{command.Name()}
	set.Visit(func(flag *pflag.Flag) {
		if flag.Name != "context" && flag.Name != "ssh_user" {
			line = append(line, masterhost.Arguments(set, flag.Name)...)
		}
	})
	if set.Changed("advertise_ip") || set.Changed("private") {
		return cli.UsageError{Err: errors.New("flags --advertise_ip and --private change one host; run the command there")}
	}
	if set.Changed("ssh_user") {
		if set.Changed("client_ssh") {
			return cli.UsageError{Err: errors.New("flags --ssh_user and --client_ssh can't be used together")}
		}
		destinations, err := destinationsFor(ctx, set.Lookup("ssh_user").Value.String(), route)
		if err != nil {
			return err
		}
		line = append(line, "--client_ssh="+strings.Join(destinations, ","))
	}
	host, err := route.Connect(ctx)
	if err != nil {
		return err
	}
	fmt.Fprint(command.ErrOrStderr(), "# "+target.Describe()) // The whole output of invite can be pasted into a shell.
	return host.Troupe(ctx, "", command.OutOrStdout(), command.ErrOrStderr(), slices.Concat(line, []string{"--"}, args)...)
}

// destinationsFor returns a route's destinations for another user and computer, which doesn't know this computer's aliases.
func destinationsFor(ctx context.Context, user string, route masterhost.Route) (all []string, err error) {
	for _, destination := range route.Destinations {
		settings, err := openssh.Settings(ctx, destination)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", destination, err)
		}
		host := settings["hostname"]
		if settings["port"] != "22" {
			host = net.JoinHostPort(host, settings["port"])
		}
		all = append(all, user+"@"+host)
	}
	return all, nil
}
