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

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/invitation"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/clienttoken"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/pattern"
)

// clientFlags are the flags with which `troupe invite` invites a laptop instead of a host.
type clientFlags struct {
	set      *flags.Set
	name     *string
	readOnly *bool
}

func defineClientFlags(set *flags.Set) clientFlags {
	return clientFlags{
		set:      set,
		name:     set.Text("client", "", "name of a person or laptop; print the command that sets up troupe there, instead of the one for hosts"),
		readOnly: set.Bool("read_only", false, "give the client a credential that can only read"),
	}
}

func (f clientFlags) isSet() bool { return f.set.Changed("client") }

// plainName matches names that need no quotes in any shell, and can be part of a principal.
var plainName = pattern.Of(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)

func (f clientFlags) check(asMaster bool) error {
	switch {
	case !f.isSet() && *f.readOnly:
		return errors.New("flag --read_only requires --client")
	case !f.isSet():
		return nil
	case asMaster:
		return errors.New("flags --client and --master can't be used together")
	case !plainName().MatchString(*f.name):
		return fmt.Errorf("flag --client=%s: expected a name of up to 63 letters, digits, dots, hyphens and underscores", cli.Printable(*f.name))
	case *f.name == hostname("localhost"):
		return fmt.Errorf("flag --client=%s: this host has that name; choose another one", *f.name)
	}
	return nil
}

// invite prints the command that creates a context for this cluster. ip is the address of this host.
func (f clientFlags) invite(ctx context.Context, out io.Writer, ip net.IP) error {
	masters, err := masterAddresses(ctx, ip)
	if err != nil {
		return err
	}
	directory := invitation.Directory(sslDir)
	hosts, err := directory.Hosts(zerolog.Nop())
	if err != nil {
		return err
	}
	joined, _ := directory.Joined() // AddClient reports a damaged file.
	if address, known := joined[*f.name]; known && address == "" && *f.readOnly {
		fmt.Fprintf(os.Stderr, "warning: %s was invited before; its earlier credential remains valid until you run `sudo troupe revoke %[1]s`\n", *f.name)
	}
	if err := directory.AddClient(*f.name); err != nil {
		return err
	}
	credential, reader := hosts.Credentials(*f.name)
	if *f.readOnly {
		credential = reader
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
	name := names[slices.IndexFunc(names, plainName().MatchString)]
	_, err = fmt.Fprintf(out, "troupe context set %s --master=%s --token=%s\n", name, strings.Join(masters, ","), token)
	return err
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
