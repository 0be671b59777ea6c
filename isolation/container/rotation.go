package container

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
	"github.com/troupe-project/troupe/isolation/rotate"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/outputfiles"
	"github.com/troupe-project/troupe/messages/units"
)

// Rotator is a Logger whose files are rotated. The container then writes to pipes, and its shim copies the output to
// the files that Open returns. Rotation fails if the settings of the task are invalid.
type Rotator interface {
	Logger
	Rotation(order *local.LaunchContainer) (stdout, stderr rotate.Limits, err error)
}

// Rotating is a Logger that limits the size of the files stdout and stderr in the sandbox. It understands the variables
// with which tasks configure the LogrotateContainerLogger of Mesos.
type Rotating struct {
	sandboxLogger
	// Stdout and Stderr are the limits of tasks that don't set their own.
	Stdout, Stderr rotate.Limits
	// Prefix is the beginning of the variables' names. The default is CONTAINER_LOGGER_.
	Prefix string
}

// DefaultRotation are the limits of each stream: 50 MB in five files.
var DefaultRotation = rotate.Limits{Size: 10 << 20, Files: 5}

// RotateLogger is the name of the Rotating logger.
const RotateLogger = "rotate"

func init() {
	register := func(limits rotate.Limits, names ...string) {
		for _, name := range names {
			RegisterLogger(name, func() (Logger, error) { return Rotating{Stdout: limits, Stderr: limits}, nil })
		}
	}
	register(DefaultRotation, RotateLogger)
	// The loggers of Mesos and DC/OS keep no old files, unless an option sets their number.
	register(rotate.Limits{Size: 10 << 20, Files: 1}, "org_apache_mesos_LogrotateContainerLogger", "com_mesosphere_mesos_JournaldLogger")
}

// Rotation implements Rotator.
func (r Rotating) Rotation(order *local.LaunchContainer) (stdout, stderr rotate.Limits, err error) {
	prefix := r.Prefix
	if prefix == "" {
		prefix = "CONTAINER_LOGGER_"
	}
	for _, variable := range order.GetCommand().GetEnvironment().GetVariables() {
		name, isSetting := strings.CutPrefix(variable.GetName(), prefix)
		if !isSetting {
			continue
		}
		if err := r.set(strings.ToLower(name), variable.GetValue()); err != nil {
			//lint:ignore ST1005 Mesos words it so
			return stdout, stderr, fmt.Errorf("Failed to load container logger settings: variable %s: %w", variable.GetName(), err)
		}
	}
	return r.Stdout, r.Stderr, nil
}

// Configure sets a parameter of Mesos' logger or of the logger of DC/OS. Parameters of programs that aren't used have no
// effect.
func (r *Rotating) Configure(name, value string) error {
	switch name {
	case "environment_variable_prefix":
		r.Prefix = value
		return nil
	case "logrotate_path", "launcher_dir", "companion_dir", "libprocess_num_worker_threads":
		return nil
	}
	return r.set(name, value)
}

// set changes a setting that tasks can also change.
func (r *Rotating) set(name, value string) error {
	switch name {
	case "max_stdout_size", "logrotate_max_stdout_size":
		return setSize(&r.Stdout, value)
	case "max_stderr_size", "logrotate_max_stderr_size":
		return setSize(&r.Stderr, value)
	case "logrotate_stdout_options":
		return setFiles(&r.Stdout, value)
	case "logrotate_stderr_options":
		return setFiles(&r.Stderr, value)
	case "destination_type", "extra_labels", "max_label_payload_size", "fluentbit_ip", "fluentbit_port":
		return nil // for the other destinations of the logger of DC/OS
	}
	return fmt.Errorf("unknown setting '%s'", name)
}

func setSize(limits *rotate.Limits, value string) error {
	size, err := units.ParseBytes(value)
	if err != nil {
		return err
	}
	if int(size) < MinLogSize() {
		return fmt.Errorf("expected at least %d bytes", MinLogSize())
	}
	limits.Size = int(size)
	return nil
}

// MinLogSize returns the minimum size of a rotated file: a memory page, as in Mesos.
func MinLogSize() int { return os.Getpagesize() }

// MaxLogFiles is the maximum number of files for each output stream.
const MaxLogFiles = outputfiles.MaxFiles

// scripts are the options of logrotate that are followed by commands, up to the line endscript.
var scripts = []string{"postrotate", "prerotate", "firstaction", "lastaction", "preremove"}

// setFiles reads the option "rotate N" of logrotate, the number of old files. Other options have no effect. In
// particular, scripts aren't executed, because they would run on the host.
func setFiles(limits *rotate.Limits, options string) error {
	inScript := false
	for line := range strings.Lines(options) {
		fields := strings.Fields(line)
		switch {
		case len(fields) == 0:
		case inScript:
			inScript = fields[0] != "endscript"
		case slices.Contains(scripts, fields[0]):
			inScript = true
		case fields[0] == "rotate" && len(fields) > 1:
			old, err := strconv.Atoi(fields[1])
			if err != nil || old < 0 || old >= MaxLogFiles {
				return fmt.Errorf("option 'rotate %s': expected a number from 0 to %d", fields[1], MaxLogFiles-1)
			}
			limits.Files = old + 1
		}
	}
	return nil
}

// output returns the standard streams of the command, with the streams that the shim copies to files.
func (ct *container) output(standard streams) (streams, error) {
	rotator, rotates := ct.containerizer.options.Logger.(Rotator)
	terminal := ct.order.GetContainer().GetTtyInfo()
	// Many images open /dev/stdout as their log file, which would truncate a regular file.
	_, writesFiles := ct.containerizer.options.Logger.(sandboxLogger)
	if !rotates && terminal == nil && !(writesFiles && IsDocker(ct.order)) {
		return standard, nil
	}
	account := ownerOf(ct.spec)
	if rotates {
		stdout, stderr, err := rotator.Rotation(ct.order)
		if err != nil {
			return standard, err
		}
		ct.spec.Rotation = []rotate.Limits{stdout, stderr}
	}
	if terminal != nil {
		return ct.terminal(terminal, account, standard)
	}
	return ct.pipes(standard, account)
}

// ownerOf returns the user of a command, or nil for the agent's own.
func ownerOf(spec *shim.Spec) *host.Account {
	if !spec.SwitchUser {
		return nil
	}
	return &host.Account{UID: spec.UID, GID: spec.GID}
}

// record adds the streams that the shim copies to files. Each one consists of a source, a file and its folder.
func (ct *container) record(standard streams, sources, files []*os.File) (streams, error) {
	ct.spec.Recorded = true
	for i, source := range sources {
		folder, err := taskfiles.OpenSandboxDirectory(ct.order.GetSandbox())
		if err != nil {
			return standard, fmt.Errorf("open sandbox: %w", err)
		}
		standard = append(standard, source, files[i], folder)
	}
	return standard, nil
}

// pipes replaces the output files of the command by pipes. The command's user owns them, so that its processes can open
// /dev/stdout.
func (ct *container) pipes(standard streams, owner *host.Account) (streams, error) {
	files := []*os.File{standard[1], standard[2]}
	var sources []*os.File
	for i := range files {
		var ends [2]int
		if err := unix.Pipe2(ends[:], unix.O_CLOEXEC); err != nil {
			return standard, fmt.Errorf("create pipe for the output: %w", err)
		}
		sources = append(sources, os.NewFile(uintptr(ends[0]), "output"))
		standard[i+1] = os.NewFile(uintptr(ends[1]), "output")
		if err := owner.Own(standard[i+1]); err != nil {
			return append(standard, sources...), fmt.Errorf("create pipe for the output: %w", err)
		}
	}
	return ct.record(standard, sources, files)
}
