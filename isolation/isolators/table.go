package isolators

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/cgroups"
	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/disk"
	"github.com/troupe-project/troupe/isolation/filesystem"
	"github.com/troupe-project/troupe/isolation/gpu"
	"github.com/troupe-project/troupe/isolation/linux"
	"github.com/troupe-project/troupe/isolation/namespaces"
	networks "github.com/troupe-project/troupe/isolation/network"
	"github.com/troupe-project/troupe/messages/text"
)

// Kind describes an isolator that --isolation can select.
type Kind struct {
	// Name is the name in --isolation, the same as in Mesos if Mesos has the isolator.
	Name string
	// About describes the function in one line. Needs lists the requirements, if any.
	About, Needs string
	// Leaves reports whether the isolator creates something for a container that remains until Cleanup.
	Leaves bool
	// New creates the isolator. It returns an error if the host doesn't meet the requirements.
	New func(Options) (container.Isolator, error)
}

// Options are the agent flags that isolators use.
type Options struct {
	// WorkDir and RuntimeDir are --work_dir and --runtime_dir.
	WorkDir, RuntimeDir string
	// Resources is --resources.
	Resources string
	Cgroups   cgroups.Options
	Disk      disk.Options
	GPU       *gpu.Pool
	Files     filesystem.Options
	Linux     linux.Options
	Network   networks.Options
	PID       namespaces.PIDOptions
	IPC       namespaces.IPCOptions
	Log       zerolog.Logger
}

// All lists the isolators in the order in which they prepare a container.
var All = slices.Concat([]Kind{{Name: Auto, About: "all isolators that need no settings, as far as the host and the agent's user allow", New: included(Auto)}}, posix, cgroupKinds, namespaceKinds, filesystemKinds, disks, gpus, network)

// Register adds an isolator to --isolation. It prepares containers after all others. Call it only in init functions. It
// panics if the name is taken or invalid.
func Register(kind Kind) {
	if kind.Name == "" || strings.ContainsAny(kind.Name, ", ") || slices.Contains(Names(), kind.Name) || shortForms[kind.Name] != "" {
		panic(fmt.Sprintf("can't register isolator %q: the name is taken or is not a single word", kind.Name))
	}
	All = append(All, kind)
}

// Default is the default of --isolation.
const Default = "posix/cpu,posix/mem"

// Make creates the isolators that --isolation names. The result has the order of All.
func Make(isolation string, options Options) ([]container.Isolator, error) {
	named, err := parse(isolation)
	if err != nil {
		return nil, err
	}
	if slices.Contains(named, allCgroups) {
		present := cgroupsOf(options.Cgroups)
		if len(present) == 0 {
			return nil, fmt.Errorf("flag --isolation: %s: the host has no cgroup subsystem below --cgroups_hierarchy=%s", allCgroups, options.Cgroups.Hierarchy)
		}
		named = append(named, present...)
	}
	if strings.Contains(isolation, metricsOfDCOS) {
		options.Log.Warn().Msg("ignoring the isolator " + metricsOfDCOS + ": tasks can't send metrics to the agent")
	}
	options.Cgroups.Granted = &cgroups.Grants{}
	var made []container.Isolator
	auto, left := slices.Contains(named, Auto), map[string]error{}
	for _, kind := range All {
		optional := auto && slices.Contains(expandAuto(), kind.Name) && !slices.Contains(named, kind.Name)
		if kind.Name == Auto || !optional && !slices.Contains(named, kind.Name) {
			continue
		}
		isolator, err := kind.New(options)
		if err != nil && optional {
			left[kind.Name] = err
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("flag --isolation: %s: %w", kind.Name, err)
		}
		made = append(made, isolator)
	}
	if auto {
		made = completeAuto(made, left, options.Log)
	}
	return made, nil
}

// ForRecovered creates an isolator for containers that were started with it, even if --isolation no longer names it.
// place is the cgroup where they were started, if any. The result is nil if the isolator has nothing to clean up.
func ForRecovered(name, place string, options Options) (container.Isolator, error) {
	at := slices.IndexFunc(All, func(kind Kind) bool { return kind.Name == name })
	if at < 0 || name == "gpu/nvidia" && options.GPU == nil {
		return nil, nil
	}
	if place != "" {
		options.Cgroups = options.Cgroups.At(place)
	}
	options.Cgroups.Granted = &cgroups.Grants{}
	isolator, err := All[at].New(options)
	if err != nil && !All[at].Leaves {
		return nil, nil
	}
	return isolator, err
}

// Check returns the errors of Make that don't depend on the host.
func Check(isolation string) error {
	_, err := parse(isolation)
	return err
}

// Has reports whether --isolation selects an isolator, including by a short form, auto or cgroups/all.
func Has(isolation, name string) bool {
	named, _ := parse(isolation)
	if slices.Contains(named, Auto) {
		named = append(named, expandAuto()...)
	}
	return slices.Contains(named, name) || strings.HasPrefix(name, "cgroups/") && slices.Contains(named, allCgroups)
}

// PortMappingAdvice describes the alternatives to the isolator network/port_mapping of Mesos.
const PortMappingAdvice = "limit the bandwidth of containers with the CNI plugin bandwidth, and report used ports with network/ports"

// metricsOfDCOS is an isolator that only passes the address of a StatsD server to tasks.
const metricsOfDCOS = "com_mesosphere_dcos_MetricsIsolatorModule"

// shortForms are old names that guides for Mesos use.
var shortForms = map[string]string{
	"process": "posix/cpu,posix/mem", "posix": "posix/cpu,posix/mem", "cgroups": "cgroups/cpu,cgroups/mem", "cpu": "cgroups/cpu", "mem": "cgroups/mem",
	"posix/disk": "disk/du", "filesystem/shared": "filesystem/linux",
}

// parse returns the names in --isolation, with short forms expanded. It rejects unknown names and missing dependencies.
func parse(isolation string) ([]string, error) {
	var named []string
	for _, name := range strings.FieldsFunc(isolation, func(r rune) bool { return r == ',' || r == ' ' }) {
		if name == metricsOfDCOS {
			continue
		}
		named = append(named, strings.Split(cmp.Or(shortForms[name], name), ",")...)
	}
	if slices.Contains(named, "network/port_mapping") {
		return nil, errors.New("flag --isolation: network/port_mapping is not supported; " + PortMappingAdvice)
	}
	var unknown []string
	for _, name := range named {
		if !slices.ContainsFunc(All, func(kind Kind) bool { return kind.Name == name }) {
			unknown = append(unknown, name+text.DidYouMean(name, Names()))
		}
	}
	if len(unknown) > 0 {
		return nil, fmt.Errorf("flag --isolation: there is no isolator %s, but %s", strings.Join(unknown, ", "), strings.Join(Names(), ", "))
	}
	if slices.Contains(named, "gpu/nvidia") && slices.Contains(named, Auto) {
		named = append(named, "cgroups/devices")
	}
	if slices.Contains(named, "gpu/nvidia") && !slices.Contains(named, "cgroups/devices") && !slices.Contains(named, allCgroups) {
		return nil, errors.New("flag --isolation: gpu/nvidia requires cgroups/devices, which denies containers access to other GPUs")
	}
	return named, nil
}

// Names returns the names of all isolators.
func Names() []string {
	var names []string
	for _, kind := range All {
		names = append(names, kind.Name)
	}
	return names
}
