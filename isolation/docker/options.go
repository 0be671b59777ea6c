package docker

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/cli/opts"
	"github.com/docker/go-units"
	"github.com/moby/moby/api/types/blkiodev"
	types "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"
	"github.com/moby/moby/client/pkg/versions"
)

// since maps options to the minimum version of the engine's API. Older engines would ignore them.
var since = map[string]string{"annotation": "1.43", "health-start-interval": "1.44", "mac-address": "1.44"}

// options maps the long names of `docker run` options to functions that add them to a request.
var options = map[string]func(r *request, value string) error{
	"add-host":           list(func(r *request) *[]string { return &r.host.ExtraHosts }),
	"cap-add":            list(func(r *request) *[]string { return &r.host.CapAdd }),
	"cap-drop":           list(func(r *request) *[]string { return &r.host.CapDrop }),
	"device-cgroup-rule": list(func(r *request) *[]string { return &r.host.DeviceCgroupRules }),
	"dns-opt":            list(func(r *request) *[]string { return &r.host.DNSOptions }),
	"dns-option":         list(func(r *request) *[]string { return &r.host.DNSOptions }),
	"dns-search":         list(func(r *request) *[]string { return &r.host.DNSSearch }),
	"env":                list(func(r *request) *[]string { return &r.config.Env }),
	"group-add":          list(func(r *request) *[]string { return &r.host.GroupAdd }),
	"link":               list(func(r *request) *[]string { return &r.host.Links }),
	"volumes-from":       list(func(r *request) *[]string { return &r.host.VolumesFrom }),

	"cgroup-parent": text(func(r *request) *string { return &r.host.CgroupParent }),
	"cgroupns":      text(func(r *request) *types.CgroupnsMode { return &r.host.CgroupnsMode }),
	"cpuset-cpus":   text(func(r *request) *string { return &r.host.CpusetCpus }),
	"cpuset-mems":   text(func(r *request) *string { return &r.host.CpusetMems }),
	"domainname":    text(func(r *request) *string { return &r.config.Domainname }),
	"hostname":      text(func(r *request) *string { return &r.config.Hostname }),
	"ipc":           text(func(r *request) *types.IpcMode { return &r.host.IpcMode }),
	"isolation":     text(func(r *request) *types.Isolation { return &r.host.Isolation }),
	"log-driver":    text(func(r *request) *string { return &r.host.LogConfig.Type }),
	"pid":           text(func(r *request) *types.PidMode { return &r.host.PidMode }),
	"runtime":       text(func(r *request) *string { return &r.host.Runtime }),
	"stop-signal":   text(func(r *request) *string { return &r.config.StopSignal }),
	"user":          text(func(r *request) *string { return &r.config.User }),
	"userns":        text(func(r *request) *types.UsernsMode { return &r.host.UsernsMode }),
	"uts":           text(func(r *request) *types.UTSMode { return &r.host.UTSMode }),
	"volume-driver": text(func(r *request) *string { return &r.host.VolumeDriver }),
	"workdir":       text(func(r *request) *string { return &r.config.WorkingDir }),

	"annotation":  pairs(func(r *request) *map[string]string { return &r.host.Annotations }),
	"label":       pairs(func(r *request) *map[string]string { return &r.config.Labels }),
	"log-opt":     pairs(func(r *request) *map[string]string { return &r.host.LogConfig.Config }),
	"storage-opt": pairs(func(r *request) *map[string]string { return &r.host.StorageOpt }),
	"sysctl":      pairs(func(r *request) *map[string]string { return &r.host.Sysctls }),
	"tmpfs": func(r *request, value string) error {
		path, how, _ := strings.Cut(value, ":")
		return pairs(func(r *request) *map[string]string { return &r.host.Tmpfs })(r, path+"="+how)
	},

	"blkio-weight":      number(func(r *request) *uint16 { return &r.host.BlkioWeight }),
	"cpu-period":        number(func(r *request) *int64 { return &r.host.CPUPeriod }),
	"cpu-quota":         number(func(r *request) *int64 { return &r.host.CPUQuota }),
	"cpu-rt-period":     number(func(r *request) *int64 { return &r.host.CPURealtimePeriod }),
	"cpu-rt-runtime":    number(func(r *request) *int64 { return &r.host.CPURealtimeRuntime }),
	"cpu-shares":        number(func(r *request) *int64 { return &r.host.CPUShares }),
	"memory-swappiness": optionalNumber(func(r *request) **int64 { return &r.host.MemorySwappiness }),
	"oom-score-adj":     number(func(r *request) *int { return &r.host.OomScoreAdj }),
	"pids-limit":        optionalNumber(func(r *request) **int64 { return &r.host.PidsLimit }),
	"stop-timeout":      optionalNumber(func(r *request) **int { return &r.config.StopTimeout }),
	"cpus": func(r *request, value string) error {
		nanos, err := opts.ParseCPUs(value)
		r.host.CPUPeriod, r.host.CPUQuota = period, nanos*period/1e9 // The field NanoCPUs can't be combined with a quota, which the task may have.
		return err
	},

	"memory":             size(func(r *request) *int64 { return &r.host.Memory }),
	"memory-reservation": size(func(r *request) *int64 { return &r.host.MemoryReservation }),
	"memory-swap":        size(func(r *request) *int64 { return &r.host.MemorySwap }),
	"shm-size":           size(func(r *request) *int64 { return &r.host.ShmSize }),

	"init":             boolean(func(r *request, yes bool) { r.host.Init = &yes }),
	"oom-kill-disable": boolean(func(r *request, yes bool) { r.host.OomKillDisable = &yes }),
	"privileged":       boolean(func(r *request, yes bool) { r.host.Privileged = yes }),
	"publish-all":      boolean(func(r *request, yes bool) { r.host.PublishAllPorts = yes }),
	"read-only":        boolean(func(r *request, yes bool) { r.host.ReadonlyRootfs = yes }),

	"health-cmd": func(r *request, value string) error {
		r.health().Test = []string{"CMD-SHELL", value}
		return nil
	},
	"health-interval":       duration(func(r *request) *time.Duration { return &r.health().Interval }),
	"health-retries":        number(func(r *request) *int { return &r.health().Retries }),
	"health-start-interval": duration(func(r *request) *time.Duration { return &r.health().StartInterval }),
	"health-start-period":   duration(func(r *request) *time.Duration { return &r.health().StartPeriod }),
	"health-timeout":        duration(func(r *request) *time.Duration { return &r.health().Timeout }),
	"no-healthcheck": boolean(func(r *request, yes bool) {
		if yes {
			r.config.Healthcheck = &types.HealthConfig{Test: []string{"NONE"}}
		}
	}),

	"blkio-weight-device": parsed("DEVICE:WEIGHT", func(value string) ([]*blkiodev.WeightDevice, error) {
		found := opts.NewWeightdeviceOpt(opts.ValidateWeightDevice)
		err := found.Set(value)
		return found.GetList(), err
	}, func(r *request) *[]*blkiodev.WeightDevice { return &r.host.BlkioWeightDevice }),
	"device-read-bps":   parsed("DEVICE:RATE", throttle(opts.ValidateThrottleBpsDevice), func(r *request) *[]*blkiodev.ThrottleDevice { return &r.host.BlkioDeviceReadBps }),
	"device-read-iops":  parsed("DEVICE:RATE", throttle(opts.ValidateThrottleIOpsDevice), func(r *request) *[]*blkiodev.ThrottleDevice { return &r.host.BlkioDeviceReadIOps }),
	"device-write-bps":  parsed("DEVICE:RATE", throttle(opts.ValidateThrottleBpsDevice), func(r *request) *[]*blkiodev.ThrottleDevice { return &r.host.BlkioDeviceWriteBps }),
	"device-write-iops": parsed("DEVICE:RATE", throttle(opts.ValidateThrottleIOpsDevice), func(r *request) *[]*blkiodev.ThrottleDevice { return &r.host.BlkioDeviceWriteIOps }),
	"gpus": parsed("all, a number or device=ID", func(value string) ([]types.DeviceRequest, error) {
		var found opts.GpuOpts
		err := found.Set(value)
		return found.Value(), err
	}, func(r *request) *[]types.DeviceRequest { return &r.host.DeviceRequests }),
	"mount": parsed("type=TYPE,source=FROM,target=TO", func(value string) ([]mount.Mount, error) {
		var found opts.MountOpt
		err := found.Set(value)
		return found.Value(), err
	}, func(r *request) *[]mount.Mount { return &r.host.Mounts }),
	"ulimit": parsed("NAME=SOFT[:HARD]", func(value string) ([]*types.Ulimit, error) {
		limit, err := units.ParseUlimit(value)
		return []*types.Ulimit{limit}, err
	}, func(r *request) *[]*types.Ulimit { return &r.host.Ulimits }),
	"device":     device,
	"entrypoint": func(r *request, value string) error { r.config.Entrypoint = []string{value}; return nil },

	"dns":           dns,
	"expose":        expose,
	"ip":            ownAddress,
	"ip6":           ownAddress,
	"link-local-ip": linkLocal,
	"mac-address":   hardwareAddress,
	"net":           join,
	"net-alias":     alias,
	"network":       join,
	"network-alias": alias,
	"publish":       publish,

	"env-file":     environmentFile,
	"label-file":   labelFile,
	"security-opt": securityOption,
	"volume":       bind,

	"platform": platform,
	"pull":     pullPolicy,
	"rm":       boolean(func(r *request, yes bool) { r.remove = yes }),

	"cidfile":         unsupported("the container's name is mesos- and its ID, which is in the task's status"),
	"cpu-count":       unsupported("it is supported only on Windows"),
	"cpu-percent":     unsupported("it is supported only on Windows"),
	"io-maxbandwidth": unsupported("it is supported only on Windows"),
	"io-maxiops":      unsupported("it is supported only on Windows"),
	"name":            unsupported("the agent identifies its containers by their names"),
	"restart":         unsupported("the framework decides whether to restart a task", "no"),
	"tty":             unsupported("the output of tasks is written to files; `troupe exec --tty` opens a terminal in the container", "false"),
	"use-api-socket":  unsupported("mount the engine's socket as a volume instead", "false"),

	// These options concern the terminal of `docker run`, or have no effect in Docker either.
	"attach":                ignored,
	"detach":                ignored,
	"detach-keys":           ignored,
	"disable-content-trust": ignored,
	"interactive":           ignored,
	"kernel-memory":         ignored,
	"quiet":                 ignored,
	"sig-proxy":             ignored,
}

func ignored(*request, string) error { return nil }

// unsupportedOption is the reason why an option isn't supported.
type unsupportedOption string

func (r unsupportedOption) Error() string { return string(r) }

// unsupported rejects an option. The values in harmless are accepted, because they match the default behavior.
func unsupported(why string, harmless ...string) func(*request, string) error {
	return func(_ *request, value string) error {
		if slices.Contains(harmless, value) {
			return nil
		}
		return unsupportedOption(why)
	}
}

func throttle(validate opts.ValidatorThrottleFctType) func(string) ([]*blkiodev.ThrottleDevice, error) {
	return func(value string) ([]*blkiodev.ThrottleDevice, error) {
		found := opts.NewThrottledeviceOpt(validate)
		err := found.Set(value)
		return found.GetList(), err
	}
}

// health returns the configuration of the engine's own health check. It doesn't affect the health of the task.
func (r *request) health() *types.HealthConfig {
	if r.config.Healthcheck == nil {
		r.config.Healthcheck = &types.HealthConfig{}
	}
	return r.config.Healthcheck
}

func device(r *request, value string) error {
	parts := strings.Split(value, ":")
	mapping := types.DeviceMapping{PathOnHost: parts[0], PathInContainer: parts[0], CgroupPermissions: "rwm"}
	switch {
	case len(parts) == 2 && !strings.HasPrefix(parts[1], "/"):
		mapping.CgroupPermissions = parts[1]
	case len(parts) == 3:
		mapping.CgroupPermissions = parts[2]
		fallthrough
	case len(parts) == 2:
		mapping.PathInContainer = parts[1]
	case len(parts) > 3:
		return errors.New("expected HOST[:CONTAINER][:PERMISSIONS]")
	}
	r.host.Devices = append(r.host.Devices, mapping)
	return nil
}

// Tasks specify options of `docker run` as parameters. Mesos passes them to the docker program. In the engine's API,
// each option is a separate field.

// addParameters must be called last, because parameters override all other settings.
func (ct *dockerContainer) addParameters(r *request) error {
	for _, parameter := range ct.order.GetContainer().GetDocker().GetParameters() {
		name := parameter.GetKey()
		set := options[name]
		if set == nil {
			return fmt.Errorf("unknown parameter '%s'; expected the long name of a `docker run` option, such as 'volume'", name)
		}
		var reason unsupportedOption
		err := set(r, parameter.GetValue())
		if errors.As(err, &reason) {
			return fmt.Errorf("parameter '%s' is not supported: %w", name, reason)
		}
		if err != nil {
			// Omit the value, which can be a password.
			return fmt.Errorf("invalid value of parameter '%s': %w", name, err)
		}
	}
	if r.host.MemorySwap > 0 {
		// To disable swap, users set this value to the task's memory. They don't know the additional memory for the
		// executor, and the engine requires at least the total.
		r.host.MemorySwap = max(r.host.MemorySwap, r.host.Memory)
	}
	r.addEndpoint()
	return nil
}

// checkParameters rejects options that the engine doesn't support, because it would ignore them.
func (ct *dockerContainer) checkParameters(api *client.Client) error {
	for _, parameter := range ct.order.GetContainer().GetDocker().GetParameters() {
		if needed := since[parameter.GetKey()]; needed != "" && versions.LessThan(api.ClientVersion(), needed) {
			return fmt.Errorf("parameter '%s' requires Docker API %s; this engine has %s", parameter.GetKey(), needed, api.ClientVersion())
		}
	}
	if slices.ContainsFunc(ct.order.GetContainer().GetVolumes(), hasSubpath) && versions.LessThan(api.ClientVersion(), subpathSince) {
		return fmt.Errorf("the subpath of a volume requires Docker API %s; this engine has %s", subpathSince, api.ClientVersion())
	}
	return nil
}

// parameter returns the last value of a parameter that also affects the agent.
func (ct *dockerContainer) parameter(name string) (value string) {
	for _, parameter := range ct.order.GetContainer().GetDocker().GetParameters() {
		if parameter.GetKey() == name {
			value = parameter.GetValue()
		}
	}
	return value
}

// These functions return setters for options of `docker run`, one for each type of value.

func list(field func(*request) *[]string) func(*request, string) error {
	return func(r *request, value string) error {
		*field(r) = append(*field(r), value)
		return nil
	}
}

func text[T ~string](field func(*request) *T) func(*request, string) error {
	return func(r *request, value string) error {
		*field(r) = T(value)
		return nil
	}
}

func pairs(field func(*request) *map[string]string) func(*request, string) error {
	return func(r *request, value string) error {
		if *field(r) == nil {
			*field(r) = map[string]string{}
		}
		key, value, _ := strings.Cut(value, "=")
		if key == labelOwner {
			return errors.New("this label is reserved for the agent")
		}
		(*field(r))[key] = value
		return nil
	}
}

func number[T int | int64 | uint16](field func(*request) *T) func(*request, string) error {
	return func(r *request, value string) error {
		n, err := strconv.ParseInt(value, 10, 64)
		if err != nil || int64(T(n)) != n {
			return errors.New("expected a whole number")
		}
		*field(r) = T(n)
		return nil
	}
}

// optionalNumber is for fields that are nil by default.
func optionalNumber[T int | int64](field func(*request) **T) func(*request, string) error {
	return func(r *request, value string) error {
		*field(r) = new(T)
		return number(func(r *request) *T { return *field(r) })(r, value)
	}
}

// parsed is for values that the library of the docker program parses. It appends the result to the field.
func parsed[T any](form string, parse func(value string) ([]T, error), field func(*request) *[]T) func(*request, string) error {
	return func(r *request, value string) error {
		more, err := parse(value)
		if err != nil {
			return errors.New("expected " + form) // The original error contains the value, which can be secret.
		}
		*field(r) = append(*field(r), more...)
		return nil
	}
}

func size(field func(*request) *int64) func(*request, string) error {
	return func(r *request, value string) (err error) {
		if value == "-1" {
			*field(r) = -1
			return nil
		}
		if *field(r), err = units.RAMInBytes(value); err != nil {
			return errors.New("expected a size such as 64m")
		}
		return nil
	}
}

func duration(field func(*request) *time.Duration) func(*request, string) error {
	return func(r *request, value string) (err error) {
		if *field(r), err = time.ParseDuration(value); err != nil || *field(r) < 0 {
			return errors.New("expected a time such as 10s")
		}
		return nil
	}
}

func boolean(set func(*request, bool)) func(*request, string) error {
	return func(r *request, value string) error {
		yes, err := strconv.ParseBool(value)
		if err != nil && value != "" {
			return errors.New("expected true or false")
		}
		set(r, yes || value == "")
		return nil
	}
}
