package daemon

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/invitation"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/isolation/checkpoint"
	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/local"
)

func newJoinCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "join [MASTER]",
		Short: "Add this host to a cluster, with the command that `troupe invite` prints",
		Long: `Add this host as an agent to the cluster of a master. The token comes from "sudo troupe invite" on the master's host. With a token of
"sudo troupe invite --master", the host also becomes a master, and runs Marathon and Chronos if the inviting host does.

The command stores a certificate and credentials for this host in ` + configDir + `, starts the service troupe-agent, and returns when the master lists
the agent. If another host has the same name, this one gets its own principal, with a number.

With --again, a host that was revoked, or whose masters were lost and restored on new hosts, gets a new certificate and new credentials.
Its agent keeps its ID, tasks and volumes.

With --again and without a master and a token, a host whose agent was marked as gone returns to its cluster, with a new agent ID.

With --update, a host whose name has changed keeps its record and its principal. This needs no master and no token.`,
		Example: "  sudo troupe join host1:5050 --token=…\n  sudo troupe join --again",
		Args:    cli.Arguments(0, 1, ""),
	}
	var text string
	flags.On(command.Flags()).TextVar(&text, "token", "token that troupe invite printed; - reads the standard input")
	private := definePrivateFlag(flags.On(command.Flags()))
	again := flags.On(command.Flags()).Bool("again", false, "add a host that has joined before; with a token, replace its certificate and credentials")
	update := flags.On(command.Flags()).Bool("update", false, "store the present name of this host in the record that its certificate belongs to")
	command.RunE = func(command *cobra.Command, args []string) error {
		if len(args) == 0 && *update && !*again && text == "" {
			return updateName(command.Context(), command.OutOrStdout())
		}
		if len(args) == 0 {
			if !*again || text != "" {
				return cli.Arguments(1, 1, "the address of a master")(command, args)
			}
			return reinstateAgent(command)
		}
		if text == "-" {
			input, err := cli.ReadInput(text, command.InOrStdin())
			if err != nil {
				return err
			}
			text = strings.TrimSpace(string(input))
		}
		token, err := invitation.ParseToken(text)
		if err != nil {
			return cli.UsageError{Err: fmt.Errorf("flag --token: %w", err)}
		}
		if err := checkNoCluster(*again); err != nil {
			return err
		}
		master := args[0]
		if _, _, err := net.SplitHostPort(master); err != nil {
			master = net.JoinHostPort(master, masterPort)
		}
		name, secret := hostname("localhost"), ""
		if own, err := access.ReadCredential(cli.HostCredentialFile, zerolog.Nop()); err == nil { // Otherwise it joins as a new host.
			secret = own.Secret
		}
		certificate, _ := hostCertificate() // A new host has none.
		member, err := invitation.Applicant{Hostname: name, Secret: secret, Certificate: certificate, Update: *update}.Join(command.Context(), master, token)
		if err != nil {
			return err
		}
		if err := checkAuthorization(master, member.Daemons["master"], operatorFlags("master")); err != nil {
			return err
		}
		member.Hostname = agentName(member.Hostname)
		listen, err := listenIP(member.Address, *private)
		if err != nil {
			return err
		}
		if err := becomeMember(command.Context(), master, listen, member); err != nil {
			return err
		}
		agents, err := awaitAgent(command.Context(), command.OutOrStdout())
		if err != nil {
			return err
		}
		if member.Name != name && (certificate.Leaf == nil || member.Name != invitation.HolderOf(certificate.Leaf)) {
			fmt.Fprintf(command.ErrOrStderr(), "warning: the name %s is taken, so this host is %s for `troupe revoke`, with the principal root@%[2]s.troupe\n",
				name, cli.Printable(member.Name))
		}
		if _, err := os.Stat(filepath.Join(sslDir, "ca.key")); err == nil && len(member.AuthorityKey) == 0 {
			fmt.Fprintf(command.ErrOrStderr(), "warning: this host ran a master, and root here keeps all permissions through %s/ca.key. Unless it is "+
				"the last copy, delete it, and each file with the masters' credential; see `Revoke the host of a master` in docs/operations/security.md\n", sslDir)
		}
		warnOfNames(command.Context(), command.ErrOrStderr(), net.DefaultResolver, agents)
		warnOfFlags(command.ErrOrStderr(), master, member.Daemons)
		return nil
	}
	return command
}

// reinstateAgent starts the agent of a host that was marked as gone. The host still has its certificate and credentials.
func reinstateAgent(command *cobra.Command) error {
	if os.Geteuid() != 0 {
		return errNeedsRoot
	}
	if !awaitRetirement(command.Context()) {
		return cli.UsageError{Err: errors.New("the agent of this host isn't marked as gone; for new credentials, add --again to the command that `sudo troupe invite` prints")}
	}
	if err := startServices("troupe-agent"); err != nil {
		return err
	}
	_, err := awaitAgent(command.Context(), command.OutOrStdout())
	return err
}

// awaitRetirement reports whether this host's agent was marked as gone. If the master has just removed the agent, it waits some seconds
// for the agent to store that.
func awaitRetirement(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	for !checkpoint.IsRetired(agentWorkDir()) && isService("is-active", "troupe-agent") {
		if _, own, err := listAgents(ctx); err != nil || own != nil || !sleep.For(ctx, 100*time.Millisecond) {
			break
		}
	}
	return checkpoint.IsRetired(agentWorkDir())
}

// startServices enables and restarts services, which must include the agent. It first removes the agent's mark as gone, so that the agent
// registers again.
func startServices(services ...string) error {
	if err := checkpoint.Reinstate(agentWorkDir()); err != nil {
		return err
	}
	return errors.Join(
		systemctl(append([]string{"enable"}, services...)...),
		durable.SyncFolder("/etc/systemd/system/multi-user.target.wants"), // systemctl doesn't sync its links.
		systemctl(append([]string{"restart"}, services...)...),
	)
}

var errNeedsRoot = errors.New("this changes the services of this host; run it with sudo")

// checkNoCluster returns an error if this host already belongs to a cluster. With again, its agent may.
func checkNoCluster(again bool) error {
	if os.Geteuid() != 0 {
		return errNeedsRoot
	}
	set, _, _ := configuredWith("agent") // Without a master, it is incomplete.
	configuredHere := set.Changed("master") || set.Changed("ssl_cert_file")
	for _, service := range []string{"troupe-master", "mesos-master", "mesos-slave"} {
		if isService("is-active", service) {
			if again && service == "troupe-master" { // Its frameworks would compete with those of the restored cluster.
				service += " troupe-marathon troupe-chronos troupe-batch"
			}
			err := fmt.Errorf("this host already belongs to a cluster; to leave it, run `sudo systemctl disable --now %s`", service)
			if checkpoint.IsRetired(agentWorkDir()) {
				err = fmt.Errorf("%w. To add only its agent again, run `sudo troupe join --again` without a master and a token", err)
			} else if again {
				err = fmt.Errorf("%w. If only the host's address has changed, see docs/operations/recovery.md#a-master-has-a-new-ip-address", err)
			}
			return err
		}
	}
	if configuredHere && !again && isService("is-active", "troupe-agent") {
		return errors.New("this host already belongs to a cluster; to leave it, run `sudo systemctl disable --now troupe-agent`. " +
			"If this host was revoked, or its masters were restored on new hosts, add --again")
	}
	if config := hostConfig("agent"); configuredHere && len(config.Access) == 0 { // else from an earlier join
		return fmt.Errorf("this host already belongs to a cluster: %s sets its master or certificate", config.Path)
	}
	return nil
}

// checkAuthorization returns an error if a new master lacks the authorization flags of the inviting one. It accepts the
// credentials of all hosts and clients, so they would have all permissions whenever it leads.
func checkAuthorization(master string, theirs, own []string) error {
	for _, flag := range []string{"acls", "authorizers"} {
		if slices.Contains(theirs, flag) && !slices.Contains(own, flag) {
			return fmt.Errorf("the master %s sets %s, and a master without it would allow everything; set the same in %s/master.yaml on this host, and run this command again",
				master, flag, configDir)
		}
	}
	return nil
}

// memberAccess returns the settings of a member's services. masters are the addresses of the masters, comma-separated.
func memberAccess(masters, listen string, member *invitation.Membership) accessSettings {
	isMaster := len(member.AuthorityKey) > 0
	agent := map[string]string{"master": masters, "hostname": member.Hostname}
	if isMaster || member.Hostname == member.Address { // The address of other hosts may change.
		agent["advertise_ip"] = member.Address
	}
	settings := hostAccess(member.Address, listen, agent)
	if isMaster {
		settings["master"] = masterAccess(member.Address, listen, masters)
	}
	return settings
}

// becomeMember stores the files of a member and starts its agent, and its master if it becomes one.
func becomeMember(ctx context.Context, master, listen string, member *invitation.Membership) error {
	if err := memberAccess(master, listen, member).check(); err != nil {
		return err
	}
	if err := durable.MkdirAll(sslDir, 0o755); err != nil {
		return err
	}
	if err := setAsideAuthority(member); err != nil {
		return err
	}
	if err := errors.Join(
		writeHostFile(filepath.Join(sslDir, "ca.crt"), member.Authority, 0o644),
		writeHostFile(filepath.Join(sslDir, "host.crt"), member.Certificate, 0o644),
		writeHostFile(filepath.Join(sslDir, "host.key"), member.Key, 0o600),
		writeHostFile(cli.HostCredentialFile, member.Credential, 0o640), // The existing file keeps its group.
		writeHostFile(cli.HostReaderFile, member.Reader, 0o644),
		storeName(member.DisplayName),
		writeHostCluster(master),
	); err != nil {
		return err
	}
	services := []string{"troupe-agent"}
	isMaster := len(member.AuthorityKey) > 0
	if isMaster {
		masters, err := becomeMaster(ctx, member)
		if err != nil {
			return err
		}
		master, services = strings.Join(masters, ","), []string{"troupe-master", "troupe-agent"}
	}
	others := []string{"troupe-lb"}
	for _, name := range append(slices.Clone(schedulers), "dns") {
		if _, runs := member.Daemons[name]; runs {
			services = append(services, "troupe-"+name)
		} else {
			others = append(others, "troupe-"+name)
		}
	}
	if err := errors.Join(writeKeystore(), memberAccess(master, listen, member).write(), writeHostCluster(master)); err != nil {
		return err
	}
	err := errors.Join(startServices(services...), systemctl(append([]string{"try-restart"}, others...)...))
	if err != nil || !isMaster {
		return err
	}
	return awaitVote(ctx, net.JoinHostPort(member.Address, masterPort))
}

// setAsideAuthority renames the key of another authority than the member's, which this host has from an earlier cluster.
// It isn't deleted, because it may be the only way to decrypt that cluster's secrets.
func setAsideAuthority(member *invitation.Membership) error {
	path := filepath.Join(sslDir, "ca.key")
	key, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if _, mismatch := tls.X509KeyPair(member.Authority, key); err != nil || mismatch == nil {
		return err
	}
	return durable.Rename(path, path+".replaced-"+time.Now().UTC().Format("20060102-150405"))
}

// awaitVote waits until a new master has received the log, and can replace another one.
func awaitVote(ctx context.Context, own string) error {
	return await(ctx, "the master doesn't participate; `journalctl --unit=troupe-master` shows why", func(ctx context.Context) error {
		leader, err := hostClusterLeader(ctx)
		if err != nil {
			return err
		}
		shown := &local.QuorumShown{}
		if err := leader.Get(ctx, "/masters", shown); err != nil {
			return err
		}
		if !slices.ContainsFunc(shown.Members, func(m *local.QuorumMember) bool { return m.Address == own && !m.Joining }) {
			return errors.New("it hasn't received the log")
		}
		return nil
	})
}

// becomeMaster adds this host to the masters of the quorum, and returns their addresses.
func becomeMaster(ctx context.Context, member *invitation.Membership) ([]string, error) {
	if err := writeHostFile(filepath.Join(sslDir, "ca.key"), member.AuthorityKey, 0o600); err != nil {
		return nil, err
	}
	if err := invitation.Directory(sslDir).AddRevoked(member.Revoked); err != nil {
		return nil, err
	}
	own := net.JoinHostPort(member.Address, masterPort)
	var masters []string
	err := await(ctx, "the masters didn't accept "+own, func(ctx context.Context) error {
		leader, err := hostClusterLeader(ctx)
		if err != nil {
			return err
		}
		shown := &local.QuorumShown{}
		if err := leader.Get(ctx, "/masters", shown); err != nil {
			return err
		}
		masters = nil
		for _, known := range shown.Members {
			masters = append(masters, known.Address)
		}
		if slices.Contains(masters, own) {
			return nil
		}
		if _, err := leader.ChangeMasters(ctx, &local.ChangeMasters{Add: own}); err != nil {
			return err
		}
		return errors.New("the change is in progress")
	})
	return masters, err
}

// hostClusterLeader returns the leading master of the cluster in cli.HostClusterFile, even if root's current context is another cluster.
func hostClusterLeader(ctx context.Context) (cli.Endpoint, error) {
	set := flags.On(pflag.NewFlagSet("", pflag.ContinueOnError))
	way, master := cli.DefineAccessFlags(set), cli.DefineMasterFlags(set)
	if err := set.Set("context", cli.HostClusterFile); err != nil {
		return cli.Endpoint{}, err
	}
	return master.Leader(ctx, way)
}

// listedAgent is an agent in /slaves.
type listedAgent struct {
	ID, Hostname, PID string
	Active            bool
}

// listAgents returns the agents of this host's cluster. own is the agent of this host, or nil if the master doesn't list it.
func listAgents(ctx context.Context) (all []listedAgent, own *listedAgent, err error) {
	leader, err := hostClusterLeader(ctx)
	if err != nil {
		return nil, nil, err
	}
	var answer struct{ Slaves []listedAgent }
	err = leader.Get(ctx, "/slaves", &answer)
	id := storedAgent().GetId().GetValue()
	if at := slices.IndexFunc(answer.Slaves, func(a listedAgent) bool { return a.ID == id }); at >= 0 {
		own = &answer.Slaves[at]
	}
	return answer.Slaves, own, err
}

// awaitAgent waits until the master lists this host's agent, reports that, and returns all agents.
func awaitAgent(ctx context.Context, out io.Writer) (agents []listedAgent, err error) {
	err = await(ctx, "the agent isn't registered; `journalctl --unit=troupe-agent` shows why", func(ctx context.Context) error {
		all, own, err := listAgents(ctx)
		if err != nil {
			return err
		}
		if own == nil || !own.Active {
			return errors.New("the master doesn't list it as active")
		}
		agents = all
		fmt.Fprintf(out, "%s joined the cluster, which has %d agents\n", cli.Printable(own.Hostname), len(all))
		return nil
	})
	return agents, err
}

// warnOfNames prints the agents whose names this host can't resolve.
func warnOfNames(ctx context.Context, out io.Writer, resolver *net.Resolver, agents []listedAgent) {
	ctx, cancel := context.WithTimeout(ctx, cli.ToolTimeout)
	defer cancel()
	for _, agent := range agents {
		ip, _, err := net.SplitHostPort(actors.AddressOf(agent.PID))
		if err != nil {
			continue // It is disconnected.
		}
		if _, err := resolver.LookupHost(ctx, agent.Hostname); err != nil && ctx.Err() == nil {
			fmt.Fprintf(out, "warning: this host can't resolve the agent %s, so it can't reach or check its tasks; add \"%s %[1]s\" to /etc/hosts\n",
				cli.Printable(agent.Hostname), cli.Printable(ip))
		}
	}
}

// warnOfFlags prints the flags that the daemons of the inviting host have, and those of this one lack. They aren't
// copied, because many of them refer to files or differ between hosts.
func warnOfFlags(out io.Writer, master string, daemons map[string][]string) {
	for _, daemon := range slices.Sorted(maps.Keys(daemons)) {
		own := slices.Concat(operatorFlags(daemon), operatorChoices, []string{"work_dir", "log_dir"})
		missing := slices.DeleteFunc(daemons[daemon], func(flag string) bool { return slices.Contains(own, flag) })
		if len(missing) > 0 {
			fmt.Fprintf(out, "warning: the host of %s sets %s in %s/%s.yaml; set the same here and restart troupe-%[4]s, or a failover changes the cluster's behavior\n",
				master, cli.Printable(strings.Join(missing, ", ")), configDir, cli.Printable(daemon))
		}
	}
}
