package operator

import (
	"fmt"
	"maps"
	"slices"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/clienttoken"
	"github.com/troupe-project/troupe/cmd/internal/flags"
)

func newContextCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "context",
		Short: "List and select named clusters",
		Long: `List the named clusters and show the current one, which all commands use unless --master, --context, MESOS_MASTER or TROUPE_LOGIN
is set. Contexts are stored in troupe/config.yaml in the user's configuration directory, usually ~/.config.`,
	}
	command.RunE = func(command *cobra.Command, _ []string) error {
		contexts, err := cli.ReadContexts()
		if err != nil {
			return err
		}
		out := tabwriter.NewWriter(command.OutOrStdout(), 0, 0, 3, ' ', 0)
		fmt.Fprintln(out, "IN USE\tNAME\tMASTER")
		for _, name := range slices.SortedFunc(maps.Keys(contexts.Contexts), cli.Natural) {
			mark := map[bool]string{false: "-", true: "yes"}[name == contexts.Current]
			fmt.Fprintf(out, "%s\t%s\t%s\n", mark, cli.Printable(name), cli.Printable(cli.WithoutLogin(contexts.Contexts[name]["master"])))
		}
		return out.Flush()
	}
	command.AddCommand(
		contextCommand("use", "Set the current context", (*cli.Contexts).Use),
		contextCommand("remove", "Remove a context; the cluster is not affected", removeContext),
		newContextSetCommand(),
		newContextRenameCommand(),
	)
	return command
}

// contextCommand returns a command that changes one context.
func contextCommand(name, short string, do func(*cli.Contexts, string) error) *cobra.Command {
	return &cobra.Command{
		Use: name + " NAME", Short: short, Args: cli.Arguments(1, 1, "a context name"), ValidArgsFunction: completeContexts,
		RunE: func(_ *cobra.Command, args []string) error {
			contexts, err := cli.ReadContexts()
			if err != nil {
				return err
			}
			return cli.ForScripts(do(contexts, args[0]))
		},
	}
}

func newContextRenameCommand() *cobra.Command {
	return &cobra.Command{
		Use: "rename NAME NEW", Short: "Rename a context; the cluster is not affected",
		Args: cli.Arguments(2, 2, "the name of a context, and its new name"), ValidArgsFunction: completeContexts,
		RunE: func(_ *cobra.Command, args []string) error {
			contexts, err := cli.ReadContexts()
			if err != nil {
				return err
			}
			return cli.ForScripts(renameContext(contexts, args[0], args[1]))
		},
	}
}

func newContextSetCommand() *cobra.Command {
	command := &cobra.Command{
		Use:     "set NAME --master=MASTER",
		Short:   "Add or replace a context",
		Long:    "Add or replace a context. `troupe invite --client=NAME` prints this command with all its flags.",
		Example: "  troupe context set prod --master=zk://zk1:2181,zk2:2181/mesos --credential=/home/me/prod.json",
		Args:    cli.Arguments(1, 1, "a context name"), ValidArgsFunction: completeContexts,
	}
	set := flags.On(command.Flags())
	for _, name := range cli.ContextFlags {
		usage := map[string]string{
			"master": cli.MasterForms, "credential": "file with the principal and secret to authenticate with", "ssl_enabled": "true if the cluster uses TLS",
			"ssl_ca_file": "CA certificates (PEM) to verify the cluster with", "ssl_cert_file": "client certificate chain (PEM)",
			"ssl_key_file": "private key (PEM) of the client certificate",
			"ssh":          "connect through SSH to one of these hosts with Troupe, such as root@203.0.113.1,root@203.0.113.2",
			"public":       "public addresses of hosts behind 1:1 NAT, such as 10.0.0.1=203.0.113.1,10.0.0.2=203.0.113.2",
			"marathon":     "Marathon address (default: that of the cluster's framework)",
			"chronos":      "Chronos address (default: that of the cluster's framework)",
		}[name]
		set.StringP(name, "", "", usage)
	}
	token := set.StringP("token", "", "", "credential and CA certificate as printed by troupe invite --client; - reads the standard input")
	command.RunE = func(command *cobra.Command, args []string) error {
		contexts, err := cli.ReadContexts()
		if err != nil {
			return err
		}
		values := map[string]string{}
		for _, name := range cli.ContextFlags {
			if value := set.Lookup(name).Value.String(); value != "" {
				values[name] = value
			}
		}
		if values["master"] == "" {
			return cli.UsageError{Err: fmt.Errorf("flag --master is required")}
		}
		if _, err := clienttoken.ParsePublicAddresses(values["public"]); err != nil {
			return cli.UsageError{Err: fmt.Errorf("flag --public: %w", err)}
		}
		if set.Changed("token") {
			if err := storeToken(contexts, args[0], *token, command.InOrStdin(), values); err != nil {
				return err
			}
		}
		if err := contexts.Set(args[0], values); err != nil {
			return err
		}
		if contexts.Current == "" {
			return contexts.Use(args[0])
		}
		if set.Changed("token") && contexts.Current != args[0] {
			fmt.Fprintf(command.ErrOrStderr(), "the current context remains %s; switch with `troupe context use %s`\n", cli.Printable(contexts.Current), cli.Printable(args[0]))
		}
		return nil
	}
	return command
}

func completeContexts(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	contexts, err := cli.ReadContexts()
	if err != nil || len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return slices.SortedFunc(maps.Keys(contexts.Contexts), cli.Natural), cobra.ShellCompDirectiveNoFileComp
}
