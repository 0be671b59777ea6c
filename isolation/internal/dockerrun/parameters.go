package dockerrun

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/docker/go-units"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/internal/seccomp"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/pattern"
)

// Options contains the parameters of a container.
type Options struct {
	// Hostname is empty, and PIDsLimit is 0, if the parameters don't set them.
	Hostname  string
	PIDsLimit int64
	Devices   []Device
	// DeviceRules allow devices that can appear later, such as those of USB.
	DeviceRules []DeviceRule

	order *local.LaunchContainer

	user       string
	groups     []string
	entrypoint *string
	workdir    string
	init       bool
	stopSignal syscall.Signal
	oomScore   *int
	domainname string

	addedCapabilities, droppedCapabilities uint64
	noNewPrivileges, unconfined            bool
	limits                                 []shim.Limit
	sysctls                                []string

	hostPID, hostIPC bool

	readOnly bool
	tmpfs    []shim.Mount

	// hosts contains lines for /etc/hosts. resolver contains the values for resolv.conf by their keyword.
	hosts    []string
	resolver map[string][]string
	// gatewayNames are the names of the host in /etc/hosts.
	gatewayNames []string
}

// parameters contains the supported options of `docker run`.
var parameters = map[string]func(o *Options, value string) error{
	"add-host":           (*Options).addHost,
	"cap-add":            func(o *Options, value string) error { return addCapability(&o.addedCapabilities, value) },
	"cap-drop":           func(o *Options, value string) error { return addCapability(&o.droppedCapabilities, value) },
	"device":             (*Options).addDevice,
	"device-cgroup-rule": (*Options).addDeviceRule,
	"dns":                (*Options).addNameServer,
	"dns-option":         func(o *Options, value string) error { return o.addToResolver("options", value) },
	"dns-search":         func(o *Options, value string) error { return o.addToResolver("search", value) },
	"domainname":         func(o *Options, value string) error { return setName(&o.domainname, value) },
	"entrypoint":         func(o *Options, value string) error { o.entrypoint = &value; return nil },
	"group-add":          func(o *Options, value string) error { o.groups = append(o.groups, value); return nil },
	"hostname":           func(o *Options, value string) error { return setName(&o.Hostname, value) },
	"init":               func(o *Options, value string) error { return setBool(&o.init, value) },
	"ipc": func(o *Options, value string) error {
		return setNamespace(&o.hostIPC, value, "", "private", "shareable")
	},
	"label":         func(*Options, string) error { return nil }, // Marathon adds one for tools that talk to the engine.
	"oom-score-adj": (*Options).setOOMScore,
	"pid":           func(o *Options, value string) error { return setNamespace(&o.hostPID, value, "") },
	"pids-limit":    (*Options).setPIDsLimit,
	"read-only":     func(o *Options, value string) error { return setBool(&o.readOnly, value) },
	"security-opt":  (*Options).addSecurityOption,
	"shm-size":      (*Options).setShmSize,
	"stop-signal":   func(o *Options, value string) (err error) { o.stopSignal, err = parseSignal(value); return err },
	"sysctl":        (*Options).addSysctl,
	"tmpfs":         (*Options).addTmpfs,
	"ulimit":        (*Options).addLimit,
	"user":          func(o *Options, value string) error { o.user = value; return nil },
	"workdir":       func(o *Options, value string) error { o.workdir = value; return requireAbsolute(value) },
}

// ErrNeedsEngine is the error for settings that only a Docker engine supports.
var ErrNeedsEngine = errors.New("requires a Docker engine, but this agent's --containerizers doesn't contain docker")

// Parse checks the parameters of a container. For other types than DOCKER, the options are empty.
func Parse(order *local.LaunchContainer) (*Options, error) {
	o := &Options{order: order}
	if order.GetContainer().GetType() != mesos.ContainerInfo_DOCKER {
		return o, nil
	}
	for _, parameter := range order.GetContainer().GetDocker().GetParameters() {
		key, value := parameter.GetKey(), parameter.GetValue()
		set := parameters[key]
		if set == nil {
			return nil, fmt.Errorf("the container parameter '%s' %w", key, ErrNeedsEngine)
		}
		if err := set(o, value); err != nil {
			return nil, fmt.Errorf("the container parameter %s=%s: %w", key, value, err)
		}
	}
	return o, nil
}

func (o *Options) usesHostNetwork() bool {
	return o.order.GetContainer().GetDocker().GetNetwork() == mesos.ContainerInfo_DockerInfo_HOST
}

func (o *Options) usesHostIPC() bool {
	return o.hostIPC || o.order.GetContainer().GetLinuxInfo().GetIpcMode() == mesos.LinuxInfo_SHARE_PARENT
}

func setBool(option *bool, value string) (err error) {
	if *option, err = strconv.ParseBool(cmp.Or(value, "true")); err != nil {
		return errors.New("expected true or false")
	}
	return nil
}

func requireAbsolute(name string) error {
	if !path.IsAbs(name) {
		return errors.New("expected an absolute path")
	}
	return nil
}

// isWord reports whether a text can be a field in /etc/hosts or resolv.conf.
func isWord(text string) bool {
	return text != "" && !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' })
}

func setName(option *string, value string) error {
	const longest = 64 // HOST_NAME_MAX
	if *option = value; !isWord(value) || len(value) > longest {
		return fmt.Errorf("expected a name of at most %d characters without spaces", longest)
	}
	return nil
}

func (o *Options) addHost(value string) error {
	name, text, found := strings.Cut(value, "=")
	if !found {
		name, text, _ = strings.Cut(value, ":")
	}
	if text == hostGateway && isWord(name) {
		o.gatewayNames = append(o.gatewayNames, name)
		return nil
	}
	address, err := netip.ParseAddr(strings.Trim(text, "[]"))
	if err != nil || !isWord(name) {
		return errors.New("expected NAME:ADDRESS, such as db:192.0.2.7")
	}
	o.hosts = append(o.hosts, address.String()+"\t"+name+"\n")
	return nil
}

func (o *Options) addNameServer(value string) error {
	if _, err := netip.ParseAddr(value); err != nil {
		return errors.New("expected an IP address")
	}
	return o.addToResolver("nameserver", value)
}

func (o *Options) addToResolver(keyword, value string) error {
	if !isWord(value) {
		return errors.New("expected a value without spaces")
	}
	if o.resolver == nil {
		o.resolver = map[string][]string{}
	}
	o.resolver[keyword] = append(o.resolver[keyword], value)
	return nil
}

// allCapabilities is the set that the name ALL stands for.
const allCapabilities = ^uint64(0)

func addCapability(set *uint64, value string) error {
	name := strings.TrimPrefix(strings.ToUpper(value), "CAP_")
	switch number := slices.Index(seccomp.Capabilities, name); {
	case name == "ALL":
		*set = allCapabilities
	case number < 0:
		return errors.New("expected ALL or a capability such as NET_ADMIN")
	default:
		*set |= 1 << number
	}
	return nil
}

func (o *Options) addSecurityOption(value string) error {
	name, setting, _ := strings.Cut(strings.Replace(value, ":", "=", 1), "=")
	switch {
	case name == "no-new-privileges":
		return setBool(&o.noNewPrivileges, setting)
	case name == "seccomp" && setting == "unconfined":
		o.unconfined = true
	case name == "apparmor" && setting == "unconfined", name == "label" && setting == "disable": // Neither restricts containers.
	default:
		return ErrNeedsEngine
	}
	return nil
}

func (o *Options) setOOMScore(value string) error {
	score, err := strconv.Atoi(value)
	if err != nil || score < -1000 || score > 1000 {
		return errors.New("expected a number from -1000 to 1000")
	}
	o.oomScore = &score
	return nil
}

func (o *Options) setPIDsLimit(value string) error {
	limit, err := strconv.ParseInt(value, 10, 32)
	if err != nil {
		return errors.New("expected a number of processes, or -1 for no limit")
	}
	o.PIDsLimit = max(limit, 0)
	return nil
}

func (o *Options) addLimit(value string) error {
	parsed, err := units.ParseUlimit(value)
	if err != nil {
		return fmt.Errorf("expected NAME=SOFT[:HARD], such as nofile=1024:4096: %w", err)
	}
	limit, err := parsed.GetRlimit()
	if err == nil {
		o.limits = append(o.limits, shim.Limit{Resource: limit.Type, Soft: limit.Soft, Hard: limit.Hard})
	}
	return err
}

// The kernel has separate values of these settings for each network and IPC namespace. Others would change the host.
var (
	networkSysctl = pattern.Of(`^net(\.[\w-]+)+$`)
	ipcSysctl     = pattern.Of(`^(kernel\.(msgmax|msgmnb|msgmni|sem|shmall|shmmax|shmmni|shm_rmid_forced)|fs\.mqueue\.\w+)$`)
)

func (o *Options) addSysctl(value string) error {
	name, setting, found := strings.Cut(value, "=")
	switch network, ipc := networkSysctl().MatchString(name), ipcSysctl().MatchString(name); {
	case !found:
		return errors.New("expected NAME=VALUE, such as net.core.somaxconn=1024")
	case !network && !ipc:
		return errors.New("containers can only set net.*, fs.mqueue.*, kernel.msg*, kernel.sem and kernel.shm*; set others on the host")
	case network && o.usesHostNetwork():
		return errors.New("the container uses the host's network; use the bridge, or set it on the host")
	case ipc && o.usesHostIPC():
		return errors.New("the container uses the host's IPC namespace")
	}
	o.sysctls = append(o.sysctls, strings.ReplaceAll(name, ".", "/")+"="+setting)
	return nil
}

// parseSignal parses a number, or a name such as SIGQUIT, quit or RTMIN+3.
func parseSignal(text string) (syscall.Signal, error) {
	const firstRealTime, last = 34, 64 // as the C library defines them
	name := strings.TrimPrefix(strings.ToUpper(text), "SIG")
	signal := unix.SignalNum("SIG" + name)
	for prefix, base := range map[string]int{"": 0, "RTMIN": firstRealTime, "RTMAX": last} { // any order: at most one matches
		rest, found := strings.CutPrefix(name, prefix)
		if offset, err := strconv.Atoi(cmp.Or(rest, "0")); found && err == nil {
			signal = syscall.Signal(base + offset)
		}
	}
	if signal < 1 || signal > last {
		return 0, errors.New("expected a signal such as SIGQUIT, or its number")
	}
	return signal, nil
}
