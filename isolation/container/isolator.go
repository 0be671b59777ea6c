package container

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/internal/dockerrun"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/trouble"
)

// Isolator separates one kind of resource or one view of the system between containers, or measures resource usage. Its
// methods can be called for several containers at the same time. For a single container, they are called in the order
// of this definition, except that Update and Usage can be called at any time between Isolate and Cleanup. Embed
// Defaults and implement only the methods that are needed.
//
// An isolator that configures the launch of containers also implements Shaper. docs/frameworks/extending.md describes how to add
// an isolator.
type Isolator interface {
	// Name returns the name of the isolator for --isolation, for example "posix/cpu".
	Name() string
	// Recover is called before all other methods, with the running containers of the previous agent.
	Recover(ctx context.Context, running []Processes) error
	// Prepare creates what the container needs before its first process starts. An error aborts the launch, and Cleanup
	// follows.
	Prepare(ctx context.Context, order *local.LaunchContainer) error
	// Isolate is called when the container has processes. The command is already running or may even have exited.
	// Restrictions that it must not escape have to be set by a Shaper. After an error, the container is killed and its
	// task fails.
	Isolate(ctx context.Context, processes Processes) error
	// Watch returns a channel that receives at most one value, if the container exceeds a limit and must be destroyed.
	// The channel is nil if the isolator has no such limits.
	Watch(id *mesos.ContainerID) <-chan *Limitation
	// Update changes the resources and limits of the container.
	Update(ctx context.Context, id *mesos.ContainerID, resources []*mesos.Resource, limits map[string]float64) error
	// Usage adds the resource usage of the container and its nested containers to statistics. The limits of CPU and
	// memory are already set.
	Usage(ctx context.Context, id *mesos.ContainerID, statistics *mesos.ResourceStatistics) error
	// Cleanup removes everything that Prepare and Isolate created. It can be called for unknown containers.
	Cleanup(ctx context.Context, id *mesos.ContainerID) error
}

// Shaper is implemented by isolators that configure the launch: cgroups, namespaces, mounts, a root file system,
// environment variables. The container's first process applies all settings to itself before it executes the command,
// so that the command is isolated from the beginning.
type Shaper interface {
	// Shape is called after Prepare, also for pods, which have no process. An error aborts the launch, and Cleanup
	// follows. Mounts outside the container must be listed in the HostMounts of the specification.
	Shape(ctx context.Context, launch *Launch) error
}

// finisher is implemented by Shapers that depend on the settings of later isolators.
type finisher interface {
	// Finish is called after Shape of all isolators.
	Finish(launch *Launch) error
}

// Networked is implemented by isolators that connect containers to networks other than the host network. Their Prepare runs at the
// same time as Prepare and Shape of the earlier isolators.
type Networked interface {
	// Networks returns the networks of a container with its IP addresses. It returns none if the container uses the
	// host network. The argument info is the requested configuration.
	Networks(id *mesos.ContainerID, info *mesos.ContainerInfo) []*mesos.NetworkInfo
}

// Marker is implemented by isolators that mark the activities of containers for other programs on the host.
type Marker interface {
	// Marks returns the marks of a container, or nil if there are none.
	Marks(id *mesos.ContainerID) *mesos.CgroupInfo
}

// SharedLimiter is implemented by isolators that can identify the container that exceeded a shared limit.
type SharedLimiter interface {
	// SharedLimitation returns the reason if a terminated container exceeded its own limit or a limit that it shares
	// with others, such as the memory of the host. Otherwise it returns nil.
	SharedLimitation(id *mesos.ContainerID) *Limitation
}

// Reconciler is implemented by isolators that store information about containers outside the runtime directory. The
// runtime directory can be lost after a reboot, and then the containerizer doesn't know these containers.
type Reconciler interface {
	// Keep is called once after Recover with the orders of all known containers, including pods. It cleans up after all
	// other containers.
	Keep(ctx context.Context, known []*local.LaunchContainer) error
}

// Located is implemented by isolators that store data at a place that depends on flags. With another place, the
// isolator counts as a different one during recovery.
type Located interface {
	// Location returns the place in the format of Options.Former.
	Location() string
}

// Restorer is implemented by isolators that need the order of recovered containers, including pods.
type Restorer interface {
	// Restore is called after Recover for each recovered container, parents first. The order contains the latest
	// resources.
	Restore(order *local.LaunchContainer) error
}

// Dependent is implemented by isolators that depend on something that can disappear while the agent is running, such as
// a program.
type Dependent interface {
	// Missing returns the current problems for operators.
	Missing() []*trouble.Trouble
}

// Launch contains the settings of a container launch, which isolators can extend.
type Launch struct {
	// Order is the request. The resources of a command task include those of its executor.
	Order *local.LaunchContainer
	// Spec contains the environment and the working directory. The program is set last.
	Spec *shim.Spec
	// Parent is the first process of the parent container, whose namespaces can be joined, or 0 if there is none.
	Parent int
	// ReadImageFile returns a file of the container's image, or nil if it is missing. It is set together with Spec.Root.
	ReadImageFile func(name string) []byte
}

// SetVariable sets an environment variable of the command, and replaces an existing value.
func (l *Launch) SetVariable(name, value string) {
	l.Spec.Environment = slices.DeleteFunc(l.Spec.Environment, func(v string) bool { return strings.HasPrefix(v, name+"=") })
	l.Spec.Environment = append(l.Spec.Environment, name+"="+value)
}

// Defaults implements all methods of Isolator except Name without any effect.
type Defaults struct{}

// Recover implements Isolator.
func (Defaults) Recover(context.Context, []Processes) error { return nil }

// Prepare implements Isolator.
func (Defaults) Prepare(context.Context, *local.LaunchContainer) error { return nil }

// Isolate implements Isolator.
func (Defaults) Isolate(context.Context, Processes) error { return nil }

// Watch implements Isolator.
func (Defaults) Watch(*mesos.ContainerID) <-chan *Limitation { return nil }

// Update implements Isolator.
func (Defaults) Update(context.Context, *mesos.ContainerID, []*mesos.Resource, map[string]float64) error {
	return nil
}

// Usage implements Isolator.
func (Defaults) Usage(context.Context, *mesos.ContainerID, *mesos.ResourceStatistics) error {
	return nil
}

// Cleanup implements Isolator.
func (Defaults) Cleanup(context.Context, *mesos.ContainerID) error { return nil }

// Processes identifies the processes of a running container.
type Processes struct {
	ID *mesos.ContainerID
	// Shim is the parent of all processes in the container, but not a part of it.
	Shim int
	// First is the container's first process.
	First int

	cpuTimeBefore cpuTime
}

// Limitation describes why a container must be destroyed.
type Limitation struct {
	Message   string
	Reason    mesos.TaskStatus_Reason
	Resources []*mesos.Resource
	// Cause is a cause of package termination; empty if Reason implies it.
	Cause string `json:",omitempty"`
}

// checkRequirements returns an error if the container requires an isolator that the agent doesn't use. Ignoring the
// requirement would break assumptions of the framework.
func (c *Containerizer) checkRequirements(order *local.LaunchContainer) error {
	info := order.GetContainer()
	linux := info.GetLinuxInfo()
	//lint:ignore SA1019 Frameworks that are older than the other two fields still send the deprecated one.
	capabilities := linux.GetCapabilityInfo() != nil || linux.GetBoundingCapabilities() != nil || linux.GetEffectiveCapabilities() != nil
	if IsDocker(order) && !c.has("docker/runtime") {
		return errors.New("this agent can't run container images: start it as root with --isolation=auto, or with --containerizers=docker,mesos if it has a Docker engine")
	}
	docker, err := dockerrun.Parse(order)
	if err != nil {
		return err
	}
	confined := slices.ContainsFunc(order.GetLabels().GetLabels(), func(l *mesos.Label) bool { return l.GetKey() == rights.ConfinedLabel })
	for _, need := range []struct {
		asked          bool
		wish, isolator string
	}{
		{info.GetMesos().GetImage() != nil, "a container image", "filesystem/linux"},
		{info.GetHostname() != "", "a hostname", "network/cni"},
		{joinsNetwork(info), "a network", "network/cni"},
		{docker.PIDsLimit > 0, "a limit of processes", "cgroups/pids"},
		{capabilities, "capabilities", "linux/capabilities"},
		{linux != nil && linux.SharePidNamespace != nil && !linux.GetSharePidNamespace(), "a PID namespace", "namespaces/pid"},
		{linux.GetSeccomp() != nil, "a seccomp profile", "linux/seccomp"},
		{linux.GetIpcMode() == mesos.LinuxInfo_PRIVATE, "an IPC namespace", "namespaces/ipc"},
		{linux != nil && linux.ShmSize != nil, "a /dev/shm of its own", "namespaces/ipc"},
		{confined, "confinement", "namespaces/pid"},
		{confined, "confinement", "cgroups/devices"}, // Its image can contain device files.
	} {
		if need.asked && !c.has(need.isolator) {
			return fmt.Errorf("the container asks for %s, which requires the %s isolator; this agent's --isolation does not name it",
				need.wish, need.isolator)
		}
	}
	return nil
}

// LimitsConfinement reports whether the containerizer runs images, but checkRequirements refuses confined ones.
func (c *Containerizer) LimitsConfinement() bool {
	return c.has("docker/runtime") && !(c.has("namespaces/pid") && c.has("cgroups/devices"))
}

// has reports whether the containerizer uses the isolator with the given name.
func (c *Containerizer) has(isolator string) bool {
	return slices.ContainsFunc(c.options.Isolators, func(i Isolator) bool { return i.Name() == isolator })
}

// joinsNetwork reports whether the container requests a named network. A NetworkInfo without a name is the host
// network.
func joinsNetwork(info *mesos.ContainerInfo) bool {
	return slices.ContainsFunc(info.GetNetworkInfos(), func(network *mesos.NetworkInfo) bool { return network.GetName() != "" })
}

// An agent can be restarted with other isolators than its running containers use. Only the original isolator can clean
// up after them, for example remove a cgroup or release an IP address. An agent whose containers are in another runtime
// directory refuses to start, because their tasks would be started a second time.

// isolationFile contains the names of a container's isolators, in the order of their preparation.
const isolationFile = "isolation"

// isolators returns the isolators of the container.
func (ct *container) isolators() []Isolator {
	if ct.ownIsolators != nil {
		return ct.ownIsolators
	}
	return ct.containerizer.options.Isolators
}

// writeIsolation stores the names of the isolators for recovery.
func (ct *container) writeIsolation() error {
	var names []string
	for _, isolator := range ct.isolators() {
		names = append(names, nameOf(isolator))
	}
	return os.WriteFile(ct.directory.file(isolationFile), []byte(strings.Join(names, "\n")), 0o600)
}

// nameOf returns a unique name of an isolator. For a Located isolator, it is the name and the location, separated by a
// tab.
func nameOf(isolator Isolator) string {
	if located, ok := isolator.(Located); ok {
		return isolator.Name() + "\t" + located.Location()
	}
	return isolator.Name()
}

// isolation reads the stored names. Containers of older versions have none.
func (d directory) isolation() []string {
	content, err := os.ReadFile(d.file(isolationFile))
	if err != nil || len(content) == 0 {
		return nil
	}
	return strings.Split(string(content), "\n")
}

// createMissingIsolators creates the missing isolators of all containers in parent, or of all containers if parent is
// nil.
func (c *Containerizer) createMissingIsolators(parent *mesos.ContainerID) error {
	entries, _ := os.ReadDir(filepath.Join(string(c.directoryOf(parent)), containersFolder))
	for _, entry := range entries {
		id := &mesos.ContainerID{Value: new(entry.Name()), Parent: parent}
		for _, name := range c.directoryOf(id).isolation() {
			if c.isolatorNamed(name) != nil || c.options.Former == nil {
				continue
			}
			name, place, _ := strings.Cut(name, "\t")
			isolator, err := c.options.Former(name, place)
			if err != nil {
				return fmt.Errorf("container %s uses the isolator %s, which must clean up after it: %w\n"+
					"Start the agent with its previous flags. Add --recover=cleanup to destroy running containers", Key(id), name, err)
			}
			if isolator != nil {
				c.former = append(c.former, isolator)
			}
		}
		if err := c.createMissingIsolators(id); err != nil {
			return err
		}
	}
	return nil
}

// isolatorNamed returns the isolator of that name, which can be one that only recovered containers use.
func (c *Containerizer) isolatorNamed(name string) Isolator {
	return findIsolator(name, slices.Concat(c.options.Isolators, c.former))
}

// findIsolator finds an isolator by name. Isolators are not compared directly, because not all are comparable.
func findIsolator(name string, among []Isolator) Isolator {
	if i := slices.IndexFunc(among, func(i Isolator) bool { return nameOf(i) == name }); i >= 0 {
		return among[i]
	}
	return nil
}

// isolatorsOf returns the isolators of a recovered container, or nil if it uses the agent's isolators. The result also
// contains the agent's other isolators, which treat the container as unknown.
func (c *Containerizer) isolatorsOf(at directory) []Isolator {
	var ownIsolators []Isolator
	for _, name := range at.isolation() {
		if isolator := c.isolatorNamed(name); isolator != nil {
			ownIsolators = append(ownIsolators, isolator)
		}
	}
	if !slices.ContainsFunc(ownIsolators, func(i Isolator) bool { return findIsolator(nameOf(i), c.former) != nil }) {
		return nil
	}
	for _, isolator := range c.options.Isolators {
		if findIsolator(nameOf(isolator), ownIsolators) == nil {
			ownIsolators = append(ownIsolators, isolator)
		}
	}
	return ownIsolators
}

// filterByIsolator returns the containers that use an isolator.
func filterByIsolator(isolator Isolator, found []*container) []*container {
	return slices.DeleteFunc(slices.Clone(found), func(ct *container) bool { return findIsolator(nameOf(isolator), ct.isolators()) == nil })
}

// otherRuntimeDir returns the runtime directory of a container that belongs to this agent, but was found in another
// runtime directory. The argument is the path of the container's exit file. The result is empty if the container
// belongs to another agent. An agent can run in a task of this one, and the sandboxes of its containers have other
// names.
func (c *Containerizer) otherRuntimeDir(exit string) (runtimeDir string) {
	outermost, at := "", filepath.Dir(exit)
	for filepath.Base(filepath.Dir(at)) == containersFolder {
		outermost, at = at, filepath.Dir(filepath.Dir(at))
	}
	order, err := directory(filepath.Dir(exit)).order()
	work, workErr := filepath.Abs(c.options.WorkDir)
	if outermost == "" || err != nil || workErr != nil {
		return ""
	}
	below, err := filepath.Rel(work, order.GetSandbox())
	if err != nil || !filepath.IsLocal(below) {
		return ""
	}
	const run = 7 // slaves/ID/frameworks/ID/executors/ID/runs/ID
	if names := strings.Split(below, "/"); len(names) <= run || names[run] != filepath.Base(outermost) {
		return ""
	}
	return at
}

// ErrOtherRuntimeDir means that containers of this agent run with another runtime directory.
var ErrOtherRuntimeDir = errors.New("containers of this agent are running with another --runtime_dir")
