package dockerrun

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"syscall"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/internal/seccomp"
)

// Image is the image of a container.
type Image struct {
	Config *v1.Config
	// ReadFile returns the content of a file in the image, or nil if it doesn't exist.
	ReadFile func(name string) []byte
}

// Configure applies the image and the options to a specification that already contains the root file system, the
// volumes and the environment.
func (o *Options) Configure(spec *shim.Spec, image Image) error {
	spec.WorkingDirectory = path.Join("/", cmp.Or(o.workdir, image.Config.WorkingDir))
	spec.Directories = slices.Sorted(maps.Keys(image.Config.Volumes)) // With Docker, each VOLUME exists, even if no layer has it.
	spec.Limits = append(spec.Limits, o.limits...)
	for _, step := range []func(*shim.Spec, Image) error{o.setProgram, o.setProcesses, o.setUser, o.setRights, o.addMounts} {
		if err := step(spec, image); err != nil {
			return err
		}
	}
	return nil
}

// setProgram chooses the program. As in Mesos, a shell command replaces the image's entry point. Otherwise, the value and
// the arguments of the command replace the image's CMD.
func (o *Options) setProgram(spec *shim.Spec, image Image) error {
	command := o.order.GetCommand()
	entrypoint, arguments, defaults := image.Config.Entrypoint, command.GetArguments(), image.Config.Cmd
	switch {
	case command.GetShell() && o.entrypoint == nil:
		return nil // The containerizer runs it like that of any other container.
	case command.GetShell():
		arguments = []string{"-c", command.GetValue()}
	case command.GetValue() != "":
		arguments = slices.Concat([]string{command.GetValue()}, arguments)
	}
	if o.entrypoint != nil {
		entrypoint, defaults = slices.DeleteFunc([]string{*o.entrypoint}, func(s string) bool { return s == "" }), nil
	}
	if len(arguments) == 0 {
		arguments = defaults
	}
	program := slices.Concat(entrypoint, arguments)
	if len(program) == 0 || program[0] == "" {
		return errors.New("neither the task nor its image specifies a program: set the value of the command")
	}
	spec.Path, spec.Arguments = program[0], program
	return nil
}

// setProcesses chooses process 1 and how the container is stopped. A shell would ignore the signal as process 1, and
// doesn't forward it to its commands.
func (o *Options) setProcesses(spec *shim.Spec, image Image) error {
	shell := o.order.GetCommand().GetShell()
	if !o.order.GetContainer().GetLinuxInfo().GetSharePidNamespace() {
		spec.Namespaces |= syscall.CLONE_NEWPID
		spec.FirstIsInit = !shell && !o.init
	}
	hasIPC := slices.ContainsFunc(spec.Mounts, func(m shim.Mount) bool {
		return m.Target == "/dev/shm" && slices.Contains(spec.HostMounts, shim.HostMount{Path: m.Source})
	})
	if !hasIPC && !o.usesHostIPC() { // The agent doesn't use the isolator namespaces/ipc.
		spec.Namespaces |= syscall.CLONE_NEWIPC
	}
	signal := o.stopSignal
	if signal == 0 {
		var err error
		if signal, err = parseSignal(cmp.Or(image.Config.StopSignal, "SIGTERM")); err != nil {
			return fmt.Errorf("STOPSIGNAL '%s' of the image: %w", image.Config.StopSignal, err)
		}
	}
	spec.StopSignal, spec.StopsFirstOnly = int(signal), !shell
	return nil
}

// setDefault sets an environment variable, unless the task or its image has set it.
func setDefault(spec *shim.Spec, name, value string) {
	if !slices.ContainsFunc(spec.Environment, func(v string) bool { return strings.HasPrefix(v, name+"=") }) {
		spec.Environment = append(spec.Environment, name+"="+value)
	}
}

// defaultCapabilities are the capabilities that Docker leaves to root: CHOWN, DAC_OVERRIDE, FOWNER, FSETID, KILL, SETGID,
// SETUID, SETPCAP, NET_BIND_SERVICE, NET_RAW, SYS_CHROOT, MKNOD, AUDIT_WRITE and SETFCAP, by their numbers in the
// kernel.
const defaultCapabilities = 1<<0 | 1<<1 | 1<<3 | 1<<4 | 1<<5 | 1<<6 | 1<<7 | 1<<8 | 1<<10 | 1<<13 | 1<<18 | 1<<27 | 1<<29 | 1<<31

// setRights limits capabilities and system calls. Limits that linux/capabilities and linux/seccomp have set remain.
func (o *Options) setRights(spec *shim.Spec, _ Image) (err error) {
	rights := &spec.Rights
	base, ceiling := uint64(defaultCapabilities), allCapabilities
	if rights.Bounding != nil {
		base, ceiling = *rights.Bounding, *rights.Bounding
	}
	bounding := base&^o.droppedCapabilities | o.addedCapabilities
	if o.addedCapabilities == allCapabilities && o.droppedCapabilities != allCapabilities {
		bounding = ceiling &^ o.droppedCapabilities
	}
	if o.isPrivileged() {
		if bounding = allCapabilities; ceiling != allCapabilities {
			return errors.New("the container setting 'privileged' exceeds the bounding capabilities of the agent or the task")
		}
	}
	if bounding&^ceiling != 0 {
		return errors.New("the container parameter 'cap-add' exceeds the bounding capabilities of the agent or the task")
	}
	rights.Bounding = &bounding
	if rights.Effective != nil {
		rights.Effective = new(*rights.Effective & bounding)
	}
	rights.NoNewPrivileges = rights.NoNewPrivileges || o.noNewPrivileges
	if rights.Filter == nil && !o.unconfined && !o.isPrivileged() && o.order.GetContainer().GetLinuxInfo().GetSeccomp() == nil {
		rights.Filter, err = seccomp.Default(bounding)
	}
	return err
}

// Finish completes a specification after all isolators, and stores the Record in it.
func (o *Options) Finish(spec *shim.Spec, image Image) error {
	if err := o.setNames(spec); err != nil {
		return err
	}
	if !o.usesHostNetwork() { // Any user can ping, and listen on any port.
		spec.Sysctls = append(spec.Sysctls, "-net/ipv4/ping_group_range=0 2147483647", "-net/ipv4/ip_unprivileged_port_start=0")
	}
	spec.Sysctls = append(spec.Sysctls, o.sysctls...)
	if o.oomScore != nil {
		spec.OOMScoreAdj = *o.oomScore
	}
	memo, err := json.Marshal(Record{
		Environment: []byte(strings.Join(spec.Environment, "\x00")), Filter: spec.Rights.Filter,
		FirstIsInit: spec.FirstIsInit, StopSignal: syscall.Signal(spec.StopSignal), StopsFirstOnly: spec.StopsFirstOnly,
		HealthCheck: CheckOf(image.Config.Healthcheck, image.Config.Shell),
		User:        &User{spec.UID, spec.GID, spec.Groups, spec.Rights.Bounding, spec.Rights.Effective},
	})
	spec.Memo = string(memo)
	return err
}

// Record contains the settings of a running container that can't be read from its processes. Its shim keeps them, so
// agents of later versions must be able to read them.
type Record struct {
	// Environment contains the initial variables, separated by NUL bytes. Programs such as PostgreSQL, Redis and nginx
	// overwrite the kernel's copy.
	Environment []byte
	// These fields are those of shim.Spec.
	Filter         []byte
	FirstIsInit    bool
	StopSignal     syscall.Signal
	StopsFirstOnly bool
	// HealthCheck is nil if the image has none.
	HealthCheck *Check
	// User is nil for containers of versions before 0.5.0.
	User *User
}

// User is the initial user of a container, with its capabilities. Many entry points start as root, and then switch to another user.
type User struct {
	UID, GID            uint32
	Groups              []uint32
	Bounding, Effective *uint64
}

// ParseRecord parses the memo of a shim. It returns nil for containers of other types, and of older versions.
func ParseRecord(memo []byte) *Record {
	record := &Record{}
	if len(memo) == 0 || json.Unmarshal(memo, record) != nil {
		return nil
	}
	return record
}
