package daemon

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/text"
)

// newInitWrapperCommand returns the command for service managers on hosts that are configured with files, like
// mesos-init-wrapper in Mesos packages.
func newInitWrapperCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "init-wrapper master|agent",
		Short: "Run a master or agent with the settings that Mesos packages keep in /etc",
		Long: `Run a master or agent with the settings that Mesos packages keep in /etc:

  /etc/default/mesos, mesos-master, mesos-agent, mesos-slave
      shell assignments: MESOS_* variables set flags; ZK, MASTER, IP, PORT, CLUSTER, LOGS and ISOLATION are other names of flags;
      ULIMIT has the arguments for the shell's ulimit
  /etc/mesos/zk
      default for --zk of the master and --master of the agent
  /etc/mesos/masters
      host:port,… of all masters of a built-in quorum: --masters of the master, --master of the agent. Takes precedence over ZooKeeper
  /etc/mesos-master/FLAG, /etc/mesos-agent/FLAG, /etc/mesos-slave/FLAG
      value of --FLAG; an empty file named ?FLAG means --FLAG, and ?no-FLAG means --no-FLAG
  /etc/mesos-agent/attributes/NAME, /etc/mesos-agent/resources/NAME
      one attribute or resource each

The default of --work_dir is ` + cli.WorkDir + `, as in Mesos packages. Files that package managers and editors leave behind, such as NAME.dpkg-dist,
NAME.rpmnew, NAME~ and .NAME, are ignored.`,
	}
	etc := command.Flags().String("etc", "/etc", "directory to read these files from")
	show := command.Flags().Bool("show", false, "print the command line, one argument per line, instead of running it")
	command.RunE = func(command *cobra.Command, args []string) error {
		if len(args) != 1 || !slices.Contains([]string{"master", "agent", "slave"}, args[0]) {
			return cli.UsageError{Err: fmt.Errorf("expected one argument, master or agent")}
		}
		// Signals must end the daemon. If this process handled them, it would still start the daemon afterwards.
		signal.Reset(os.Interrupt, syscall.SIGTERM)
		if err := command.Context().Err(); err != nil {
			return err
		}
		host := hostSettings{etc: *etc, daemon: strings.Replace(args[0], "slave", "agent", 1)}
		if err := host.read(); err != nil {
			return err
		}
		if *show {
			lines := []string{host.daemon}
			for _, flag := range host.flags {
				if name, _, _ := strings.Cut(flag, "="); mayHoldSecret(flag) {
					flag = name + "=***"
				}
				lines = append(lines, flag)
			}
			_, err := fmt.Fprintln(command.OutOrStdout(), strings.Join(lines, "\n"))
			return err
		}
		err := host.run()
		if host.daemon == "agent" {
			host.agentFlags().reportFailure(command.Context(), err)
		}
		return err
	}
	return command
}

// hostSettings are the settings of a daemon in the host's configuration files.
type hostSettings struct {
	etc, daemon string
	environment []string
	flags       []string
}

// variables maps flags to their different names in the files with assignments.
var variables = map[string]map[string]string{
	"master": {"ZK": "zk", "IP": "ip", "PORT": "port", "CLUSTER": "cluster", "LOGS": "log_dir"},
	"agent":  {"MASTER": "master", "IP": "ip", "ISOLATION": "isolation", "LOGS": "log_dir"},
}

// folders returns the directories of the daemon. The one with the older name comes first, so that the newer one takes
// precedence.
func (h *hostSettings) folders() []string {
	if h.daemon == "agent" {
		return []string{"mesos-slave", "mesos-agent"}
	}
	return []string{"mesos-master"}
}

func (h *hostSettings) read() error {
	if err := h.readAssignments(); err != nil {
		return err
	}
	list, err := text.ReadFile(filepath.Join(h.etc, "mesos", "masters"))
	if err != nil && !os.IsNotExist(err) {
		return err
	}
	masters := text.Trim(list)
	if masters != "" {
		h.add(map[string]string{"master": "masters", "agent": "master"}[h.daemon], masters)
	}
	known := variables[h.daemon]
	for _, name := range slices.Sorted(maps.Keys(known)) {
		if masters != "" && (name == "ZK" || name == "MASTER") {
			continue // In Mesos packages, /etc/mesos/zk applies to all daemons.
		}
		if value := h.variable(name); value != "" {
			h.add(known[name], value)
		}
	}
	for _, folder := range h.folders() {
		if err := h.readFolder(filepath.Join(h.etc, folder)); err != nil {
			return err
		}
	}
	return nil
}

func (h *hostSettings) add(flag, value string) { h.flags = append(h.flags, "--"+flag+"="+value) }

// readAssignments runs the files in a shell, since many contain commands such as `cat /etc/mesos/zk`. Like in Mesos'
// wrapper, a failing command is an error. Otherwise, a missing setting could make a master start its own cluster.
func (h *hostSettings) readAssignments() error {
	url, err := text.ReadFile(filepath.Join(h.etc, "mesos", "zk"))
	if err != nil && !os.IsNotExist(err) {
		return err
	}
	const script = `ZK=$1 MASTER=$1; shift; set -ea; for file do echo "reading $file" >&2; . "$file"; done; set +ea; exec env -0`
	shell := exec.Command(shell(), "-c", script, "sh", text.Trim(url))
	shell.Env = append([]string{"MESOS_WORK_DIR=" + cli.WorkDir}, os.Environ()...)
	shell.Env = append(shell.Env, "ZK=", "MASTER=") // exported, so that env prints them
	sources := map[string]string{}
	for _, name := range append([]string{"mesos"}, h.folders()...) {
		path := filepath.Join(h.etc, "default", name)
		content, err := text.ReadFile(path)
		if os.IsNotExist(err) {
			continue
		}
		if err != nil {
			return err
		}
		// If the last line is `[[ … ]] && X=1` and the condition is false, this is not an error.
		file, err := inMemory(content + "\n:\n")
		if err != nil {
			return fmt.Errorf("read %s: %w", path, err)
		}
		defer file.Close()
		source := fmt.Sprintf("/dev/fd/%d", 3+len(shell.ExtraFiles))
		shell.ExtraFiles, sources[source] = append(shell.ExtraFiles, file), path
		shell.Args = append(shell.Args, source)
	}
	var said strings.Builder
	shell.Stderr = &said
	output, err := shell.Output()
	if err != nil {
		return fmt.Errorf("read settings from %s: %w; run `%s -e` on that file for details", shellErrorPosition(said.String(), sources), err, shell.Args[0])
	}
	h.environment = strings.Split(strings.TrimSuffix(string(output), "\x00"), "\x00")
	return nil
}

// shell returns bash, for which these files are written, if it is installed.
func shell() string {
	if _, err := exec.LookPath("bash"); err == nil {
		return "bash"
	}
	return "sh"
}

// inMemory returns an anonymous file with that content.
func inMemory(content string) (*os.File, error) {
	descriptor, err := unix.MemfdCreate("settings", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(descriptor), "settings")
	_, err = file.WriteString(content)
	return file, err
}

var lineOfShell = pattern.Of(`/dev/fd/\d+: line (\d+):`)

// shellErrorPosition extracts the file and line from a shell's error message. The rest may contain a password.
func shellErrorPosition(said string, sources map[string]string) string {
	files := strings.Split(said, "reading /dev/")
	source, complaints, _ := strings.Cut("/dev/"+files[len(files)-1], "\n")
	if line := lineOfShell().FindStringSubmatch(complaints); line != nil {
		return sources[source] + ", line " + line[1]
	}
	return sources[source]
}

// variable returns the value of an assignment, or an empty string.
func (h *hostSettings) variable(name string) string {
	for _, pair := range h.environment {
		if value, found := strings.CutPrefix(pair, name+"="); found {
			return text.Trim(value)
		}
	}
	return ""
}

// leftover matches the names of backup files created by package managers and editors.
var leftover = pattern.Of(`^\.|^#|~$|\.(dpkg-|ucf-|rpm)[a-z]+$|\.(bak|old|orig|rej|save|swp|tmp)$`)

// settingsIn returns the files and directories with settings.
func settingsIn(folder string) ([]os.DirEntry, error) {
	entries, err := os.ReadDir(folder)
	return slices.DeleteFunc(entries, func(entry os.DirEntry) bool { return leftover().MatchString(entry.Name()) }), err
}

// readFolder reads a directory whose files are named after flags.
func (h *hostSettings) readFolder(folder string) error {
	entries, err := settingsIn(folder)
	if err != nil && !os.IsNotExist(err) {
		return err
	}
	for _, entry := range entries {
		path := filepath.Join(folder, entry.Name())
		info, err := os.Stat(path)
		if err != nil {
			return err
		}
		bare, isBare := strings.CutPrefix(entry.Name(), "?")
		switch {
		case info.IsDir() && (entry.Name() == "attributes" || entry.Name() == "resources"):
			err = h.readList(entry.Name(), path)
		case !info.Mode().IsRegular(), bare == "no-logger": // the log is written to standard error, which the service manager collects
		case isBare:
			h.flags = append(h.flags, "--"+bare)
		default:
			var value string
			value, err = text.ReadFile(path)
			h.add(entry.Name(), text.Trim(value))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readList combines the files in a directory of attributes or resources to the value of a flag.
func (h *hostSettings) readList(flag, folder string) error {
	entries, err := settingsIn(folder)
	if err != nil {
		return err
	}
	var list []string
	for _, entry := range entries {
		value, err := text.ReadFile(filepath.Join(folder, entry.Name()))
		if err != nil {
			return err
		}
		if value = text.Trim(value); value != "" {
			list = append(list, entry.Name()+":"+value)
		}
	}
	if len(list) > 0 {
		h.add(flag, strings.Join(list, ";"))
	}
	return nil
}

// checkNames returns an error with all files that don't correspond to a flag. The daemon would only report the first
// one.
func (h *hostSettings) checkNames() error {
	set := flags.On(pflag.NewFlagSet("", pflag.ContinueOnError))
	if h.daemon == "master" {
		newMasterFlags(set)
	} else {
		newAgentFlags(set)
	}
	var unknown []string
	for _, flag := range h.flags {
		name, _, _ := strings.Cut(strings.TrimPrefix(flag, "--"), "=")
		if set.Lookup(name) == nil {
			unknown = append(unknown, name)
		}
	}
	if unknown == nil {
		return nil
	}
	return fmt.Errorf("unknown flags in %s for the %s: %s; move these files away",
		filepath.Join(h.etc, strings.Join(h.folders(), " and ")), h.daemon, strings.Join(unknown, ", "))
}

// agentFlags returns the flags of the agent without those that are invalid.
func (h *hostSettings) agentFlags() *agentFlags {
	set := flags.On(pflag.NewFlagSet("", pflag.ContinueOnError))
	f := newAgentFlags(set)
	for _, flag := range h.flags {
		if name, value, _ := strings.Cut(strings.TrimPrefix(flag, "--"), "="); set.Lookup(name) != nil {
			_ = set.Set(name, value) // The agent reports invalid values itself.
		}
	}
	return f
}

// mayHoldSecret reports whether a value may contain a secret: addresses with a password, JSON, and values with several
// lines.
func mayHoldSecret(flag string) bool {
	name, value, _ := strings.Cut(flag, "=")
	return name != "--resources" && name != "--attributes" && strings.ContainsAny(value, "@{\n")
}

// moveSecrets moves secrets from the command line to the environment, since every user of the host can read command
// lines.
func (h *hostSettings) moveSecrets() {
	var open []string
	for _, flag := range h.flags {
		name, value, _ := strings.Cut(flag, "=")
		if !mayHoldSecret(flag) {
			open = append(open, flag)
			continue
		}
		// The last value takes precedence, and the command line takes precedence over the environment.
		open = slices.DeleteFunc(open, func(former string) bool { return strings.HasPrefix(former, name+"=") })
		variable := "MESOS_" + strings.ToUpper(strings.ReplaceAll(strings.TrimPrefix(name, "--"), "-", "_")) + "="
		h.environment = slices.DeleteFunc(h.environment, func(former string) bool { return strings.HasPrefix(former, variable) })
		h.environment = append(h.environment, variable+value)
	}
	h.flags = open
}

// run replaces this process with the daemon.
func (h *hostSettings) run() error {
	if err := h.checkNames(); err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	h.moveSecrets()
	h.environment = append(h.environment, calledAsVariable+"=mesos-"+h.daemon)
	program, arguments := self, append([]string{"troupe", h.daemon}, h.flags...)
	if h.variable("ULIMIT") != "" {
		if program, err = exec.LookPath(shell()); err != nil {
			return err
		}
		arguments = append([]string{"sh", "-c", `ulimit $ULIMIT || exit; exec "$@"`, "sh", self}, arguments[1:]...)
	}
	return fmt.Errorf("run %s: %w", program, syscall.Exec(program, arguments, h.environment))
}
