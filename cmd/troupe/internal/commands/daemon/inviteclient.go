package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/clienttoken"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/clients"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/grantapi"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/text"
)

// clientFlags are the flags with which `troupe invite` invites a laptop instead of a host.
type clientFlags struct {
	set *flags.Set
	clients.Flags
}

func defineClientFlags(command *cobra.Command, set *flags.Set) clientFlags {
	return clientFlags{set, clients.DefineFlags(command, set)}
}

func (f clientFlags) isSet() bool { return f.set.Changed("client") }

// sshDestinations matches the value of --client_ssh.
var sshDestinations = pattern.Of(`^(\w[\w.@:\[\]-]*(,|$))+$`)

func (f clientFlags) check(asMaster bool) error {
	switch {
	case !f.isSet() && *f.ReadOnly:
		return errors.New("flag --read_only requires --client")
	case !f.isSet() && f.Levels.IsSet():
		return errors.New("flags --user, --viewer, --deployer and --admin require --client")
	case !f.isSet() && (f.set.Changed("client_ssh") || f.set.Changed("ssh_user")):
		return errors.New("flags --ssh_user and --client_ssh require --client")
	case !f.isSet():
		return nil
	case f.set.Changed("ssh_user"):
		return errors.New("flag --ssh_user requires a context from `troupe host add`; on a host, list the destinations in --client_ssh")
	case f.set.Changed("client_ssh") && !sshDestinations().MatchString(*f.SSH):
		return fmt.Errorf("invalid SSH destinations %q; expected a comma-separated list of USER@HOST[:PORT]", *f.SSH)
	case asMaster:
		return errors.New("flags --client and --master can't be used together")
	case !clienttoken.PlainName().MatchString(*f.Name):
		return fmt.Errorf("flag --client=%s: expected a name of up to 63 letters, digits, dots, hyphens and underscores", cli.Printable(*f.Name))
	case *f.Name == hostname("localhost"):
		return fmt.Errorf("flag --client=%s: this host has that name; choose another one", *f.Name)
	case !f.Levels.IsSet():
		return nil
	case *f.ReadOnly:
		return errors.New("flag --read_only can't be used with --viewer, --deployer or --admin")
	case *f.Name != strings.ToLower(*f.Name):
		return fmt.Errorf("flag --client=%s: the name of a limited client is that of its token, and must be in lowercase", *f.Name)
	}
	_, err := f.Levels.Grants(*f.Name)
	return err
}

func (f clientFlags) kind() local.JoinedHost_Kind {
	switch {
	case f.Levels.IsSet():
		return local.JoinedHost_LIMITED_CLIENT
	case *f.ReadOnly:
		return local.JoinedHost_READ_ONLY_CLIENT
	}
	return local.JoinedHost_CLIENT
}

// admit adds the client to the cluster, and returns its credential. An earlier one with more permissions ends.
func (f clientFlags) admit(ctx context.Context, warnings io.Writer) (credential []byte, err error) {
	master, err := ownMaster()
	if err != nil {
		return nil, err
	}
	if err := awaitLeader(ctx); err != nil {
		return nil, err
	}
	known, err := master.List(ctx)
	if err != nil {
		return nil, err
	}
	earlier := slices.DeleteFunc(known, func(host *local.JoinedHost) bool { return host.Name != *f.Name })
	revoked, kept, err := revokeTokens(ctx, earlier)
	if err != nil {
		return nil, err
	} else if revoked {
		fmt.Fprintf(warnings, "# The earlier token of %s is revoked.\n", *f.Name)
	}
	leader, err := hostClusterLeader(ctx)
	if err != nil {
		return nil, err
	}
	secret := ""
	if f.Levels.IsSet() { // The token comes first: if it is refused, the client keeps what it has.
		levels, _ := f.Levels.Grants(*f.Name) // check has validated them.
		token, err := grantapi.CreateToken(ctx, leader, *f.Name, levels, 0)
		if err != nil {
			return nil, err
		}
		credential, secret = []byte(token.Principal+" "+token.Secret+"\n"), token.Secret
	}
	outcome, err := master.InviteClient(ctx, *f.Name, f.kind(), secret)
	if err != nil && credential != nil {
		_, other := grantapi.RevokeToken(ctx, leader, *f.Name)
		err = errors.Join(err, other)
	}
	if err != nil {
		return nil, err
	}
	for _, warning := range outcome.Warnings {
		fmt.Fprintln(warnings, "# Warning: "+cli.Printable(warning))
	}
	if leader, err := hostClusterLeader(ctx); err == nil { // A revocation has changed the secrets.
		var created strings.Builder
		grantapi.WarnOfCreatedTokens(ctx, leader, &created, tokenCreators(earlier, kept)...)
		for line := range strings.Lines(created.String()) {
			fmt.Fprint(warnings, "# "+line)
		}
	}
	if credential != nil {
		return credential, nil
	}
	if master, err = ownMaster(); err != nil { // A revocation has changed the secrets.
		return nil, err
	}
	credential, reader := master.Hosts.Credentials(*f.Name)
	if *f.ReadOnly {
		return reader, nil
	}
	return credential, nil
}

// invite prints the command that creates a context for this cluster. ip is the address of this host. Notes follow on the
// standard error as comments, so that the whole output can be pasted into a shell.
func (f clientFlags) invite(command *cobra.Command, ip net.IP) error {
	masters, err := masterAddresses(command.Context(), ip)
	if err != nil {
		return err
	}
	var notes strings.Builder
	defer func() { fmt.Fprint(command.ErrOrStderr(), notes.String()) }()
	route, err := f.route(&notes)
	if err != nil {
		return err
	}
	credential, err := f.admit(command.Context(), &notes)
	if err != nil {
		return err
	}
	if f.kind() == local.JoinedHost_CLIENT {
		fmt.Fprintf(&notes, "# This gives %s all permissions, like root on every host. To limit them, add --viewer, --deployer or --admin with a group.\n", *f.Name)
	}
	authority, err := os.ReadFile(filepath.Join(sslDir, "ca.crt"))
	if err != nil {
		return err
	}
	token, err := clienttoken.Token{Credential: credential, Authority: authority}.Encode()
	if err != nil {
		return err
	}
	names := []string{serviceMaster().Lookup("cluster").Value.String(), hostname(""), "cluster"}
	name := names[slices.IndexFunc(names, clienttoken.PlainName().MatchString)]
	_, err = fmt.Fprintf(command.OutOrStdout(), "troupe context set %s --master=%s --token=%s%s\n", name, strings.Join(masters, ","), token, route)
	return err
}

// route returns the flags with which a client outside of the cluster's network connects.
func (f clientFlags) route(notes io.Writer) (string, error) {
	if *f.SSH != "" {
		return " --ssh=" + text.ShellLine(*f.SSH), nil
	}
	content, err := os.ReadFile(clienttoken.PublicAddressesFile)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return "", err
	}
	public, err := clienttoken.ParsePublicAddresses(string(content))
	if err != nil {
		return "", fmt.Errorf("%s: %w", clienttoken.PublicAddressesFile, err)
	}
	if len(public) > 0 {
		return " --public=" + public.String(), nil
	}
	if localMaster() != masterAt(allAddresses) {
		fmt.Fprintln(notes, "# The cluster listens only on its private network. For a client outside of it, see docs/guide/ci.md#connect-through-ssh")
	}
	return "", nil
}

// masterAddresses returns the addresses of the members of the quorum or, without one, that of this host's master.
func masterAddresses(ctx context.Context, ip net.IP) ([]string, error) {
	if serviceMaster().Lookup("masters").Value.String() == "" {
		return []string{net.JoinHostPort(ip.String(), masterPort)}, nil
	}
	shown := &local.QuorumShown{}
	err := await(ctx, "no master leads; `troupe trouble` shows why", func(ctx context.Context) error {
		leader, err := hostClusterLeader(ctx)
		if err != nil {
			return err
		}
		return leader.Get(ctx, "/masters", shown)
	})
	var addresses []string
	for _, member := range shown.Members {
		addresses = append(addresses, member.Address)
	}
	slices.Sort(addresses)
	return addresses, err
}
