package daemon

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"text/tabwriter"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/configfile"
	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// configDir is the directory with the configuration of this host's daemons.
const configDir = "/etc/troupe"

// defineConfigFlags defines --config and --defaults, and returns the files in the order of their precedence. The default
// of --config is the daemon's configuration file on this host, if it exists.
func defineConfigFlags(set *flags.Set, daemon string) []*string {
	file := filepath.Join(configDir, daemon+".yaml")
	if !slices.ContainsFunc(configfile.Paths(file), func(path string) bool { _, err := os.Stat(path); return !os.IsNotExist(err) }) {
		file = ""
	}
	return []*string{
		set.Path("config", file, "YAML file with defaults for flags (default: "+configDir+"/"+daemon+".yaml, if it exists)"),
		set.Path("defaults", "", "YAML file with defaults for flags that --config doesn't set"),
	}
}

func newConfigCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "config",
		Short: "Show or check the configuration of a daemon",
		Long: `Show or check the configuration that a master, agent, Marathon, Chronos or load balancer would use if started on this host without flags.
It comes from environment variables, the configuration file and defaults.`,
	}
	command.AddCommand(newConfigShowCommand(), newConfigCheckCommand(), newConfigSetCommand())
	return command
}

func newConfigShowCommand() *cobra.Command {
	command := &cobra.Command{Use: "show master|agent|marathon|chronos|batch|lb", Short: "Print each flag with its value", Args: oneDaemon}
	files := defineFileFlags(command)
	origin := command.Flags().Bool("origin", false, "print the source of each value")
	command.RunE = func(command *cobra.Command, args []string) error {
		set, _, err := configuredWith(args[0], files()...)
		if err != nil {
			fmt.Fprintf(command.ErrOrStderr(), "The %s would not start; run `troupe config check %[1]s` for the reasons.\n", args[0])
		}
		out := tabwriter.NewWriter(command.OutOrStdout(), 0, 0, 2, ' ', 0)
		set.Show(func(name, value, from string) {
			line := name + "=" + cli.Printable(zookeeper.Hide(value))
			if *origin {
				line += "\t" + from
			}
			fmt.Fprintln(out, line)
		})
		return out.Flush()
	}
	return command
}

func newConfigCheckCommand() *cobra.Command {
	command := &cobra.Command{Use: "check master|agent|marathon|chronos|batch|lb", Short: "Report all configuration errors with their line numbers", Args: oneDaemon}
	files := defineFileFlags(command)
	command.RunE = func(command *cobra.Command, args []string) error {
		set, readFiles, err := configuredWith(args[0], files()...)
		if err = errors.Join(err, set.Located(readFiles())); err != nil {
			fmt.Fprintln(command.ErrOrStderr(), err)
			if args[0] == "lb" && !command.Flags().Changed("defaults") { // They choose another proxy.
				fmt.Fprintln(command.ErrOrStderr(), "To check the service troupe-lb, add --defaults=/usr/share/troupe/lb.yaml")
			}
			return cli.ExitStatus(1)
		}
		return nil
	}
	return command
}

// defineFileFlags defines --config and --defaults, and returns a function that lists those that are set for a daemon.
func defineFileFlags(command *cobra.Command) func() []string {
	file := command.Flags().String("config", "", "configuration file to read instead of the daemon's")
	defaults := command.Flags().String("defaults", "", "file with further defaults; the troupe-* services use /usr/share/troupe/DAEMON.yaml")
	return func() (line []string) {
		if *file != "" {
			line = append(line, "--config="+*file)
		}
		if *defaults != "" {
			line = append(line, "--defaults="+*defaults)
		}
		return line
	}
}

func oneDaemon(_ *cobra.Command, args []string) error {
	if len(args) == 1 && slices.Contains([]string{"master", "agent", "marathon", "chronos", "batch", "lb"}, args[0]) {
		return nil
	}
	return cli.UsageError{Err: fmt.Errorf("expected one argument: master, agent, marathon, chronos, batch or lb")}
}

// configuredWith returns the flags of a daemon with their configured values, and a function that reads the files in these
// flags. The error describes invalid values.
func configuredWith(daemon string, line ...string) (set *flags.Set, files func() error, err error) {
	set = flags.On(pflag.NewFlagSet(daemon, pflag.ContinueOnError))
	complete, files := completion(set, daemon)
	if err := set.Parse(line); err != nil {
		return set, files, err
	}
	return set, files, complete()
}

// completion defines the flags of a daemon. It returns a function that sets their values like the daemon does, and one
// that reads the files in these flags.
func completion(set *flags.Set, daemon string) (complete, files func() error) {
	switch daemon {
	case "marathon":
		return newMarathonFlags(set).completion()
	case "chronos":
		return newChronosFlags(set).completion()
	case "batch":
		return newBatchFlags(set).completion()
	case "lb":
		return newBalancerFlags(set).completion()
	case "master":
		f := newMasterFlags(set)
		files = func() error { _, err := f.find(zerolog.Nop(), ""); return err }
	default:
		f := newAgentFlags(set)
		files = func() error { _, err := f.find(zerolog.Nop(), ""); return err }
	}
	config := defineConfigFlags(set, daemon)
	return func() error {
		_, err := set.Complete(os.Environ(), config...)
		return err
	}, files
}

func (f *serviceFlags) completion() (complete, files func() error) {
	f.settings = defaultServiceSettings(f.daemon, f.daemon) // the service uses this program name
	return func() error { return f.complete(os.Environ()) }, func() error {
		if f.set.Refused() != nil {
			return nil // already reported
		}
		_, err := f.way.Access()
		err = errors.Join(err, inFlag("http_address", tryListen(f.address, 0)), inFlag("https_address", tryListen(f.secureAddress, 0)))
		if f.keystore != "" {
			_, wrongStore := readKeystore(f.keystore, f.password)
			err = errors.Join(err, inFlag("ssl_keystore_path", wrongStore))
		}
		return err
	}
}

func (f *balancerFlags) completion() (complete, files func() error) {
	return func() error { _, err := f.set.Complete(nil, f.domains.config...); return err }, func() error {
		if f.domains.proxy != proxyBuiltin {
			_, err := exec.LookPath(f.program)
			return inFlag("haproxy", err)
		}
		err := errors.Join(inFlag("listener", tryListen(f.options.Listener, 0)), inFlag("stats_listener", tryListen(f.domains.statsAddress(), 0)))
		if log := f.domains.accessLog; log != "" && log != "-" && filepath.Dir(log) != balancerLogDir {
			_, missing := os.Stat(filepath.Dir(log))
			err = errors.Join(err, inFlag("access_log", missing))
		}
		return err
	}
}

// balancerLogDir is created by systemd when troupe-lb starts.
const balancerLogDir = "/var/log/troupe-lb"
