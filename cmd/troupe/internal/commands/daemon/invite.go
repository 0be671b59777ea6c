package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/invitation"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/natroute"
	"github.com/troupe-project/troupe/isolation/checkpoint"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/durable"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Files of the troupe-* services, in addition to their configuration.
const (
	sslDir = configDir + "/ssl"
	// hostKeystore contains the host's certificate and key in one file.
	hostKeystore = sslDir + "/host.pem"
)

// masterPort is the port of the service troupe-master.
const masterPort = "5050"

// troupeServices are the services that restart when access to the cluster changes.
var troupeServices = []string{"troupe-master", "troupe-agent", "troupe-marathon", "troupe-chronos", "troupe-batch", "troupe-dns", "troupe-lb"}

func newInviteCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "invite",
		Short: "Print the command with which another host joins this host's cluster",
		Long: `Print the command with which another host joins the cluster of this host's service troupe-master. It is valid for 24 hours and for any number
of hosts. With --master, these hosts also become masters, and run Marathon and Chronos if this host does; their state moves to the masters.
Three such hosts tolerate the failure of any one.

With --client, print the command that sets up troupe on a laptop or a CI runner instead. Its credential is valid until "troupe revoke".
It has all permissions, unless --viewer, --deployer or --admin limit it to groups, or --read_only to reading.

The first call makes the cluster reachable from other hosts: it creates certificates in ` + sslDir + `, requires TLS and credentials for all
access, and restarts the troupe-* services. Tasks continue. Later calls also renew the certificates of this host in their last year.`,
		Example: "  sudo troupe invite\n  sudo troupe invite --client=ann --deployer=/shop",
		Args:    cli.NoArguments,
	}
	var advertised string
	set := flags.On(command.Flags())
	set.TextVar(&advertised, "advertise_ip", "IP address of this host that other hosts connect to (default: that of the last invitation, or detected)")
	asMaster := set.Bool("master", false, "let the hosts also run a master")
	private := definePrivateFlag(set)
	client := defineClientFlags(command, set)
	command.RunE = func(command *cobra.Command, _ []string) error {
		if err := client.check(*asMaster); err != nil {
			return cli.UsageError{Err: err}
		}
		if err := checkMaster(); err != nil {
			return err
		}
		advertised = cmp.Or(advertised, serviceMaster().Lookup("advertise_ip").Value.String())
		own := net.ParseIP(advertised)
		if advertised == "" {
			var several []string
			if own, several = ownAddress(nil); own == nil && len(several) == 0 {
				return errors.New("other hosts need an address of this host, which has none; connect it to a network, or set --advertise_ip")
			} else if own == nil {
				return fmt.Errorf("other hosts need an address of this host; select one with --advertise_ip: %s", strings.Join(several, ", "))
			}
		} else if own == nil {
			return cli.UsageError{Err: fmt.Errorf("flag --advertise_ip=%s: expected an IP address", advertised)}
		}
		listen, err := listenIP(own.String(), *private)
		if err != nil {
			return err
		}
		if err := openCluster(command.Context(), own.String(), listen, advertised != "" || *private); err != nil {
			return err
		}
		if err := await(command.Context(), "the master doesn't respond; `journalctl --unit=troupe-master` shows why", reachMaster); err != nil {
			return err
		}
		if client.isSet() {
			return client.invite(command, own)
		}
		token, err := newInvitation(command.Context(), own.String(), *asMaster)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintf(command.OutOrStdout(), "sudo troupe join %s --token=%s\n", net.JoinHostPort(own.String(), masterPort), token)
		return err
	}
	return command
}

// allAddresses makes a daemon listen at every address of its host.
const allAddresses = "0.0.0.0"

func definePrivateFlag(set *flags.Set) *bool {
	return set.Bool("private", false, "make the services listen only at the address that other hosts use, also after later calls")
}

// listenIP returns the address at which the services listen. address is the one that other hosts connect to. The services listen only
// there if private is set, or was set in an earlier invite or join.
func listenIP(address string, private bool) (string, error) {
	if former := hostConfig("agent").Access.Get("ip"); !private && cmp.Or(former, allAddresses) == allAddresses {
		return allAddresses, nil
	}
	if !natroute.IsLocal(net.ParseIP(address)) {
		return "", fmt.Errorf("the services can't listen only at %s (--private), because no interface of this host has that address", address)
	}
	return address, nil
}

// newInvitation returns a token for hosts that join this host's master, which has the given IP address.
func newInvitation(ctx context.Context, ip string, asMaster bool) (invitation.Token, error) {
	if !asMaster {
		return invitation.Directory(sslDir).Invite(time.Now(), false)
	}
	if err := awaitLeader(ctx); err != nil {
		return invitation.Token{}, err
	}
	daemons, err := prepareForMasters(ctx, ip)
	if err != nil {
		return invitation.Token{}, err
	}
	return invitation.Directory(sslDir).InviteMasters(time.Now(), daemons)
}

// checkMaster returns an error unless the user can change the services and this host runs a master of its cluster.
func checkMaster() error {
	if os.Geteuid() != 0 {
		return errNeedsRoot
	}
	_, hasCertificate := os.Stat(filepath.Join(sslDir, "ca.crt"))
	_, hasKey := os.Stat(filepath.Join(sslDir, "ca.key"))
	if hasCertificate == nil && errors.Is(hasKey, os.ErrNotExist) {
		set, _, _ := configuredWith("agent")
		return fmt.Errorf("this host joined the cluster only as an agent; run this command on the host of its master, %s", set.Lookup("master").Value)
	}
	// A master whose host has lost its address restarts continuously, until --advertise_ip corrects that.
	if state, err := exec.Command("systemctl", "is-active", "troupe-master").Output(); err != nil && string(state) != "activating\n" {
		return errors.New("the service troupe-master isn't running; start it with `sudo systemctl enable --now troupe-master`")
	}
	if _, err := access.ReadCredential(cli.HostCredentialFile, zerolog.Nop()); err != nil {
		return fmt.Errorf("%w; list other principals in a separate file, as docs/operations/security.md describes", err)
	}
	return nil
}

// openCluster makes the services of this host reachable over TLS, unless they are already. It can be repeated after an
// interruption.
func openCluster(ctx context.Context, address, listen string, isFixed bool) error {
	certificate := filepath.Join(sslDir, "host.crt")
	set := serviceMaster()
	if present := set.Lookup("ssl_cert_file").Value.String(); present != "" && present != certificate {
		return errors.New("this master has its own TLS configuration; add hosts as docs/operations/security.md describes")
	}
	isOpen := set.Lookup("invitations").Value.String() == sslDir &&
		(!isFixed || set.Lookup("advertise_ip").Value.String() == address && set.Lookup("ip").Value.String() == listen)
	if isOpen {
		renewed, err := renewCertificate()
		if renewed || err != nil || reachMaster(ctx) == nil {
			return err // On a host that joined as a master, the settings below would replace its own.
		}
	}
	awaitAgentID(ctx)
	agent := map[string]string{"hostname": agentName(address), "advertise_ip": address}
	if listen != allAddresses { // By default, the agent looks for its master on the loopback interface.
		agent["master"] = masterAt(listen)
	}
	masters := set.Lookup("masters").Value.String()
	if masters == net.JoinHostPort(set.Lookup("advertise_ip").Value.String(), masterPort) { // The only member of a quorum moves with its host.
		masters = net.JoinHostPort(address, masterPort)
	}
	settings := hostAccess(address, listen, agent)
	settings["master"] = masterAccess(address, listen, masters)
	if err := settings.check(); err != nil {
		return err
	}
	if err := durable.MkdirAll(sslDir, 0o755); err != nil {
		return err
	}
	authority, err := invitation.OpenAuthority(sslDir)
	if err != nil {
		return err
	}
	name := hostname("localhost")
	var certified []net.IP // The first one is the address in the host's record.
	if pair, err := hostCertificate(); err == nil {
		name, certified = invitation.HolderOf(pair.Leaf), pair.Leaf.IPAddresses
	} else if err := storeName(name); err != nil {
		return err
	}
	if len(certified) == 0 || certified[0].String() != address {
		resolvable, err := host.Name(net.ParseIP(address), true)
		if err != nil {
			return err
		}
		names := []string{"host", name, address, resolvable, "localhost", "127.0.0.1"}
		for _, ip := range append(interfaceAddresses(), certified...) { // Hosts that joined at another address continue to use it.
			if !slices.Contains(names, ip.String()) {
				names = append(names, ip.String())
			}
		}
		if _, err := authority.Certify(names, invitation.HostValidity); err != nil {
			return err
		}
	}
	hosts, err := invitation.Directory(sslDir).Hosts(zerolog.Nop())
	if err != nil {
		return err
	}
	_, reader := hosts.Credentials(name)
	if err := errors.Join(writeHostFile(cli.HostReaderFile, reader, 0o644), writeKeystore(), writeHostCluster(masterAt(listen))); err != nil {
		return err
	}
	if err := settings.write(); err != nil {
		return err
	}
	return systemctl(append([]string{"try-restart"}, troupeServices...)...)
}

// storedAgent returns what this host's agent has stored when it registered.
func storedAgent() *mesos.AgentInfo { return checkpoint.PreviousAgent(agentWorkDir()) }

// agentWorkDir returns the work directory of the service troupe-agent.
func agentWorkDir() string {
	set, _, _ := configuredWith("agent", "--defaults="+defaultsDir+"/agent.yaml")
	return set.Lookup("work_dir").Value.String()
}

// awaitAgentID gives an agent that has just started some seconds to register. If it restarted before storing the ID that the
// master has assigned, the master would report that ID as unreachable.
func awaitAgentID(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	for storedAgent().GetId() == nil && isService("is-active", "troupe-agent") && sleep.For(ctx, 100*time.Millisecond) {
	}
}

// agentName returns the hostname for this host's agent. An agent that has registered with a name can't change it without
// losing its tasks. Others take the proposed one.
func agentName(proposed string) string {
	if former := storedAgent().GetHostname(); former != "" && !mesos.IsAddress(former) {
		return former
	}
	return proposed
}

// renewCertificate replaces the certificate of this host if it expires soon, and restarts the services.
func renewCertificate() (renewed bool, err error) {
	present, err := hostCertificate()
	if err != nil || time.Until(present.Leaf.NotAfter) > invitation.Renewal {
		return false, nil // openCluster replaces an unreadable one.
	}
	authority, err := invitation.OpenAuthority(sslDir)
	if err != nil {
		return false, err
	}
	names := slices.Compact(append([]string{"host"}, present.Leaf.DNSNames...)) // The first one is also that of the files.
	for _, ip := range present.Leaf.IPAddresses {
		names = append(names, ip.String())
	}
	if _, err := authority.Certify(names, invitation.HostValidity); err != nil {
		return false, err
	}
	return true, errors.Join(writeKeystore(), systemctl(append([]string{"try-restart"}, troupeServices...)...))
}

// localMaster returns the address of this host's master.
func localMaster() string { return masterAt(serviceMaster().Lookup("ip").Value.String()) }

// masterAt returns the address at which this host reaches its own master. listen is the value of the master's flag --ip.
func masterAt(listen string) string {
	if ip := net.ParseIP(listen); ip == nil || ip.IsUnspecified() {
		listen = "127.0.0.1"
	}
	return net.JoinHostPort(listen, masterPort)
}

// serviceMaster returns the flags of the service troupe-master, which reports errors itself.
func serviceMaster() *flags.Set {
	set, _, _ := configuredWith("master", "--defaults="+defaultsDir+"/master.yaml")
	return set
}

// awaitLeader waits until a master leads and has recovered its registry.
func awaitLeader(ctx context.Context) error {
	return await(ctx, "no master leads; `journalctl --unit=troupe-master` shows why", func(ctx context.Context) error {
		leader, err := hostClusterLeader(ctx)
		if err != nil {
			return err
		}
		return leader.Get(ctx, "/slaves", &struct{}{})
	})
}

// writeKeystore stores the certificate of this host for Marathon and Chronos.
func writeKeystore() error {
	var keystore []byte
	for _, file := range []string{"host.crt", "ca.crt", "host.key"} {
		content, err := os.ReadFile(filepath.Join(sslDir, file))
		if err != nil {
			return err
		}
		keystore = append(keystore, content...)
	}
	return writeHostFile(hostKeystore, keystore, 0o600)
}

// writeHostCluster selects the cluster for this host's tools and services.
func writeHostCluster(master string) error {
	return writeHostFile(cli.HostClusterFile, []byte("master: "+master+"\ncredential: "+cli.HostCredentialFile+"\nssl_ca_file: "+sslDir+"/ca.crt\n"), 0o644)
}

// writeHostFile stores a file of this host's configuration. An existing file keeps its owner, group and mode.
func writeHostFile(path string, content []byte, mode os.FileMode) error {
	return durable.File{Path: path, Mode: mode, Existing: durable.Update}.Write(content)
}

func systemctl(args ...string) error {
	if output, err := exec.Command("systemctl", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("systemctl %s: %w: %s", strings.Join(args, " "), err, output)
	}
	return nil
}

// isService reports whether a query of systemctl, such as is-active, is true for a service.
func isService(query, service string) bool { return systemctl("--quiet", query, service) == nil }

// startTimeout is the time in which a restarted service must respond.
const startTimeout = time.Minute

// reachMaster returns an error unless this host's master responds over TLS.
func reachMaster(ctx context.Context) error {
	client, err := (&transport.TLS{CA: filepath.Join(sslDir, "ca.crt")}).HTTPClient()
	if err != nil {
		return err
	}
	if _, err = (rest.Client{HTTP: client, URL: "https://" + localMaster()}).Call(ctx, http.MethodGet, "/health", nil, nil); rest.Refusal(err) != nil {
		return nil
	}
	return err
}

// await repeats a check until it succeeds.
func await(ctx context.Context, otherwise string, check func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		err := check(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-time.After(200 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("%s: %w", otherwise, err)
		}
	}
}
