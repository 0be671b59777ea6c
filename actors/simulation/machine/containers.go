package machine

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/simulation"
	"github.com/troupe-project/troupe/messages/termination"
)

// containers is the simulated containerizer; see messages/local/containers.proto for the protocol.
type containers struct {
	machine *Machine
	dice    *actors.Dice
}

// Receive implements actors.Actor.
func (c *containers) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
		c.started(ctx)
	case *local.LaunchContainer:
		c.launch(ctx, msg)
	case *local.KillContainer:
		c.kill(ctx, msg)
	case *local.DestroyContainer:
		c.destroyTree(ctx, keyOf(msg.GetContainerId()))
	case *local.WaitContainer:
		c.wait(ctx, msg)
	case *local.RecoverContainers:
		c.recover(ctx, msg)
	case *simulation.ContainerDue:
		c.containerDue(ctx, msg)
	}
}

// started restores the state of the machine from the agent's previous life.
func (c *containers) started(ctx actors.Context) {
	c.dice = actors.NewDice(ctx.NewID())
	now := c.machine.now(ctx)
	c.machine.findAgain(now)
	for _, ct := range c.machine.sorted() {
		if !ct.outlive(now) {
			delete(c.machine.containers, ct.key)
		}
	}
}

func (c *containers) recover(ctx actors.Context, msg *local.RecoverContainers) {
	known := map[string]bool{}
	for _, id := range msg.GetKnown() {
		known[keyOf(id)] = true
	}
	answer := &local.ContainersRecovered{Correlation: msg.GetCorrelation()}
	for _, ct := range c.machine.sorted() {
		if known[ct.key] {
			recovered := &local.RecoveredContainer{ContainerId: ct.id}
			if !ct.exited {
				recovered.Pid = ct.pid
			}
			answer.Containers = append(answer.Containers, recovered)
		}
		c.supervise(ctx, ct)
		if !known[ct.key] {
			c.destroy(ctx, ct)
		}
	}
	ctx.Reply(answer)
}

func (c *containers) launch(ctx actors.Context, order *local.LaunchContainer) {
	if err := c.refuse(order); err != nil {
		ctx.Reply(&local.ContainerLaunchFailed{ContainerId: order.GetContainerId(), Message: err.Error(), Cause: termination.CauseOfError(err)})
		return
	}
	ct := newContainer(order, ctx.Sender())
	c.machine.containers[ct.key] = ct
	c.after(ctx, ct, c.machine.Pace.Launch.draw(c.dice)+downloadTime(order))
}

func (c *containers) refuse(order *local.LaunchContainer) error {
	id := order.GetContainerId()
	if id == nil {
		return errors.New("invalid container id: it is empty")
	}
	for part := id; part != nil; part = part.GetParent() {
		if value := part.GetValue(); value == "" || value == "." || value == ".." || strings.ContainsAny(value, "/\x00") {
			return fmt.Errorf("invalid container id %q: it must be a file name", value)
		}
	}
	key := keyOf(id)
	if c.machine.containers[key] != nil {
		return fmt.Errorf("container exists already: %s", key)
	}
	if parent := c.machine.containers[keyOf(id.GetParent())]; parent != nil && parent.phase == ending {
		return fmt.Errorf("the parent of container %s is being destroyed", key)
	}
	return nil
}

// URIs and images that take some time or fail: "slow:30s" takes 30 seconds, and "missing:" doesn't exist.
const (
	schemeSlow    = "slow:"
	schemeMissing = "missing:"
)

func downloadTime(order *local.LaunchContainer) time.Duration {
	total := slowness(imageOf(order))
	for _, uri := range order.GetCommand().GetUris() {
		total += slowness(uri.GetValue())
	}
	return total
}

func slowness(name string) time.Duration {
	text, ok := strings.CutPrefix(name, schemeSlow)
	if !ok {
		return 0
	}
	took, _ := time.ParseDuration(text)
	return took
}

// imageOf returns the name of a container's image; empty if it has none.
func imageOf(order *local.LaunchContainer) string {
	info := order.GetContainer()
	return cmp.Or(info.GetMesos().GetImage().GetDocker().GetName(), info.GetDocker().GetImage())
}

// containerDue ends the current step of a container.
func (c *containers) containerDue(ctx actors.Context, msg *simulation.ContainerDue) {
	ct := c.machine.containers[msg.GetContainer()]
	if ct == nil {
		return
	}
	ct.timer = 0
	switch ct.phase {
	case launching:
		c.launched(ctx, ct)
	case running:
		ct.exceeded = ct.program.exceeds
		ct.destroyed = ct.destroyed || ct.exceeded != nil
		c.exited(ctx, ct, ct.program.status)
	case ending:
		c.finish(ctx, ct)
	}
}

func (c *containers) launched(ctx actors.Context, ct *container) {
	if !ct.destroyed && c.machine.awaitsWriter(ct) {
		c.after(ctx, ct, time.Second)
		return
	}
	program, err := c.start(ct)
	if err != nil {
		c.failLaunch(ctx, ct, err)
		return
	}
	ct.program, ct.phase = program, running
	if !ct.isPod() {
		c.machine.pids++
		ct.pid = c.machine.pids
		if !program.hangs {
			ct.ends = c.machine.now(ctx).Add(program.runs)
		}
	}
	ctx.Send(ct.launcher, &local.ContainerLaunched{ContainerId: ct.id, Pid: ct.pid})
	c.supervise(ctx, ct)
}

// resolveSecrets fails for the secrets that masters wouldn't provide.
func (c *containers) resolveSecrets(order *local.LaunchContainer) error {
	task := cmp.Or(order.GetTaskId().GetValue(), order.GetExecutorId().GetValue()) // The executor of a command has the ID of its task.
	resolve := func(secret *mesos.Secret) error {
		if secret.GetReference() == nil {
			return nil
		}
		source := secret.Reference.GetName()
		if err := secrets.UserOf(task, order.Labels).Check(source); err != nil {
			return termination.WithCause(termination.SecretUnavailable, err)
		}
		if !slices.Contains(c.machine.Secrets, secrets.Name(source)) {
			return termination.WithCause(termination.SecretUnavailable,
				fmt.Errorf("the secret %s doesn't exist; add it to Options.Secrets of the simulated cluster", secrets.Name(source)))
		}
		return nil
	}
	for _, variable := range slices.Concat(order.GetCommand().GetEnvironment().GetVariables(), order.GetEnvironment().GetVariables()) {
		if err := resolve(variable.Secret); err != nil {
			return err
		}
	}
	for _, volume := range order.GetContainer().GetVolumes() {
		if err := resolve(volume.GetSource().GetSecret()); err != nil {
			return err
		}
	}
	return resolve(order.GetContainer().GetMesos().GetImage().GetDocker().GetConfig())
}

// start starts the process. This is the last step in which a launch can fail.
func (c *containers) start(ct *container) (*program, error) {
	if image := imageOf(ct.order); strings.HasPrefix(image, schemeMissing) {
		return nil, termination.WithCause(termination.ImageUnavailable, fmt.Errorf("failed to pull image '%s': the registry does not have it", image))
	}
	for _, uri := range ct.order.GetCommand().GetUris() {
		if strings.HasPrefix(uri.GetValue(), schemeMissing) {
			//lint:ignore ST1005 the text is Mesos'
			return nil, fmt.Errorf("Failed to fetch all URIs for container '%s': '%s' does not exist", ct.key, uri.GetValue())
		}
	}
	if routing.Joined(ct.order.GetContainer()) != nil && !c.machine.HasRouter {
		return nil, errors.New("the network " + routing.Name + " doesn't exist; set Options.Network of the simulated cluster")
	}
	if err := c.resolveSecrets(ct.order); err != nil {
		return nil, err
	}
	for _, volume := range ct.order.GetContainer().GetVolumes() {
		mount, isNamed := namedvolume.MountOf(volume)
		isMounted := func(r *mesos.Resource) bool { return r.GetDisk().GetPersistence().GetId() == mount.ID }
		if isNamed && !slices.ContainsFunc(c.machine.disk.resources.GetResources(), isMounted) {
			return nil, fmt.Errorf("volume '%s' doesn't exist on this agent", mount.ID)
		}
		if err := c.machine.disk.attach(mount); err != nil {
			return nil, err
		}
	}
	if ct.destroyed {
		return nil, errors.New("container destroyed during preparing")
	}
	if fails(c.dice, c.machine.Faults.LaunchFails) {
		return nil, errors.New("start the container's shim: resource temporarily unavailable")
	}
	if ct.isPod() {
		return &program{hangs: true, status: statusUnknown}, nil
	}
	return parseCommand(ct.order.GetCommand(), limitsOf(ct.order))
}

func (c *containers) failLaunch(ctx actors.Context, ct *container, err error) {
	ctx.Cancel(ct.timer)
	delete(c.machine.containers, ct.key)
	ctx.Send(ct.launcher, &local.ContainerLaunchFailed{ContainerId: ct.id, Message: err.Error(), Cause: termination.CauseOfError(err)})
}

// supervise waits for the end of a running container.
func (c *containers) supervise(ctx actors.Context, ct *container) {
	switch {
	case ct.exited:
		c.exited(ctx, ct, ct.status)
	case !ct.ends.IsZero():
		c.after(ctx, ct, ct.ends.Sub(c.machine.now(ctx)))
	}
}

// kill sends a signal. Containers without a process are destroyed.
func (c *containers) kill(ctx actors.Context, msg *local.KillContainer) {
	ct := c.machine.containers[keyOf(msg.GetContainerId())]
	switch {
	case ct == nil:
	case ct.phase == launching || ct.isPod():
		c.destroyTree(ctx, ct.key)
	case ct.phase == running:
		c.signal(ctx, ct, msg.GetSignal())
	}
}

func (c *containers) signal(ctx actors.Context, ct *container, signal int32) {
	switch {
	case signal != sigterm || ct.program.onTerm == nil && !ct.program.stubborn:
		c.exited(ctx, ct, signal)
	case ct.program.onTerm != nil:
		ct.program = ct.program.onTerm
		ctx.Cancel(ct.timer)
		ct.ends = time.Time{}
		if !ct.program.hangs {
			ct.ends = c.machine.now(ctx).Add(ct.program.runs)
		}
		c.supervise(ctx, ct)
	}
}

// destroyTree destroys a container, if it exists, and all containers nested in it.
func (c *containers) destroyTree(ctx actors.Context, key string) {
	for _, child := range c.machine.nested(key) {
		c.destroy(ctx, child)
	}
	if ct := c.machine.containers[key]; ct != nil {
		c.destroy(ctx, ct)
	}
}

func (c *containers) destroy(ctx actors.Context, ct *container) {
	switch ct.phase {
	case launching:
		if !ct.destroyed {
			ctx.Cancel(ct.timer)
			c.after(ctx, ct, c.machine.Pace.End.draw(c.dice))
		}
	case running:
		status := int32(sigkill)
		if ct.isPod() {
			status = statusUnknown
		}
		c.exited(ctx, ct, status)
	case ended:
		delete(c.machine.containers, ct.key)
	}
	ct.destroyed = true
}

// exited starts the cleanup of a container.
func (c *containers) exited(ctx actors.Context, ct *container, status int32) {
	ctx.Cancel(ct.timer)
	ct.exit(status)
	ct.phase = ending
	c.after(ctx, ct, c.machine.Pace.End.draw(c.dice))
}

// finish reports the end after all nested containers have ended.
func (c *containers) finish(ctx actors.Context, ct *container) {
	for _, child := range c.machine.nested(ct.key) {
		ctx.Cancel(child.timer)
		switch child.phase {
		case launching:
			c.failLaunch(ctx, child, errors.New("container destroyed during preparing"))
			continue
		case ended:
			delete(c.machine.containers, child.key)
			continue
		case running:
			child.exit(sigkill)
			child.destroyed = true
		case ending:
			child.destroyed = true
		}
		c.report(ctx, child)
	}
	c.report(ctx, ct)
}

// report sends the end of a container to the waiting actor, or stores it for a later one.
func (c *containers) report(ctx actors.Context, ct *container) {
	if ct.waiter.IsZero() && !ct.destroyed {
		ct.phase = ended
		return
	}
	delete(c.machine.containers, ct.key)
	if !ct.waiter.IsZero() {
		ctx.Send(ct.waiter, ct.end())
		c.machine.tell(ct, c.machine.now(ctx))
	}
}

func (c *containers) wait(ctx actors.Context, msg *local.WaitContainer) {
	ct := c.machine.containers[keyOf(msg.GetContainerId())]
	switch {
	case ct == nil:
		ctx.Reply(&local.ContainerTerminated{
			ContainerId: msg.GetContainerId(), WaitStatus: statusUnknown, Message: "unknown container"})
	case ct.phase == ended:
		delete(c.machine.containers, ct.key)
		ctx.Reply(ct.end())
		c.machine.tell(ct, c.machine.now(ctx))
	default:
		ct.waiter = ctx.Sender()
	}
}

// after sets the container's timer.
func (c *containers) after(ctx actors.Context, ct *container, d time.Duration) {
	ct.timer = ctx.After(max(d, 0), &simulation.ContainerDue{Container: ct.key})
}
