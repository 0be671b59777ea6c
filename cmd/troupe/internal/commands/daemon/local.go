package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/mattn/go-isatty"
	"github.com/rs/zerolog"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cluster/dns"
	"github.com/troupe-project/troupe/cluster/loopback"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/node"
	"github.com/troupe-project/troupe/isolation/isolators"
)

// localFlags configure a cluster in a single process.
type localFlags struct {
	set *flags.Set
	*loggingFlags
	*traceFlags
	agents      *uint
	masters     *uint
	workDir, ip *string
	port        *uint16
	resources   *string
	attributes  *string
	isolation   *string

	services           []localService
	all                *bool // run all services, and stop all tasks with the cluster
	stopTasks          *bool
	marathon, balancer *bool
	marathonAt         string // host:port, available once it answers
	balancerPort       *uint16

	started []node.AgentOptions
}

func newLocalCommand(line []string) *cobra.Command {
	command := &cobra.Command{
		Use:   "local [flags] [-- COMMAND [ARGUMENT…]]",
		Short: "Run a local cluster, or one command on a temporary one",
		Long: `Run a master and agents in one process until interrupted. Their state is kept in a directory and used again on the next start. On a
terminal only warnings are logged, unless --logging_level or --log_dir is set.

With --all, also run Marathon, Chronos, the batch queue, DNS and a load balancer.

Ctrl-C stops the tasks, unless --no_stop_tasks is set. After other signals, tasks keep running for ten seconds, in which a new cluster in
the same directory can take them over. Until then, the directory can't be deleted. With --stop_tasks or --all, tasks always stop on exit.

With a command, run it as a task on a temporary cluster, print its output, and exit with its status. That cluster keeps its state below
TMPDIR, whatever --work_dir says, and removes it.`,
		Args: func(command *cobra.Command, args []string) error {
			if command.ArgsLenAtDash() < 0 && len(args) > 0 {
				return cli.UsageError{Err: fmt.Errorf("unexpected argument %q: put -- before the command to run", args[0])}
			}
			return nil
		},
	}
	if onlyListed(command, line) {
		return command
	}
	set := flags.On(command.Flags())
	f := &localFlags{
		set:          set,
		loggingFlags: defineLoggingFlags(set),
		traceFlags:   defineTraceFlags(set),
		masters:      set.Uint("masters", 1, "number of masters, which form a built-in quorum"),
		agents:       set.Uint("agents", 1, "number of agents on this machine"),
		workDir:      set.Text("work_dir", "", "directory for the state of the cluster (default: troupe/local in the user's state directory)"),
		ip:           set.Text("ip", "127.0.0.1", "address to listen on"),
		port:         set.Uint16("port", 5050, "port of the first master; other masters and agents use the next ones; 0: any"),
		resources:    set.Text("resources", "", "resources of each agent (default: an equal share of this machine, at least one CPU)"),
		attributes:   set.Text("attributes", "", "attributes of each agent"),
		isolation:    set.Text("isolation", isolators.Auto, "isolators, as for troupe agent"),
		stopTasks:    set.Bool("stop_tasks", false, "stop all tasks on every exit, as with --all; if false, not even after Ctrl-C"),
	}
	defer set.Section("Services")()
	f.services = []localService{f.defineMarathon(set), f.defineChronos(set), f.defineBatch(set), f.defineDNS(set), f.defineBalancer(set)}
	f.all = set.Bool("all", false, "also run Marathon, Chronos, the batch queue, DNS and a load balancer, and stop all tasks on exit")
	set.Alias("num_slaves", "agents")
	set.Alias("num_agents", "agents")
	command.RunE = func(command *cobra.Command, args []string) error {
		// Variables that don't belong to this command may be for the daemons; start reads them.
		if _, err := set.ReadEnvironment(os.Environ()); err != nil {
			return cli.UsageError{Err: err}
		}
		if *f.agents < 1 || *f.agents > 1000 {
			return cli.UsageError{Err: fmt.Errorf("flag --agents=%d: expected 1 to 1000", *f.agents)}
		}
		if *f.masters < 1 || *f.masters > maxLocalMasters {
			return cli.UsageError{Err: fmt.Errorf("flag --masters=%d: expected 1 to %d", *f.masters, maxLocalMasters)}
		}
		if len(args) > 0 {
			if *f.masters > 1 {
				return cli.UsageError{Err: fmt.Errorf("flag --masters=%d can't be used with a command", *f.masters)}
			}
			if err := f.refuseServices(); err != nil {
				return cli.UsageError{Err: err}
			}
			return f.runCommand(command.Context(), args)
		}
		left, err := f.chooseServices()
		if err != nil {
			return cli.UsageError{Err: err}
		}
		return f.runCluster(command.Context(), command, left)
	}
	return command
}

// runCluster runs until ctx ends. leftOut lists services that could not be started.
func (f *localFlags) runCluster(ctx context.Context, command *cobra.Command, leftOut string) (err error) {
	if !f.set.Changed("logging_level") && f.dir == "" && isatty.IsTerminal(os.Stderr.Fd()) {
		f.level = "WARNING" // Users look for the address, which should not be hidden among log messages.
	}
	log, logFile, err := f.open("local")
	if err != nil {
		return cli.UsageError{Err: err}
	}
	// During shutdown, suppress the nodes' messages about missing peers and tasks.
	log = log.Hook(zerolog.HookFunc(func(e *zerolog.Event, level zerolog.Level, _ string) {
		if ctx.Err() != nil && level < zerolog.ErrorLevel {
			e.Discard()
		}
	}))
	if *f.workDir == "" {
		if *f.workDir, err = stateDir(); err != nil {
			return cli.UsageError{Err: err}
		}
	}
	if err := f.checkPorts(); err != nil {
		return err
	}
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt)
	defer signal.Stop(interrupts)
	cluster, err := f.start(ctx, *f.workDir, *f.port, false, log, logFile)
	if err != nil {
		return err
	}
	stopTasks := *f.all || *f.stopTasks
	keepTasks := !stopTasks && f.set.Changed("stop_tasks")
	defer func() {
		cluster.Stop()
		signal.Stop(interrupts) // It waits for the delivery of the signal that has ended ctx.
		if len(interrupts) > 0 && !stopTasks && !keepTasks {
			err = errors.Join(err, f.stopRemainingTasks(ctx))
		}
	}()
	if stopTasks {
		defer stopGracefully(cluster.Agents)
	}
	running, addresses, end := f.startServices(ctx, cluster.Masters(), log)
	defer end()
	if running.Err() == nil {
		if why := isolators.WhyNoImages(); why != "" && *f.isolation == isolators.Auto {
			fmt.Fprintf(command.OutOrStdout(), "Container images and memory limits are not available: %s.\n", why)
		}
		fmt.Fprintf(command.OutOrStdout(), "The API is at http://%[1]s; state is in %[2]s. Press Ctrl-C to stop.\n"+
			"Open http://%[1]s in a browser to see the cluster.\n%[3]s%[4]s", cluster.Master.Address(), *f.workDir, addresses, leftOut)
		if keepTasks {
			fmt.Fprintln(command.OutOrStdout(), "Tasks keep running for ten seconds after the cluster. To stop them with it, start it with --stop_tasks.")
		}
	}
	return reasonForEnd(running, cluster.Wait(running))
}

// stopRemainingTasks stops the tasks of a stopped cluster, and removes their mounts and firewall rules. The agents keep
// their IDs, and therefore their persistent volumes. Another signal ends the wait for the tasks' grace periods.
func (f *localFlags) stopRemainingTasks(ctx context.Context) error {
	ctx, cancel := signal.NotifyContext(context.WithoutCancel(ctx), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	errs := make([]error, len(f.started))
	var all sync.WaitGroup
	for i, agent := range f.started {
		all.Go(func() { errs[i] = node.StopTasks(ctx, agent) })
	}
	all.Wait()
	return errors.Join(errs...)
}

// maxLocalMasters is more than necessary: each write must reach more than half of them.
const maxLocalMasters = 9

// start starts masters and agents with directories in workDir. If isForCommand is true, the output of tasks isn't limited,
// and the only framework can't authenticate.
func (f *localFlags) start(ctx context.Context, workDir string, port uint16, isForCommand bool, log zerolog.Logger, logFile string) (*node.Cluster, error) {
	workDir, err := filepath.Abs(workDir)
	if err != nil {
		return nil, err
	}
	masters, err := f.masterOptions(workDir, port, log, logFile)
	if err != nil {
		return nil, cli.UsageError{Err: err}
	}
	if wire := masters[0].Wire; isForCommand && wire != nil && slices.Contains(wire.Demanded, "framework") {
		return nil, cli.UsageError{Err: errors.New("flag --authenticate_frameworks can't be used with a command, which has no credentials")}
	}
	var agents []node.AgentOptions
	for i := range *f.agents {
		agentPort := uint(0)
		if port != 0 {
			agentPort = uint(port) + *f.masters + i
		}
		name := fmt.Sprintf("agent-%d", i+1)
		// --master is required, but StartCluster replaces it.
		agentFlags, err := parseFlags(newAgentFlags, slices.Concat(f.below(name), f.place(agentPort), []string{
			"--work_dir=" + filepath.Join(workDir, name), "--runtime_dir=", "--fetcher_cache_dir=",
			"--master=" + *f.ip + ":5050", "--registration_backoff_factor=1secs", "--recovery_timeout=10secs",
			"--resources=" + *f.resources, "--attributes=" + *f.attributes, "--isolation=" + *f.isolation}))
		if err != nil {
			return nil, cli.UsageError{Err: err}
		}
		if isForCommand && !agentFlags.set.Changed("container_logger") { // All of its output is printed.
			agentFlags.choose("sandbox")
		}
		agent, err := agentFlags.find(log.With().Str("node", name).Logger(), logFile)
		if err != nil {
			return nil, cli.UsageError{Err: err}
		}
		agent.Share = int(*f.agents)
		agent.ShareIndex = int(i)
		agent.Attended = true
		if agent.BalancerDir = ""; i == 0 { // Otherwise each request would count once for each agent.
			agent.BalancerDir = filepath.Join(workDir, "domains")
		}
		if !agentFlags.set.Changed("named_ports") && os.Geteuid() != 0 {
			agent.Network.HostPorts.Named = false
		}
		// A different number of agents or another port changes each agent. Users don't benefit from a rejection in this
		// case.
		agent.Agent.ReconfigurationPolicy = new("renew")
		agents = append(agents, agent)
	}
	f.started = agents
	return node.StartClusterOf(ctx, masters, agents)
}

// agentReturnTimeout is the time after which tasks are lost if their agent hasn't returned. A cluster can be started with
// fewer agents than before. Agents are in the same process as the master, so they don't need the ten minutes of others.
const agentReturnTimeout = 30 * time.Second

// masterOptions returns the options of all masters. Several masters must know each other's ports in advance.
func (f *localFlags) masterOptions(workDir string, port uint16, log zerolog.Logger, logFile string) ([]node.MasterOptions, error) {
	together := ""
	if *f.masters > 1 {
		if port == 0 {
			first, err := loopback.FreePorts(int(*f.masters))
			if err != nil {
				return nil, err
			}
			port = uint16(first)
		}
		var addresses []string
		for i := range *f.masters {
			addresses = append(addresses, net.JoinHostPort(*f.ip, strconv.Itoa(int(port)+int(i))))
		}
		together = strings.Join(addresses, ",")
	}
	var all []node.MasterOptions
	for i := range *f.masters {
		name, ownPort := "master", uint(port)
		if i > 0 {
			name, ownPort = fmt.Sprintf("master-%d", i+1), ownPort+i
		}
		masterFlags, err := parseFlags(newMasterFlags, slices.Concat(f.below(name), f.place(ownPort), []string{
			"--work_dir=" + filepath.Join(workDir, name), "--zk=", "--masters=" + together, "--quorum=0",
			"--service_principals=marathon,chronos,troupe-batch"}))
		if err != nil {
			return nil, err
		}
		options, err := masterFlags.find(log.With().Str("node", name).Logger(), logFile)
		if err != nil {
			return nil, err
		}
		options.SecretKeys.Authority, options.SecretKeys.Shared = filepath.Join(workDir, "authority"), true
		if !masterFlags.set.Changed("agent_reregister_timeout") {
			options.Master.AgentReregisterTimeoutNanos = new(int64(agentReturnTimeout))
		}
		if !masterFlags.set.Changed("network_range") && os.Geteuid() != 0 {
			options.Master.NetworkRange = ""
		}
		all = append(all, options)
	}
	return all, nil
}

// place returns the flags for the address of a daemon.
func (f *localFlags) place(port uint) []string {
	return []string{
		fmt.Sprintf("--port=%d", port), "--ip=" + *f.ip, "--ip_discovery_command=", "--hostname=" + *f.ip, "--advertise_ip=", "--advertise_port=0",
	}
}

// stateDir returns the user's directory for state according to the XDG base directory specification.
func stateDir() (string, error) {
	if dir := os.Getenv("XDG_STATE_HOME"); filepath.IsAbs(dir) {
		return filepath.Join(dir, "troupe", "local"), nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("find a directory for state: %w; set --work_dir", err)
	}
	return filepath.Join(home, ".local", "state", "troupe", "local"), nil
}

// parseFlags parses the flags of a daemon within this process. As in mesos-local, environment variables set missing
// flags, so args must contain all flags that other daemons or clusters must not share.
func parseFlags[F any](define func(*flags.Set) F, args []string) (F, error) {
	set := flags.On(pflag.NewFlagSet("local", pflag.ContinueOnError))
	f := define(set)
	if err := set.Parse(args); err != nil {
		return f, err
	}
	_, err := set.ReadEnvironment(os.Environ())
	return f, err
}

// localPort is a port that a local cluster needs.
type localPort struct {
	flag    string // flag that changes it
	number  uint16 // 0 means any
	packets bool   // also UDP
	// left means that a killed cluster may have left a process on this port, which the next cluster takes over.
	left bool
}

// checkPorts returns an error with all occupied ports, since a second cluster on this host needs different values for
// all of them. Two HAProxy processes of the same user would even share the ports and answer for each other's apps.
func (f *localFlags) checkPorts() error {
	var taken []string
	isLeft := true
	by := map[uint16]string{}
	for _, port := range f.neededPorts() {
		if port.number == 0 {
			continue
		}
		if other := by[port.number]; other != "" {
			return fmt.Errorf("flags --%s and --%s can't both use port %d", other, port.flag, port.number)
		}
		by[port.number] = port.flag
		err := tryLocalPort(dns.Address(*f.ip, port.number), port.packets)
		if errors.Is(err, syscall.EADDRINUSE) {
			taken, isLeft = append(taken, fmt.Sprintf("%d (--%s)", port.number, port.flag)), isLeft && port.left
		} else if err != nil {
			return fmt.Errorf("%w; change --%s or --ip", err, port.flag)
		}
	}
	if isLeft {
		return nil
	}
	return fmt.Errorf("ports in use on %s: %s; choose others with these flags, and another --work_dir for a second cluster",
		*f.ip, strings.Join(taken, ", "))
}

func (f *localFlags) neededPorts() (needed []localPort) {
	if *f.port != 0 {
		for i := range *f.masters + *f.agents {
			needed = append(needed, localPort{flag: "port", number: *f.port + uint16(i)})
		}
	}
	for _, service := range f.services {
		if *service.wanted {
			needed = append(needed, service.ports()...)
		}
	}
	return needed
}

func tryLocalPort(address string, packets bool) error {
	streams, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	defer streams.Close()
	if packets {
		datagrams, err := net.ListenPacket("udp", address)
		if err != nil {
			return err
		}
		defer datagrams.Close()
	}
	return nil
}
