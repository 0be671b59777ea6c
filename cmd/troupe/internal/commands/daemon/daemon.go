// Package daemon contains the commands that run nodes and the included services: master, agent, local, marathon,
// chronos. Each flag of a daemon is defined in a single line, in masterflags.go, agentflags.go, or a file for common
// flags.
package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/quorum"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/node"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/clients"
	"github.com/troupe-project/troupe/isolation/checkpoint"
	"github.com/troupe-project/troupe/isolation/image"
	"github.com/troupe-project/troupe/isolation/isolators"
)

func newMasterCommand(line []string) *cobra.Command {
	command := &cobra.Command{Use: "master", Short: "Run a master", Args: cli.NoArguments}
	if onlyListed(command, line) {
		return command
	}
	f := newMasterFlags(flags.On(command.Flags()))
	config := defineConfigFlags(f.set, "master")
	version := cli.DefineVersionFlag(f.set)
	command.RunE = func(command *cobra.Command, _ []string) error {
		if *version {
			return cli.PrintMesosVersion(command)
		}
		log, logFile, err := prepare(f.set, config, f.loggingFlags, "master", unusedByMaster)
		if err != nil {
			return cli.UsageError{Err: err}
		}
		options, err := f.find(log, logFile)
		if err != nil {
			return cli.UsageError{Err: err}
		}
		hasState := options.WorkDir != "" && statestore.Exists(options.WorkDir)
		if err := cmp.Or(checkFormer(options), f.checkFormerAddress(options.WorkDir, hasState)); err != nil {
			return err
		}
		node.ReduceGC()
		saveMemory(command.Context())
		master, err := node.StartMaster(command.Context(), options)
		if err != nil {
			return err
		}
		defer master.Stop()
		f.recordAddress(log, options.WorkDir)
		log.Info().Str("address", master.Address()).Msg("the master is up")
		f.warnOfLoopback(log, options.Place, master.Address())
		return master.Wait(command.Context())
	}
	return command
}

// checkFormer checks whether the master previously used another storage for its registry.
func checkFormer(options node.MasterOptions) error {
	switch {
	case options.WorkDir == "" || options.Election != nil:
	case options.Quorum == nil:
		return quorum.CheckAlone(options.WorkDir)
	case quorum.LeavesBehind(options.WorkDir):
		options.Log.Warn().Str("work_dir", options.WorkDir).Msg("ignoring the state from when this master ran alone, including its weights and quota. To keep it, " +
			"copy registry.db to the --work_dir of a temporary master without --masters, run `troupe backup` there, and restore the file with `troupe restore --masters`")
	}
	return nil
}

func newAgentCommand(line []string) *cobra.Command {
	command := &cobra.Command{Use: "agent", Aliases: []string{"slave"}, Short: "Run an agent", Args: cli.NoArguments}
	if onlyListed(command, line) {
		return command
	}
	command.Long = "Run an agent.\n\nThe isolators for --isolation are: " + strings.Join(isolators.Names(), ", ") + "."
	f := newAgentFlags(flags.On(command.Flags()))
	config := defineConfigFlags(f.set, "agent")
	version := cli.DefineVersionFlag(f.set)
	command.RunE = func(command *cobra.Command, _ []string) error {
		if *version {
			return cli.PrintMesosVersion(command)
		}
		err := f.run(command.Context(), config)
		if errors.Is(err, node.ErrRetired) { // The status keeps systemd from restarting troupe-agent.
			return cli.ForScripts(cli.Refused(fmt.Errorf("%w; to add this host to the cluster again, run `sudo troupe join --again`", err)))
		}
		if err != nil && command.Context().Err() == nil {
			f.reportFailure(command.Context(), err)
		}
		return err
	}
	return command
}

// recoverStop is the value of --recover that stops all tasks instead of starting the agent.
const recoverStop = "stop"

// run runs the agent until it ends.
func (f *agentFlags) run(ctx context.Context, config []*string) error {
	log, logFile, err := prepare(f.set, config, f.loggingFlags, "agent", unusedByAgent)
	if err != nil {
		return cli.UsageError{Err: err}
	}
	options, err := f.find(log, logFile)
	if err != nil {
		return cli.UsageError{Err: err}
	}
	if options.Agent.GetRecover() == recoverStop {
		log.Info().Msg("stopping all tasks")
		return node.StopTasks(ctx, options)
	}
	hasState := checkpoint.PreviousAgent(options.Agent.WorkDir).GetId() != nil
	if err := f.checkFormerAddress(options.Agent.WorkDir, hasState); err != nil {
		return err
	}
	agent, err := node.StartAgent(ctx, options)
	if err != nil {
		return err
	}
	defer agent.Stop()
	f.recordAddress(log, options.Agent.WorkDir)
	saveMemory(ctx)
	leaveOnSignal(ctx, agent)
	log.Info().Str("address", agent.Address()).Msg("the agent is up")
	f.warnOfLoopback(log, options.Place, agent.Address())
	return agent.Wait(ctx)
}

// leaveOnSignal removes an agent permanently from the cluster after SIGUSR1.
func leaveOnSignal(ctx context.Context, agent *node.Node) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGUSR1)
	go func() {
		select {
		case <-signals:
			agent.LeaveCluster("SIGUSR1")
		case <-ctx.Done():
		}
	}()
}

// prepare reads the environment and the configuration file, and opens the log, whose file can be rotated.
func prepare(set *flags.Set, config []*string, logging *loggingFlags, daemon string, unused flags.AllUnused) (zerolog.Logger, string, error) {
	unknown, err := set.Complete(os.Environ(), config...)
	if err != nil {
		return zerolog.Nop(), "", err
	}
	log, logFile, err := logging.open(daemon)
	surviveHangup(log)
	for _, name := range unknown {
		if strings.HasPrefix(name, "MESOS_NATIVE_") {
			continue // for programs that use libmesos; see passLibmesos
		}
		log.Warn().Str("variable", name).Msg("ignoring unknown environment variable")
	}
	warnOfUnused(log, unused.Ignored(set))
	return log, logFile, err
}

// find completes the options: it reads the files in flags and determines the host's properties. The error contains all
// problems.
func (f *masterFlags) find(log zerolog.Logger, logFile string) (node.MasterOptions, error) {
	options := f.options
	var wrongElection, wrongPlace error
	options.Election, wrongElection = f.election()
	others := cli.SplitList(f.masters)
	if options.Election != nil {
		others = slices.Clone(options.Election.Ensemble.Servers)
	}
	options.Place, wrongPlace = f.place(others, "")
	if wrongPlace == nil && options.Election != nil && f.defaultsToLoopback() {
		wrongPlace = missingAddress("ip", "the agents in ZooKeeper's registry may be on other hosts")
	}
	if wrongPlace == nil {
		options.Quorum, wrongPlace = f.members(&options.Place)
	}
	if options.Quorum != nil && f.auth.invitations == sslDir {
		options.Quorum.Remember = rememberMasters("/", f.masters)
	}
	options.Allocator.Domain = options.Master.Info.Domain
	if f.masters != "" && options.WorkDir == "" {
		options.WorkDir = workDirOfMembers
	}
	if f.registry != "replicated_log" {
		options.WorkDir = ""
	}
	options.Recording, options.API, options.Log = f.recording, api(f.set, logFile, unusedByMaster), log
	options.Graphite = f.graphite
	options.MissingAuthentication = flagsOff(map[string]bool{
		"authenticate_agents": f.auth.agents, "authenticate_frameworks": f.auth.frameworks,
		"authenticate_http_frameworks": f.auth.httpFrameworks, "authenticate_http_readwrite": f.auth.readWrite,
	})
	f.modules.warn(log, "")
	options.AnyPeerAddress = cli.SwitchedOff(matchPeers)
	return options, errors.Join(wrongElection, wrongPlace, f.auth.apply(&options, log))
}

// find is the same for an agent.
func (f *agentFlags) find(log zerolog.Logger, logFile string) (node.AgentOptions, error) {
	options := f.options
	certificates, _ := f.certificates() // place reports errors in the certificates.
	client, _ := certificates.HTTPClient()
	var others []string
	if f.master != "" {
		var err error
		options.Master, err = election.ParseSource(f.master, election.SourceOptions{
			SessionTimeout: f.sessionTimeout, ManyClients: true, Client: client, TLS: certificates != nil,
			MastersFile: cli.MembersFile(options.Agent.WorkDir),
			// Only clusters of `troupe invite`, which can get more masters, use this scheme.
			Follow: slices.Contains(cli.SplitList(f.auth.schemes), "master"),
		})
		if err != nil {
			return options, fmt.Errorf("flag --master: %w", err)
		}
		others = election.Likely(options.Master)
	}
	former := checkpoint.PreviousAgent(options.Agent.WorkDir).GetHostname()
	var wrongPlace error
	if options.Place, wrongPlace = f.place(others, former); wrongPlace == nil {
		f.tellAddress(options.Agent, options.Place)
	}
	options.Isolation = withNetworks(options.Isolation, options.Network)
	passLibmesos(options.Agent)
	f.imageFlags.fill(&options)
	f.dockerFlags.fill(&options, f.images)
	options.Recording, options.API, options.Log = f.recording, api(f.set, logFile, unusedByAgent), log
	options.MissingAuthentication = flagsOff(map[string]bool{"authenticate_http_readwrite": f.auth.readWrite})
	f.modules.warn(log, f.loggerFlags.name, f.estimator, f.controller)
	options.Graphite, options.AnyPeerAddress = f.graphite, cli.SwitchedOff(matchPeers)
	var wrongRegistries error
	if options.Images != nil || options.Docker != nil {
		wrongRegistries = inFlag("docker_config", image.CheckCredentials(f.images.Config))
	}
	var wrongLogger error
	options.Logger, wrongLogger = f.loggerFlags.apply()
	return options, errors.Join(wrongPlace, wrongRegistries, wrongLogger, f.auth.apply(&options, log))
}

// flagsOff returns the flags whose values are false, sorted and with their dashes.
func flagsOff(values map[string]bool) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if !values[name] {
			names = append(names, "--"+name)
		}
	}
	return names
}

// api returns the daemon's settings for /flags, /state and recordings.
func api(set *flags.Set, logFile string, unused flags.AllUnused) node.API {
	shown := set.Values()
	for name, value := range shown {
		shown[name] = zookeeper.Hide(value)
	}
	return node.API{Flags: shown, Unused: unused.Ignored(set), Build: cli.Build(), LogFile: logFile}
}

// Commands returns the commands of this package for a command line, or the complete commands if it is nil. Daemons have
// hundreds of flags, and defining them would take a tenth of the start time of every other command.
func Commands(line []string) []*cobra.Command {
	return []*cobra.Command{
		newMasterCommand(line),
		newAgentCommand(line),
		newLocalCommand(line),
		newMarathonCommand(line),
		newDNSCommand(line),
		newChronosCommand(line),
		newBatchQueueCommand(line),
		newBalancerCommand(line),
		newInitWrapperCommand(),
		newConfigCommand(),
		clients.ThroughContext(newInviteCommand()),
		newJoinCommand(),
		clients.ThroughContext(newRevokeCommand()),
	}
}

// onlyListed reports whether a command only needs to be listed, because the command line doesn't contain its name.
// `troupe man` may need all commands completely.
func onlyListed(command *cobra.Command, line []string) bool {
	about := func(word string) bool { return word == command.Name() || command.HasAlias(word) || word == "man" }
	if line == nil || slices.ContainsFunc(line, about) {
		return false
	}
	command.Run = func(*cobra.Command, []string) {} // cobra only lists runnable commands
	return true
}
