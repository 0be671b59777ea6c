package container

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/command"
	"github.com/troupe-project/troupe/isolation/internal/dockerrun"
	"github.com/troupe-project/troupe/isolation/secret"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// launch performs all steps up to the state Running. Afterwards it supervises the container until it terminates.
func (ct *container) launch(launched func(pid uint32, err error), ended func(*local.ContainerTerminated)) {
	ct.containerizer.mu.Lock()
	ct.launched = launched
	ct.containerizer.mu.Unlock()
	preparation := StepPrepare
	if ct.order.GetContainer().GetMesos().GetImage() != nil {
		preparation = StepPull
	}
	steps := []struct {
		state State
		name  string
		run   func() error
	}{
		{Provisioning, "", ct.provision},
		{Preparing, preparation, ct.prepare},
		{Fetching, StepFetch, ct.fetch},
		{Running, StepStart, ct.start},
	}
	if !ct.isPod() {
		go ct.containerizer.spare.renew() // A missing shim starts while the container is prepared.
	}
	var took LaunchSteps
	for _, step := range steps {
		err := ct.enter(step.state)
		if err == nil {
			err = took.Measure(step.name, step.run)
		}
		if destroyed := ct.enter(step.state); err != nil && destroyed != nil {
			err = destroyed // The step failed because the container was destroyed.
		}
		if err != nil {
			ct.releaseFileSystems()
			ct.discard(err)
			ct.takeLaunched()(0, err)
			return
		}
	}
	ct.releaseFileSystems()
	ct.containerizer.mu.Lock()
	pid, destroyed, signals := ct.status().GetExecutorPid(), ct.destroyed, ct.pendingSignals
	ct.steps = took
	if ct.waiter == nil && ct.earlyEnd == nil {
		ct.waiter = ended
	}
	ct.containerizer.mu.Unlock()
	ct.takeLaunched()(pid, nil)
	time.AfterFunc(renewDelay, ct.containerizer.spare.renew)
	for _, pending := range signals {
		if err := ct.signal(pending.signal, pending.tree); err != nil {
			ct.containerizer.options.Log.Warn().Err(err).Str("container", ct.key).Msg("failed to signal a container")
		}
	}
	if destroyed {
		ct.destroy(nil) // The container was destroyed before it had a process to kill.
	}
	ct.supervise()
}

// Steps of a launch.
const (
	StepPrepare = "prepare"
	StepPull    = "pull the image"
	StepFetch   = "fetch files"
	StepStart   = "start"
)

// LaunchStep is a completed step of a launch.
type LaunchStep struct {
	Name    string  `json:"name"`
	Seconds float64 `json:"seconds"`
}

// LaunchSteps contains the steps of a launch in order.
type LaunchSteps []LaunchStep

// Measure performs a step and adds it, unless its name is empty.
func (l *LaunchSteps) Measure(name string, run func() error) error {
	begin := time.Now()
	err := run()
	if name != "" {
		*l = append(*l, LaunchStep{name, time.Since(begin).Seconds()})
	}
	return err
}

// LaunchSteps returns the steps of a container's launch; nil: the container is unknown or was recovered.
func (c *Containerizer) LaunchSteps(id *mesos.ContainerID) LaunchSteps {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ct := c.containers[Key(id)]; ct != nil {
		return ct.steps
	}
	return nil
}

// provision checks that the agent supports all requested features.
func (ct *container) provision() error { return ct.containerizer.checkRequirements(ct.order) }

// prepare creates the sandbox and the runtime directory.
func (ct *container) prepare() error {
	account, err := host.LookUp(ct.order.GetUser())
	if err != nil {
		return err
	}
	if err := ct.checkRestrictions(account); err != nil {
		return err
	}
	ct.sandboxUsed()
	if err := MakeSandbox(ct.order.GetSandbox(), account); err != nil {
		return err
	}
	if err := ct.allowTraversal(account); err != nil {
		return err
	}
	if restore := ct.containerizer.options.RestoreVolumes; restore != nil {
		if err := restore(ct.order, func(line string) { WriteMessage(ct.order, line) }); err != nil {
			return err
		}
	}
	if !ct.mounts() {
		if err := ct.relinkPersistent(nil, ct.order.GetResources()); err != nil {
			return err
		}
		if err := ct.linkVolumes(); err != nil {
			return err
		}
	}
	if err := ct.admitUser(); err != nil {
		return err
	}
	if err := ct.linkTask(); err != nil {
		return err
	}
	ct.removeLeftover()
	if err := ct.directory.create(ct.order); err != nil {
		return fmt.Errorf("record the container: %w", err)
	}
	if err := ct.writeIsolation(); err != nil {
		return fmt.Errorf("record the container: %w", err)
	}
	return ct.buildSpec(account)
}

// buildSpec builds the launch settings, including those of the isolators.
func (ct *container) buildSpec(account *host.Account) error {
	order, err := secret.Fill(ct.secrets.Context(ct.ctx, ct.order), ct.containerizer.options.Secrets, ct.order)
	if err != nil {
		return err
	}
	if order, err = ct.withHostname(order); err != nil {
		return err
	}
	variables, err := ct.unpack(order.GetEnvironment(), account)
	if err != nil {
		return err
	}
	environment, err := command.Environment(variables)
	if err != nil {
		return err
	}
	limits, err := limitsOf(ct.order.GetContainer().GetRlimitInfo())
	if err != nil {
		return err
	}
	sandbox, err := ct.resolve(ct.order.GetSandbox())
	if err != nil {
		return err
	}
	ct.spec = &shim.Spec{
		Directory: string(ct.directory), BootID: ct.containerizer.bootID,
		Environment: environment, WorkingDirectory: ct.order.GetSandbox(), Limits: limits, Sandbox: sandbox,
		DieWithAgent: !ct.order.GetCheckpoint(),
	}
	if ct.mounts() {
		if ct.spec.Mounts, err = ct.volumes(); err != nil {
			return err
		}
	}
	if account != nil {
		ct.spec.SwitchUser, ct.spec.UID, ct.spec.GID, ct.spec.Groups = true, account.UID, account.GID, slices.Concat(account.Groups, ct.volumeGroups)
	}
	parent, err := ct.parentProcess()
	if err != nil {
		return err
	}
	launch := &Launch{Order: order, Spec: ct.spec, Parent: parent}
	if err := ct.prepareIsolators(launch); err != nil {
		return err
	}
	if err := ct.ownVolumesAsImageUser(); err != nil {
		return fmt.Errorf("set the owner of a volume: %w", err)
	}
	if err := ct.attachVolumes(); err != nil {
		return err
	}
	if err := ct.mountFileSystems(order); err != nil {
		return err
	}
	if err := followMounts(ct.spec.Mounts, sandbox, ownerOf(ct.spec)); err != nil {
		return err
	}
	for _, isolator := range ct.isolators() {
		if finisher, ok := isolator.(finisher); ok {
			if err := finisher.Finish(launch); err != nil {
				return fmt.Errorf("isolator %s: %w", isolator.Name(), err)
			}
		}
	}
	if err := ct.shapeHostTask(account); err != nil {
		return err
	}
	ct.spec.Lingers = ct.awaitsFilters()
	ct.findNetworks()
	return ct.writeInitialDirectory()
}

// prepareIsolators calls Prepare and Shape of each isolator in order. Networks are prepared in the background from the beginning,
// because they take as long as all other isolators together.
func (ct *container) prepareIsolators(launch *Launch) error {
	isolators, order := ct.isolators(), launch.Order
	prepare := make([]func() error, len(isolators))
	for i, isolator := range isolators {
		prepare[i] = sync.OnceValue(func() error { return isolator.Prepare(ct.ctx, order) })
		if _, ok := isolator.(Networked); ok {
			go prepare[i]()
			defer prepare[i]() // After the error of another isolator, Cleanup must not overtake it.
		}
	}
	for i, isolator := range isolators {
		err := prepare[i]()
		if shaper, ok := isolator.(Shaper); ok && err == nil {
			err = shaper.Shape(ct.ctx, launch)
		}
		if err != nil {
			return fmt.Errorf("isolator %s: %w", isolator.Name(), err)
		}
	}
	return nil
}

func (ct *container) awaitsFilters() bool {
	return slices.ContainsFunc(ct.order.GetLabels().GetLabels(), func(label *mesos.Label) bool { return label.GetKey() == local.FiltersLabel })
}

// firstProcess returns the first process of a running container, or 0 if there is none.
func (c *Containerizer) firstProcess(id *mesos.ContainerID) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ct := c.containers[Key(id)]; ct != nil && ct.running != nil {
		return ct.running.FirstPID
	}
	return 0
}

func (ct *container) fetch() error { return Fetch(ct.ctx, ct.containerizer.options.Fetcher, ct.order) }

// Fetch downloads the URIs of a container's command. It first creates the output files, because downloads can take long
// or fail, and users can already follow the output.
func Fetch(ctx context.Context, fetcher Fetcher, order *local.LaunchContainer) error {
	if len(order.GetCommand().GetUris()) == 0 {
		return nil
	}
	if fetcher == nil {
		return errors.New("the command has URIs, but this agent has no fetcher")
	}
	stdout, stderr, err := sandboxLogger{}.Open(ctx, order)
	if err != nil {
		return err
	}
	stdout.Close()
	stderr.Close()
	return fetcher.Fetch(ctx, order)
}

// start starts the first process.
func (ct *container) start() error {
	if ct.isPod() {
		return nil
	}
	if err := ct.chooseProgram(); err != nil {
		return err
	}
	if IsDocker(ct.order) { // Downloads are complete, so that a user of the image can have the sandbox.
		if err := MakeSandbox(ct.order.GetSandbox(), ownerOf(ct.spec)); err != nil {
			return err
		}
	}
	stdout, stderr, err := ct.containerizer.options.Logger.Open(ct.ctx, ct.order)
	if err != nil {
		return err
	}
	defer stdout.Close()
	defer stderr.Close()
	if ct.spec.SwitchUser { // Programs can open /dev/stdout only as its owner.
		stdout.Chown(int(ct.spec.UID), int(ct.spec.GID))
		stderr.Chown(int(ct.spec.UID), int(ct.spec.GID))
	}
	input, err := ct.openInput()
	if err != nil {
		return err
	}
	defer input.Close()
	standard, err := ct.output(streams{input, stdout, stderr})
	defer standard.close()
	if err != nil {
		return err
	}
	started, err := ct.containerizer.spare.start(ct.spec, standard)
	if err != nil {
		return err
	}
	started.docker = dockerrun.ParseRecord([]byte(ct.spec.Memo))
	ct.preserveExitFile(started)
	ct.containerizer.mu.Lock()
	ct.running = started
	ct.containerizer.mu.Unlock()
	return ct.isolate(started)
}

// chooseProgram sets the program to execute, unless an isolator has already set one.
func (ct *container) chooseProgram() (err error) {
	info := ct.order.GetCommand()
	switch {
	case ct.spec.Path != "":
	case ct.spec.Root != "" && !info.GetShell() && info.GetValue() != "":
		// A name without a slash is searched later, in the root file system of the container.
		ct.spec.Path, ct.spec.Arguments = info.GetValue(), command.Arguments(info)
	default:
		ct.spec.Path, ct.spec.Arguments, err = command.Program(info, ct.spec.Environment)
	}
	return err
}

// isolate passes the processes to the isolators. If an isolator fails, it kills the container.
func (ct *container) isolate(started *running) error {
	for _, isolator := range ct.isolators() {
		if err := isolator.Isolate(ct.ctx, started.processes(ct.id)); err != nil {
			started.signalFirst(syscall.SIGKILL)
			started.wait()
			return fmt.Errorf("isolator %s: %w", isolator.Name(), err)
		}
	}
	return nil
}

func (r *running) processes(id *mesos.ContainerID) Processes {
	return Processes{ID: id, Shim: r.ShimPID, First: r.FirstPID, cpuTimeBefore: r.cpuTimeBefore}
}

// limitNumbers maps the limits of RLimitInfo to the kernel's numbers.
var limitNumbers = map[mesos.RLimitInfo_RLimit_Type]int{
	mesos.RLimitInfo_RLimit_RLMT_AS:         unix.RLIMIT_AS,
	mesos.RLimitInfo_RLimit_RLMT_CORE:       unix.RLIMIT_CORE,
	mesos.RLimitInfo_RLimit_RLMT_CPU:        unix.RLIMIT_CPU,
	mesos.RLimitInfo_RLimit_RLMT_DATA:       unix.RLIMIT_DATA,
	mesos.RLimitInfo_RLimit_RLMT_FSIZE:      unix.RLIMIT_FSIZE,
	mesos.RLimitInfo_RLimit_RLMT_LOCKS:      unix.RLIMIT_LOCKS,
	mesos.RLimitInfo_RLimit_RLMT_MEMLOCK:    unix.RLIMIT_MEMLOCK,
	mesos.RLimitInfo_RLimit_RLMT_MSGQUEUE:   unix.RLIMIT_MSGQUEUE,
	mesos.RLimitInfo_RLimit_RLMT_NICE:       unix.RLIMIT_NICE,
	mesos.RLimitInfo_RLimit_RLMT_NOFILE:     unix.RLIMIT_NOFILE,
	mesos.RLimitInfo_RLimit_RLMT_NPROC:      unix.RLIMIT_NPROC,
	mesos.RLimitInfo_RLimit_RLMT_RSS:        unix.RLIMIT_RSS,
	mesos.RLimitInfo_RLimit_RLMT_RTPRIO:     unix.RLIMIT_RTPRIO,
	mesos.RLimitInfo_RLimit_RLMT_RTTIME:     unix.RLIMIT_RTTIME,
	mesos.RLimitInfo_RLimit_RLMT_SIGPENDING: unix.RLIMIT_SIGPENDING,
	mesos.RLimitInfo_RLimit_RLMT_STACK:      unix.RLIMIT_STACK,
}

// limitsOf converts resource limits. As in Mesos, a limit without values means unlimited, and a single value is an
// error.
func limitsOf(info *mesos.RLimitInfo) ([]shim.Limit, error) {
	var limits []shim.Limit
	for _, limit := range info.GetRlimits() {
		number, known := limitNumbers[limit.GetType()]
		if !known {
			return nil, fmt.Errorf("unknown resource limit %s", limit.GetType())
		}
		soft, hard := uint64(unix.RLIM_INFINITY), uint64(unix.RLIM_INFINITY)
		if (limit.Soft == nil) != (limit.Hard == nil) {
			return nil, fmt.Errorf("resource limit %s needs both a soft and a hard value, or neither", limit.GetType())
		}
		if limit.Soft != nil {
			soft, hard = limit.GetSoft(), limit.GetHard()
		}
		if soft > hard {
			return nil, fmt.Errorf("resource limit %s: soft value %d exceeds hard value %d", limit.GetType(), soft, hard)
		}
		limits = append(limits, shim.Limit{Resource: number, Soft: soft, Hard: hard})
	}
	return limits, nil
}
