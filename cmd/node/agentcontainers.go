package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/metrics"
	"github.com/troupe-project/troupe/cmd/node/internal/volumetransfer"
	"github.com/troupe-project/troupe/isolation/cgroups"
	"github.com/troupe-project/troupe/isolation/check"
	"github.com/troupe-project/troupe/isolation/checkpoint"
	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/containerizers"
	"github.com/troupe-project/troupe/isolation/docker"
	"github.com/troupe-project/troupe/isolation/fetch"
	"github.com/troupe-project/troupe/isolation/filesystem"
	"github.com/troupe-project/troupe/isolation/gpu"
	"github.com/troupe-project/troupe/isolation/image"
	"github.com/troupe-project/troupe/isolation/isolators"
	"github.com/troupe-project/troupe/isolation/volume"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/trouble"
)

// openContainers starts the adapters through which the agent uses the machine: containers, health checks and
// checkpoints.
func (n *Node) openContainers(options AgentOptions, config *local.AgentConfig, timers *metrics.AgentTimers) (opened containers, metered []gauges, err error) {
	runtimeDir := cmp.Or(options.RuntimeDir, filepath.Join(config.WorkDir, "run"))
	store, err := checkpoint.Open(config.WorkDir, options.Log)
	if err != nil {
		return opened, nil, err
	}
	n.atStop(store.Close)
	fetcher, err := fetch.New(fetch.Options{
		CacheDir:  cmp.Or(options.FetcherCacheDir, filepath.Join(config.WorkDir, "fetch")),
		CacheSize: options.FetcherCacheSize, StallTimeout: options.FetcherStallTimeout, FrameworksHome: options.FrameworksHome, HadoopHome: options.HadoopHome,
		Log: options.Log,
	})
	if err != nil {
		return opened, nil, err
	}
	collector := n.newImageCollector(options)
	files, err := n.openImages(options, config.WorkDir, fetcher, collector, timers.ImagePull.Observe)
	if err != nil {
		return opened, nil, err
	}
	place := options.place()
	files.Place, files.AgentID = place, func() string { return checkpoint.PreviousAgent(config.WorkDir).GetId().GetValue() }
	gpus, err := options.poolOfGPUs(runtimeDir)
	if err != nil {
		return opened, nil, err
	}
	volumes := &volume.Mounts{
		UsersDir: filepath.Join(runtimeDir, "volume-users"), Volumes: store.Volumes, EnforceSizes: options.Disk.Enforce,
		CopiesDir: filepath.Join(config.WorkDir, "volumes", "copies"),
	}
	volumes.Freezer.Place, store.CheckFolder = place, volumes.CheckFolder
	if err := volumes.Recover(); err != nil {
		options.Log.Error().Err(err).Msg("failed to clean up after an interrupted copy of a volume")
	}
	transfers := &volumetransfer.Worker{Volumes: volumes, Scheme: "http"}
	if transfers.HTTP, err = options.TLS.HTTPClient(); err != nil {
		return opened, nil, err
	} else if options.TLS != nil {
		transfers.Scheme = "https"
	}
	store.Transfer = transfers.Change
	n.atStop(transfers.Stop)
	options.Disk.Mounted = volumes.Limited
	at := isolators.Options{
		WorkDir: config.WorkDir, RuntimeDir: runtimeDir, GPU: gpus, Files: files, Resources: options.Resources, Cgroups: options.Cgroups,
		Disk: options.Disk, Linux: options.Rights, Network: options.Network, PID: options.PID, IPC: options.IPC, Log: options.Log,
	}
	isolation, err := options.isolators(at)
	if err != nil {
		return opened, nil, err
	}
	metered = []gauges{fetcherGauges(fetcher), diskGauges(store, config)}
	if files.Images != nil {
		metered = append(metered, files.Images.Gauges)
	}
	// The agent reports problems with its disk itself, as an impediment, so this finder returns no trouble.
	finders := []finder{func(context.Context) []*trouble.Trouble {
		store.Watch(n.runtime.Messenger(), n.runtime.PID(agentName))
		return nil
	}}
	if gpus != nil {
		registered := gpusOf(config.Info)
		finders = append(finders, func(ctx context.Context) []*trouble.Trouble { return gpus.Troubles(ctx, registered) })
	}
	for _, isolator := range isolation {
		if one, ok := isolator.(interface {
			Gauges(add func(name string, value float64))
		}); ok {
			metered = append(metered, one.Gauges)
		}
		if one, ok := isolator.(container.Dependent); ok {
			finders = append(finders, func(context.Context) []*trouble.Trouble { return one.Missing() })
		}
	}
	var groups *volume.Groups
	if options.VolumeGroups != "" {
		if groups, err = volume.OpenGroups(options.VolumeGroups, filepath.Join(config.WorkDir, "volume-groups.json")); err != nil {
			return opened, nil, fmt.Errorf("flag --volume_gid_range: %w", err)
		}
	}
	dockerContainerizer, err := n.openDocker(options, store, volumes, config.WorkDir, runtimeDir, fetcher, gpus, collector, timers.DockerPull.Observe)
	if err != nil {
		return opened, nil, err
	}
	containerOptions := container.Options{
		Isolators: isolation, Former: func(name, place string) (container.Isolator, error) { return isolators.ForRecovered(name, place, at) },
		Logger: options.Logger, Secrets: options.Secrets, CreateHostPaths: options.CreateHostPaths, VolumeGroups: groups,
		RuntimeDir: runtimeDir, WorkDir: config.WorkDir, Fetcher: fetcher, Log: options.Log,
		RecoveryTimeout: max(time.Duration(config.GetRecoveryTimeoutNanos()), time.Nanosecond),
		Completed:       store.Sentinel,
		RestoreVolumes:  store.RestoreVolumes,
		Volumes:         volumes,
		Unwritten:       store.Refuses,
		Place:           place,
		Sandboxes:       n.nestedSandboxes(options),
	}
	if options.PrivateTaskFiles {
		containerOptions.CloseTaskFiles = store.CloseTaskFiles
	}
	if dockerContainerizer != nil {
		containerOptions.RemoveFromDocker = dockerContainerizer.RemoveFromMesos
	}
	mesosContainerizer, err := container.New(containerOptions)
	if err != nil {
		return opened, nil, err
	}
	n.atStop(mesosContainerizer.Close)
	if err := takeOver(store, mesosContainerizer, dockerContainerizer != nil, config); err != nil {
		return opened, nil, err
	}
	metered = append(metered, mesosContainerizer.Gauges)
	// A Docker engine may run without root, or with a store in which confined tasks can't use the images that were built there.
	config.LimitsConfinement = dockerContainerizer != nil || mesosContainerizer.LimitsConfinement()
	containerizer := containerizers.New(mesosContainerizer, dockerContainerizer, options.Secrets, options.OnlyDocker)
	containerizer.HostPorts, containerizer.Images = options.Network.HostPorts, files.Images
	finders = append(finders, containerizer.MountTroubles)
	finders = append(finders, func(context.Context) []*trouble.Trouble { return containerizer.ImageTroubles() })
	volumes.Exists, volumes.Processes = containerizer.Exists, containerizer.Processes
	if config.CheckpointPid, err = n.open("checkpoint", checkpoint.NewAdapter(store)); err != nil {
		return opened, nil, err
	}
	recovery := &recoveryHook{Adapter: frameworkHook{container.NewAdapter(containerizer), options.endpoint, options.Master, options.TLS}}
	if config.ContainersPid, err = n.open("containers", recovery); err != nil {
		return opened, nil, err
	}
	if config.ChecksPid, err = n.open("checks", check.NewAdapter(containerizer, volumes.Paused)); err != nil {
		return opened, nil, err
	}
	if dockerContainerizer != nil {
		finders = append(finders, missingEngine(dockerContainerizer.Ping))
	}
	return containers{containerizer, volumes, transfers, finders, collector, config.GetSwitchUser(), store.Foreign, recovery, describe(isolation)}, metered, nil
}

// nestedSandboxes returns a function that reports the sandboxes of nested containers to the agent; nil: the agent
// deletes them with those of their executors.
func (n *Node) nestedSandboxes(options AgentOptions) func(*local.NestedSandboxes) {
	if !options.CollectNestedSandboxes {
		return nil
	}
	return func(changed *local.NestedSandboxes) { n.runtime.Messenger().Send(n.runtime.PID(agentName), changed) }
}

// isolators returns all isolators of the agent.
func (o AgentOptions) isolators(at isolators.Options) ([]container.Isolator, error) {
	isolation, err := isolators.Make(cmp.Or(o.Isolation, isolators.Default), at)
	if err != nil {
		return nil, err
	}
	if o.ExecutorTokens != nil {
		isolation = append(isolation, tokens{Tokens: o.ExecutorTokens, agent: o.endpoint})
	}
	if len(o.Hooks) > 0 {
		isolation = append(isolation, o.Hooks.Isolator())
	}
	return isolation, nil
}

// describe returns the names of the isolators that --isolation can select.
func describe(isolation []container.Isolator) string {
	return isolators.Describe(slices.DeleteFunc(slices.Clone(isolation), func(one container.Isolator) bool {
		_, addsTokens := one.(tokens)
		return addsTokens
	}))
}

// place returns a function that moves containers out of the agent's systemd service; nil if that is unnecessary or
// impossible.
func (o AgentOptions) place() func(shim int) error {
	if !o.Systemd {
		return nil
	}
	slice, err := cgroups.FindServiceSlice("/proc/self")
	if err != nil {
		o.Log.Warn().Err(err).Msg("systemd will kill all tasks when this agent stops; set KillMode=process in its unit")
	}
	if err != nil || slice == nil {
		return nil
	}
	return slice.Take
}

// containers is the containerizer for the HTTP API.
type containers struct {
	*containerizers.Composing
	volumes   *volume.Mounts
	transfers *volumetransfer.Worker
	finders   []finder // for dependencies that are missing on the host
	collector *imageCollector
	// switchUser: commands run as the user that they specify. Otherwise all commands run as the agent's user, as tasks
	// do.
	switchUser bool
	foreign    []checkpoint.MesosExecutor
	recovery   *recoveryHook
	isolation  string // the selected isolators
}

// flagsWith returns the agent's flags for the API, with the isolators that --isolation=auto has selected.
func (c containers) flagsWith(flags map[string]string) map[string]string {
	if flags["isolation"] != isolators.Auto {
		return flags
	}
	flags = maps.Clone(flags)
	flags["isolation"] = c.isolation
	return flags
}

// recoveryHook calls run when the agent starts to recover its containers. By then, the agent has compared its
// configuration with the previous one and can no longer refuse to start.
type recoveryHook struct {
	actors.Adapter
	run func()
}

func (h *recoveryHook) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	if _, ok := msg.(*local.RecoverContainers); ok {
		h.run()
	}
	h.Adapter.Receive(messenger, from, msg)
}

// longestReregistration is the maximum re-registration timeout that a Mesos agent sets for executors and passes to them
// (src/slave/constants.hpp).
const longestReregistration = 15 * time.Second

// takeOver adopts executors as containers that a previous Mesos agent left running in this work directory.
func takeOver(store *checkpoint.Store, containerizer *container.Containerizer, hasDocker bool, config *local.AgentConfig) error {
	for _, run := range store.ExitedInDocker { // Their tasks fail and are replaced, so their containers must not continue.
		order, _ := store.OrderOf(run, config) // The removal needs neither the user nor resources.
		if err := containerizer.TakeOverDocker(order, run.PID); err != nil {
			return err
		}
	}
	for _, run := range store.Exited { // The same applies to processes.
		order, _ := store.OrderOf(run, config)
		if err := containerizer.TakeOverProcess(order, run.PID, ""); err != nil {
			return err
		}
	}
	runs := store.Foreign
	if len(runs) == 0 {
		return nil
	}
	if port := checkpoint.PreviousAgent(config.WorkDir).GetPort(); port != config.Info.GetPort() {
		return fmt.Errorf("%d executors of a Mesos agent are running and expect their agent at port %d; stop that agent, and start this one with --port=%[2]d",
			len(runs), port)
	}
	if !hasDocker && slices.ContainsFunc(runs, func(run checkpoint.MesosExecutor) bool { return run.InDocker }) {
		return errors.New("executors of a Mesos agent are running with Docker containers; start this agent with --containerizers=docker,mesos")
	}
	config.TakeoverWaitNanos = int64(longestReregistration)
	for _, run := range runs {
		order, err := store.OrderOf(run, config)
		if err != nil {
			return fmt.Errorf("take over container %s: %w", run.ContainerID, err)
		}
		if run.InDocker {
			err = containerizer.TakeOverDocker(order, run.PID)
		} else {
			err = containerizer.TakeOverProcess(order, run.PID, run.Status)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c containers) Start(order *local.LaunchContainer) (bool, error) {
	return c.Composing.Start(c.usual(order))
}

func (c containers) Join(order *local.LaunchContainer) error { return c.Composing.Join(c.usual(order)) }

func (c containers) usual(order *local.LaunchContainer) *local.LaunchContainer {
	if !c.switchUser && order.GetCommand().GetUser() != "" {
		order = proto.CloneOf(order)
		order.Command.User = nil
	}
	return order
}

func (c containers) PruneImages(ctx context.Context, excluded []*mesos.Image) error {
	if c.Images == nil {
		return nil // As in Mesos, the call doesn't apply to the Docker engine.
	}
	return c.Images.Prune(ctx, excluded)
}

func (c containers) Status(ctx context.Context, id *mesos.ContainerID) (*mesos.ContainerStatus, error) {
	status, known := c.Composing.Status(id)
	if !known {
		return nil, container.ErrUnknownContainer
	}
	if c.InDocker(id) { // Metrics use the cgroup of this process, so it must not be the executor.
		status.ExecutorPid = nil
		if pid, err := c.FirstProcess(ctx, id); err == nil {
			status.ExecutorPid = &pid
		}
	}
	return status, nil
}

// openDocker creates the agent's Docker containerizer, if it is configured.
func (n *Node) openDocker(
	options AgentOptions, store *checkpoint.Store, volumes *volume.Mounts, workDir, runtimeDir string, fetcher container.Fetcher, gpus *gpu.Pool,
	collector *imageCollector, pulled func(time.Duration),
) (*docker.Containerizer, error) {
	if options.Docker == nil {
		return nil, docker.CheckUnattended(runtimeDir)
	}
	engine := *options.Docker
	engine.WorkDir, engine.RuntimeDir, engine.Fetcher, engine.Log = workDir, runtimeDir, fetcher, options.Log
	engine.SandboxDirectory, engine.Cgroups, engine.EnableCFS = options.sandboxDirectory(), options.Cgroups.Hierarchy, options.Cgroups.EnableCFS
	engine.DNS, engine.Guard, engine.Egress = options.Network.DockerDNS, options.Network.Guard, options.egress
	engine.Secrets, engine.Hooks, engine.Logger, engine.GPUs = options.Secrets, options.Hooks, options.Logger, gpus
	engine.Pulled, engine.RestoreVolumes, engine.Volumes = collector.afterPull(pulled), store.RestoreVolumes, volumes
	engine.Masters, engine.Collector = options.pushedImages, &collector.Collector
	containerizer, err := docker.New(engine)
	if err != nil {
		return nil, err
	}
	n.atStop(containerizer.Close)
	collector.add(containerizer)
	return containerizer, nil
}

// missingEngine reports a Docker engine that doesn't respond.
func missingEngine(ping func(context.Context) error) finder {
	return func(ctx context.Context) []*trouble.Trouble {
		if err := ping(ctx); err != nil {
			return []*trouble.Trouble{{
				Kind: "docker_away", Next: "systemctl status docker", OnHost: true,
				Text: "Docker doesn't respond, and its tasks fail: " + err.Error(),
			}}
		}
		return nil
	}
}

// openImages opens the agent's image store, if it has one.
func (n *Node) openImages(options AgentOptions, workDir string, fetcher *fetch.Fetcher, collector *imageCollector, pulled func(time.Duration)) (filesystem.Options, error) {
	files := options.Files
	files.SandboxDirectory = options.sandboxDirectory()
	if options.Images == nil {
		return files, nil
	}
	images := *options.Images
	images.Dir, images.Log, images.CopyFromHadoop = cmp.Or(images.Dir, filepath.Join(workDir, "images")), options.Log, fetcher.CopyFromHadoop
	images.Pulled, images.Sandbox, images.Egress, images.Masters = collector.afterPull(pulled), files.SandboxDirectory, options.egress, options.pushedImages
	images.Collector = &collector.Collector
	var err error
	if files.Images, err = image.Open(images); err != nil {
		return files, err
	}
	n.atStop(files.Images.Close)
	collector.add(files.Images)
	return files, nil
}

// sandboxDirectory returns the path of the sandbox in containers with an image.
func (o AgentOptions) sandboxDirectory() string {
	return cmp.Or(o.SandboxDirectory, "/mnt/mesos/sandbox")
}

// findGPUs detects the host's GPUs, if containers can use them.
func (o *AgentOptions) findGPUs(ctx context.Context) {
	if isolators.Has(o.Isolation, "gpu/nvidia") {
		o.GPU.Host, o.GPU.Failure = o.GPU.Find(ctx, o.Log)
	}
}

// gpusOf returns the number of GPUs in an agent's resources.
func gpusOf(info *mesos.AgentInfo) int {
	return int(resources.New(info.GetResources()...).GPUs().Float())
}

// poolOfGPUs returns the pool from which the agent's containers allocate GPUs; nil: they can't use any.
func (o *AgentOptions) poolOfGPUs(runtimeDir string) (*gpu.Pool, error) {
	if !isolators.Has(o.Isolation, "gpu/nvidia") {
		return nil, nil
	}
	return o.GPU.NewPool(filepath.Join(runtimeDir, "gpus"))
}

// fillInGPUs adds the host's GPUs to the agent's resources, if containers can use them. Agents that share a host have
// no GPUs, because they would allocate the same ones.
func fillInGPUs(given []*mesos.Resource, options AgentOptions) ([]*mesos.Resource, error) {
	if options.Share > 1 || !isolators.Has(options.Isolation, "gpu/nvidia") {
		return given, nil
	}
	var asked *float64
	for _, resource := range given {
		if resource.GetName() == "gpus" {
			if asked == nil {
				asked = new(float64)
			}
			*asked += resource.GetScalar().GetValue() // Reserved GPUs are separate entries.
		}
	}
	count, err := options.GPU.Count(asked)
	// Keep the previous number, because with fewer resources the agent would lose its ID and its tasks. The master doesn't offer the
	// GPUs of a failing driver.
	if options.GPU.Failure != nil {
		count = gpusOf(checkpoint.PreviousAgent(options.Agent.GetWorkDir()))
	}
	if err != nil || asked != nil || count == 0 {
		return given, err
	}
	return append(given, &mesos.Resource{
		Name: new("gpus"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: new(float64(count))},
	}), nil
}
