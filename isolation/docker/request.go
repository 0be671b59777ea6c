package docker

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/containerd/errdefs"
	types "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/internal/command"
	"github.com/troupe-project/troupe/isolation/internal/dockerrun"
	"github.com/troupe-project/troupe/isolation/internal/stdin"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// Labels of containers in the engine. Tools for Mesos depend on the first one.
const (
	labelTask  = "MESOS_TASK_ID"
	labelOwner = "troupe.agent"
)

// request contains the settings for a new container in the engine.
type request struct {
	config     types.Config
	host       types.HostConfig
	networking network.NetworkingConfig
	// endpoint contains the container's settings in its network.
	endpoint  network.EndpointSettings
	addresses network.EndpointIPAMConfig
	// platform is the platform of the image. If it is nil, the engine's platform is used.
	platform *ocispec.Platform
	sandbox  string
	// remove means that the container is removed when it exits.
	remove bool
}

// newRequest converts the order to a request. The result corresponds to the arguments of `docker run` in Mesos
// (src/docker/docker.cpp).
func (ct *dockerContainer) newRequest() (*client.ContainerCreateOptions, error) {
	info := ct.order.GetContainer()
	r := &request{sandbox: ct.order.GetSandbox()}
	r.config.Image = ct.imageInEngine()
	r.config.Labels = map[string]string{labelOwner: ct.containerizer.owner}
	if task := ct.order.GetTaskId().GetValue(); task != "" {
		r.config.Labels[labelTask] = task
	}
	r.config.OpenStdin, r.config.StdinOnce = stdin.IsPiped(ct.order) || stdin.StaysOpen(ct.order), stdin.IsPiped(ct.order)
	r.host.Privileged = info.GetDocker().GetPrivileged()
	r.host.Resources = ct.limitsOf(ct.order.GetResources(), ct.order.GetLimits())
	r.host.OomScoreAdj = container.OOMScoreAdj(ct.order)
	for _, add := range []func(*request) error{ct.addCommand, ct.addEnvironment, ct.addNetwork, ct.addVolumes, ct.addGPUs, ct.addDNS, ct.addParameters, ct.addHostname} {
		if err := add(r); err != nil {
			return nil, err
		}
	}
	ct.state.Remove = r.remove
	return &client.ContainerCreateOptions{
		Name: ct.name(), Config: &r.config, HostConfig: &r.host, NetworkingConfig: &r.networking, Platform: r.platform,
	}, nil
}

// addCommand sets the command. A shell command replaces the image's entry point. Otherwise the values are its
// arguments.
func (ct *dockerContainer) addCommand(r *request) error {
	info := ct.order.GetCommand()
	switch {
	case info.GetShell() && info.GetValue() == "":
		return errors.New("the command is for a shell, and has no value")
	case info.GetShell():
		r.config.Entrypoint, r.config.Cmd = []string{"/bin/sh"}, []string{"-c", info.GetValue()}
		return nil
	case info.GetValue() != "":
		r.config.Cmd = []string{info.GetValue()}
	}
	r.config.Cmd = append(r.config.Cmd, info.GetArguments()...)
	return nil
}

// addEnvironment sets the variables that the task requests. They override those of the image. Only custom executors
// also get the variables for executors.
func (ct *dockerContainer) addEnvironment(r *request) (err error) {
	environment := &mesos.Environment{}
	for _, v := range ct.order.GetEnvironment().GetVariables() {
		if ct.isExecutor() || v.GetName() == "MESOS_ALLOCATION_ROLE" {
			environment.Variables = append(environment.Variables, v)
		}
	}
	if !ct.isExecutor() {
		environment.Variables = append(environment.Variables, ct.order.GetCommand().GetEnvironment().GetVariables()...)
	}
	set := func(name, value string) {
		environment.Variables = append(environment.Variables, &mesos.Environment_Variable{Name: &name, Value: &value})
	}
	set("MESOS_SANDBOX", ct.containerizer.options.SandboxDirectory)
	set("MESOS_CONTAINER_NAME", ct.name())
	if err := ct.containerizer.options.Hooks.Environment(ct.ctx, ct.order, set); err != nil {
		return err
	}
	r.config.Env, err = command.Variables(environment)
	r.config.Env = append(r.config.Env, dockerrun.Unset(r.config.Env)...) // The engine removes a name without a value.
	return err
}

// isExecutor reports whether the container runs a custom executor.
func (ct *dockerContainer) isExecutor() bool { return ct.order.GetTaskId() == nil }

// engine is the connection to the Docker engine. The client and the engine negotiate the version of the API once. After
// an upgrade, the engine may reject this version, and a new client negotiates another one.
type engine struct {
	socket string
	api    atomic.Pointer[client.Client]
	// renewal is locked while the client is replaced.
	renewal sync.Mutex
}

func newEngine(socket string) (*engine, error) {
	e := &engine{socket: socket}
	api, err := e.connect()
	e.api.Store(api)
	return e, err
}

func (e *engine) connect() (*client.Client, error) {
	return client.New(client.WithHost("unix://" + e.socket))
}

// do sends a request. If the engine rejects the version of the API, do repeats the request with a new client.
func (e *engine) do(ctx context.Context, request func(context.Context, *client.Client) error) error {
	api := e.api.Load()
	err := request(ctx, api)
	if errdefs.IsInvalidArgument(err) && e.renew(ctx, api) {
		return request(ctx, e.api.Load())
	}
	return err
}

// renew replaces the client if a new one negotiates another version of the API. It reports whether the client was
// replaced.
func (e *engine) renew(ctx context.Context, old *client.Client) bool {
	e.renewal.Lock()
	defer e.renewal.Unlock()
	if e.api.Load() != old {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	api, err := e.connect()
	if err != nil {
		return false
	}
	if _, err := api.Ping(ctx, client.PingOptions{NegotiateAPIVersion: true}); err != nil || api.ClientVersion() == old.ClientVersion() {
		api.Close()
		return false
	}
	e.api.Store(api)
	old.Close() // Requests in progress continue.
	return true
}
