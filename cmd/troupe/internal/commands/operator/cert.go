package operator

import (
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/invitation"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/messages/durable"
)

func newCertCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "cert HOST…",
		Short: "Create or renew TLS certificates for a cluster",
		Long: "Create a certificate authority (ca.crt, ca.key), unless it exists, and a certificate and key for each host. A host is given with the " +
			"addresses that other nodes use for it: HOST or HOST,ADDRESS,…. Copy ca.crt and its own two files to each host, and keep ca.key private.\n\n" +
			"Run the command again to renew the certificates; running nodes reload changed files.",
		Example: "  troupe cert master1.example.com,10.0.0.1 agent1.example.com,10.0.0.11",
		Args:    cli.Arguments(1, cli.Any, "hosts to create certificates for"),
	}
	folder, validity := ".", 365*24*time.Hour
	set := flags.On(command.Flags())
	set.TextVar(&folder, "dir", "directory of the certificates and keys")
	set.DurationVar(&validity, "validity", "validity period of host certificates")
	command.RunE = func(command *cobra.Command, args []string) error {
		if validity <= 0 {
			return cli.UsageError{Err: fmt.Errorf("flag --validity=%s: expected more than 0", validity)}
		}
		if err := durable.MkdirAll(folder, 0o755); err != nil {
			return err
		}
		authority, err := invitation.OpenAuthority(folder)
		if err != nil {
			return err
		}
		out := command.OutOrStdout()
		for _, names := range args {
			host, err := authority.Certify(strings.Split(names, ","), validity)
			if err != nil {
				return fmt.Errorf("certificate for %s: %w", names, err)
			}
			fmt.Fprintf(out, "%s: --ssl_cert_file=%s.crt --ssl_key_file=%[2]s.key --ssl_ca_file=%s\n",
				host, filepath.Join(folder, host), filepath.Join(folder, "ca.crt"))
		}
		return nil
	}
	return command
}
