package tasks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/user"
	"slices"
	"strings"
	"time"

	"github.com/mattn/go-isatty"
	"github.com/rs/zerolog"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	clusteraccess "github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cmd/driver"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/memory"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/execution"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/taskoutput"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/secrets"
)

// executeFlags are the flags of mesos-execute.
type executeFlags struct {
	set    *flags.Set
	way    cli.AccessFlags
	master cli.MasterFlags

	name, command, resources, role                        *string
	dockerImage, appcImage, containerizer, networks       *string
	principal, secret, contentType, frameworkCapabilities *string
	shell, checkpoint, tty, interactive, partitionAware   *bool
	killAfter                                             *time.Duration

	task                                        *mesos.TaskInfo
	taskGroup                                   *mesos.TaskGroupInfo
	environment                                 map[string]string
	volumes                                     []*mesos.Volume
	effectiveCapabilities, boundingCapabilities *mesos.CapabilityInfo
	rlimits                                     *mesos.RLimitInfo

	// Additional flags that mesos-execute doesn't have.
	labels          map[string]string
	timeout         *time.Duration
	follow          *bool
	exitStatus      *string
	instances       *uint
	detach          *bool
	cpus, mem       *float64
	app             *string
	marathon        cli.Service
	group, image    *string
	secretVariables cli.SecretFlag

	upload upload
}

// Values of the flag --exit_status.
const (
	exitOnFailure = "failure"
	exitAsTask    = "task"
	ExitAlwaysOK  = "none"
)

func newExecuteCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "execute --name=NAME --command=COMMAND | execute --app=ID -- PROGRAM [ARGUMENT...]",
		Short: "Run a one-off task and show its status",
		Long: `Run one task, several instances of it, or a task group, on the first agents with enough resources, and show status updates. The tasks
are killed when this program exits. While no agent has enough resources, the reason is printed to standard error.

--exit_status selects the exit status:
  failure  1 if a task failed, or was killed by anything but --kill_after
  task     that of the command, or 128 plus the number of the signal that killed it
  none     always 0, as with mesos-execute

The status is 5 if the master refuses the task for lack of permission. The tasks of a deployer are confined, and need --image.

With --app, Marathon runs the command with the image, variables, secrets, files, named volumes and networks of that app. This program prints
the output and exits with the status of the command. The command gets standard input only with -i.`,
		Example: `  troupe execute --name=hello --command='echo hello'   run a command and show its status
  troupe execute --name=shell -it --command=bash       open a shell on any agent
  troupe execute --name=train --group=/lab --image=train:3 --env_secret=TOKEN=lab/token --follow
                                                       run an image with a secret, also as a deployer
  troupe execute --app=/shop/web -it -- ./console      run a program with the settings of an app
  troupe execute --app=/shop/web -i -- psql < dump     pass it a file or a pipe`,
		Args: func(command *cobra.Command, args []string) error {
			if command.Flags().Changed("app") {
				return nil
			}
			return cli.NoArguments(command, args)
		},
	}
	set := flags.On(command.Flags())
	f := &executeFlags{
		set:    set,
		way:    cli.DefineAccessFlags(set),
		master: cli.DefineMasterFlags(set),

		name:    set.Text("name", "", "name and id of the task"),
		command: set.Text("command", "", "command to run"),

		resources:   set.Text("resources", "cpus:1;mem:128", "all resources of the task, instead of --cpus and --mem"),
		shell:       set.Bool("shell", true, "run the command with /bin/sh -c"),
		killAfter:   set.Duration("kill_after", 0, "kill the task after this time; 0: never"),
		timeout:     set.Duration("timeout", 0, "exit if the task has not been launched after this time; 0: never"),
		follow:      set.Bool("follow", false, "print the output of the task while it runs"),
		interactive: set.BoolP("interactive", "i", false, "connect standard input to the task, and exit with its status; requires --tty or --app"),
		instances:   set.Uint("instances", 1, "number of instances; with more than one, their ids are NAME.1, NAME.2 and so on"),
		detach:      set.Bool("detach", false, "exit once the tasks run; a background process continues as their scheduler"),
		exitStatus: set.Text("exit_status", exitOnFailure, "exit status: "+exitOnFailure+" (1 if a task failed), "+
			exitAsTask+" (that of the command) or "+
			ExitAlwaysOK+" (always 0)"),
	}
	flags.MessageVar(set, &f.task, "task", "TaskInfo in JSON, or a file with it; replaces the flags that describe a task", "agent_id")
	flags.MessageVar(set, &f.taskGroup, "task_group", "TaskGroupInfo in JSON, or a file with it", "agent_id")
	f.cpus, f.mem = set.Float64("cpus", 1, "CPUs of the task"), set.Megabytes("mem", 128, "memory of the task")
	f.environment, f.labels = set.Variables("env", "environment variable"), set.Variables("labels", "label of the task")
	f.secretVariables = cli.DefineSecretFlag(set)
	f.group = set.Text("group", "", "group to which the task belongs, such as /lab (default: the only group of a deployer)")
	f.app = set.Text("app", "", "app of Marathon whose settings the command uses, or a stopped member for its volumes")
	f.marathon = builtin.Marathon.DefineAddress(set)
	f.marathon.Cluster = cli.ClusterOf(set, f.master, f.way)
	set.Section("Container")
	f.image = set.Text("image", "", "image to run as an app would, on the network troupe if the cluster has it")
	f.containerizer = set.Text("containerizer", "mesos", "containerizer: mesos or docker")
	f.dockerImage = set.Text("docker_image", "", "Docker image for the container")
	f.appcImage = set.Text("appc_image", "", "appc image for the container")
	f.networks = set.Text("networks", "", "networks to join, comma-separated")
	set.JSONFunc("volumes", "volumes, as a JSON list of Volume", flags.Into(&f.volumes, parseVolumes))
	flags.MessageVar(set, &f.rlimits, "rlimits", "resource limits (ulimits), as RLimitInfo in JSON")
	flags.MessageVar(set, &f.effectiveCapabilities, "effective_capabilities", "effective capabilities, as CapabilityInfo in JSON")
	flags.MessageVar(set, &f.boundingCapabilities, "bounding_capabilities", "bounding capabilities, as CapabilityInfo in JSON")
	f.tty = set.BoolP("tty", "t", false, "allocate a terminal for the task")

	set.Section("Framework")
	f.role = set.Text("role", "*", "role to run the task in")
	f.checkpoint = set.Bool("checkpoint", false, "let the task survive restarts of its agent")
	f.partitionAware = set.Bool("partition_aware", true, "register with the capability PARTITION_AWARE")
	f.frameworkCapabilities = set.Text("framework_capabilities", "", "additional framework capabilities: GPU_RESOURCES")
	f.principal = set.Text("principal", "", "principal to authenticate as")
	f.secret = set.Text("secret", "", "secret of the principal")
	f.contentType = set.Text("content_type", "protobuf", "encoding of messages to the master: protobuf or json")

	set.Section("Package")
	f.upload = upload{
		file:      set.Text("package", "", "local file to upload to HDFS; it is downloaded to the sandbox, and extracted if it is an archive"),
		overwrite: set.Bool("overwrite", false, "replace the package if it exists in HDFS"),
		server:    set.Text("hdfs", "localhost:9000", "HDFS name node for the package: host:port"),
		program:   set.Text("hadoop", "hadoop", "Hadoop client that uploads the package"),
	}

	command.RunE = func(command *cobra.Command, args []string) error {
		var err error
		if set.Changed("app") {
			err = f.runWithApp(command, args)
		} else {
			err = f.run(command)
		}
		if *f.exitStatus != ExitAlwaysOK && cli.StatusOf(cli.ForScripts(err)) == cli.StatusRefused { // Other errors keep the status 1.
			return cli.ForScripts(err)
		}
		return err
	}
	return command
}

func (f *executeFlags) run(command *cobra.Command) error {
	memory.ReduceGC() // most commands end before a collection is worthwhile
	if err := f.check(); err != nil {
		return cli.UsageError{Err: err}
	}
	scheduler, err := f.scheduler()
	if err != nil {
		return cli.UsageError{Err: err}
	}
	info, err := f.frameworkInfo()
	if err != nil {
		return cli.UsageError{Err: err}
	}
	f.takeCredential()
	if _, err := f.master.Find(); err != nil {
		return err
	}
	access, err := f.way.Access()
	if err != nil {
		return err
	}
	if *f.principal != "" {
		access.Client = cli.WithCredential(access.Client, &clusteraccess.Credential{Principal: *f.principal, Secret: *f.secret})
	}
	source, err := f.master.Source(access)
	if err != nil {
		return cli.UsageError{Err: err}
	}
	if *f.image != "" && !f.set.Changed("networks") {
		f.useBridgeWithoutNetwork(command.Context(), scheduler.Tasks)
	}
	if *f.interactive {
		dialogue, err := newDialogue(command.Context(), access, scheduler)
		if err != nil {
			return cli.UsageError{Err: err}
		}
		defer dialogue.end()
	} else if *f.follow {
		output := taskoutput.OutputOverHTTP(command.Context(), access, scheduler.Group)
		output.Labeled = len(scheduler.Tasks) > 1 && !scheduler.Group
		defer output.FinishAll()
		scheduler.Watch = output.Watch
	}
	if *f.detach && !isDetached() {
		return detach(command.Context())
	}
	if err := f.upload.run(command.Context()); err != nil {
		return err
	}
	if isDetached() {
		scheduler.Started = leaveTerminal
	}
	format := client.Protobuf
	if strings.HasSuffix(*f.contentType, "json") {
		format = client.JSON
	}
	backoff := f.backoff(scheduler)
	scheduler.Waiting = backoff
	if credential, _ := f.way.Credential(); credential != nil { // Access has reported any error.
		scheduler.UsesToken = clusteraccess.IsToken(credential.Principal)
	}
	return backoff.During(command.Context(), func(ctx context.Context) error {
		_, err := driver.Run(ctx, driver.Options{
			Info: info,
			HTTP: &client.Config{
				Masters: cli.MastersOverHTTP(*f.master.Value), Codec: format, Principal: *f.principal, Secret: *f.secret,
				Client: access.Client, Scheme: access.Scheme,
			},
			Leader: source,
			// After the launch, log messages about the connection are irrelevant. Before it, backoff reports problems.
			Log: plainLog().Hook(zerolog.HookFunc(func(e *zerolog.Event, _ zerolog.Level, _ string) {
				if !backoff.Over() {
					e.Discard()
				}
			})),
		}, scheduler)
		if _, failed := errors.AsType[*driver.Failure](err); err != nil && !failed {
			return err
		}
		return f.exit(scheduler, err)
	})
}

// plainLog returns a logger with readable output, also in files.
func plainLog() zerolog.Logger {
	out := zerolog.ConsoleWriter{Out: os.Stderr, TimeFormat: time.TimeOnly, NoColor: !isatty.IsTerminal(os.Stderr.Fd())}
	return zerolog.New(out).Level(zerolog.WarnLevel).With().Timestamp().Logger()
}

// groupRole returns the role that the master chooses because of --group; empty if it keeps that of --role.
func (f *executeFlags) groupRole() string {
	if *f.role != resources.AnyRole {
		return ""
	}
	return strings.Trim(*f.group, "/")
}

func (f *executeFlags) backoff(e *execution.Execution) *execution.Waiting {
	w := &execution.Waiting{Role: cmp.Or(f.groupRole(), *f.role), Timeout: *f.timeout, Quiet: time.Second, Launched: make(chan struct{})}
	w.Leader = func(ctx context.Context) (cli.Endpoint, error) { return f.master.Leader(ctx, f.way) }
	w.Needs = e.Needs()
	return w
}

var unauthorizedReasons = []mesos.TaskStatus_Reason{mesos.TaskStatus_REASON_TASK_UNAUTHORIZED, mesos.TaskStatus_REASON_TASK_GROUP_UNAUTHORIZED}

// exit determines the exit status from the results of the tasks.
func (f *executeFlags) exit(e *execution.Execution, failure error) error {
	asTask := *f.exitStatus == exitAsTask || *f.interactive && !f.set.Changed("exit_status")
	switch {
	case (e.Decisive == nil || e.UsesToken) && failure != nil && strings.HasPrefix(failure.Error(), execution.NotAuthorized):
		return cli.Refused(failure)
	case e.Decisive == nil: // No task has ended.
	case *f.exitStatus != ExitAlwaysOK && slices.Contains(unauthorizedReasons, e.Decisive.GetReason()):
		return cli.Refused(failure)
	case *f.exitStatus == ExitAlwaysOK, asTask && e.Decisive.GetState() == mesos.TaskState_TASK_FINISHED:
		return nil
	case asTask:
		if status, ran := execution.ExitStatusOf(e.Decisive); ran {
			return cli.ExitStatus(status)
		}
	}
	return failure
}

// takeCredential makes --principal and --secret the credential of all requests. As in Mesos, the secret can be in the
// environment, and a principal alone only names the framework's owner.
func (f *executeFlags) takeCredential() {
	if *f.principal != "" && *f.secret == "" {
		*f.secret = os.Getenv("MESOS_SECRET")
	}
	if *f.secret != "" {
		*f.principal = cmp.Or(*f.principal, os.Getenv("MESOS_PRINCIPAL"))
		f.set.SetLogin(*f.principal, *f.secret)
	}
}

func (f *executeFlags) check() error {
	if err := f.set.Refused(); err != nil {
		return err
	}
	if err := f.set.OneOf("exit_status", exitOnFailure, exitAsTask, ExitAlwaysOK); err != nil {
		return err
	}
	if err := f.set.OneOf("content_type", "protobuf", "json", "application/x-protobuf", "application/json"); err != nil {
		return err
	}
	whole := f.task != nil || f.taskGroup != nil
	switch {
	case f.task != nil && f.taskGroup != nil:
		return fmt.Errorf("flags --task and --task_group can't be used together")
	case *f.instances == 0 || *f.instances > mostInstances:
		return fmt.Errorf("flag --instances=%d: expected 1 to %d", *f.instances, mostInstances)
	case *f.instances > 1 && f.taskGroup != nil:
		return fmt.Errorf("flags --instances and --task_group can't be used together")
	case *f.detach && *f.interactive:
		return fmt.Errorf("flags --detach and --interactive can't be used together; `troupe attach` connects to a running task with a terminal")
	case *f.detach && *f.follow:
		return fmt.Errorf("flags --detach and --follow can't be used together; `troupe logs --follow` prints the output of a running task")
	case f.set.Changed("resources") && f.hasSize():
		return fmt.Errorf("flag --resources can't be used with --cpus or --mem")
	case !whole && *f.name == "":
		return fmt.Errorf("flag --name is required")
	case !whole && *f.shell && *f.command == "" && *f.image == "":
		return fmt.Errorf("flag --command is required")
	case whole:
		for _, name := range []string{"name", "command", "cpus", "mem", "env", "env_secret", "labels", "image", "appc_image", "docker_image", "volumes", "package"} {
			if f.set.Changed(name) {
				return fmt.Errorf("flag --%s can't be used with --task or --task_group, which describe the whole task", name)
			}
		}
	case *f.image != "" && slices.ContainsFunc(notWithImage, f.set.Changed):
		return fmt.Errorf("flag --image can't be used with --%s", notWithImage[slices.IndexFunc(notWithImage, f.set.Changed)])
	case *f.dockerImage != "" && *f.appcImage != "":
		return fmt.Errorf("flags --docker_image and --appc_image can't be used together")
	}
	return nil
}

func (f *executeFlags) frameworkInfo() (*mesos.FrameworkInfo, error) {
	self, err := user.Current()
	if err != nil {
		return nil, fmt.Errorf("look up the current user: %w", err)
	}
	info := &mesos.FrameworkInfo{
		User: &self.Username, Name: new("mesos-execute instance"), Role: f.role, Checkpoint: f.checkpoint,
	}
	capabilities := []mesos.FrameworkInfo_Capability_Type{
		mesos.FrameworkInfo_Capability_RESERVATION_REFINEMENT,
		mesos.FrameworkInfo_Capability_TASK_KILLING_STATE,
		mesos.FrameworkInfo_Capability_REVOCABLE_RESOURCES,
	}
	if *f.partitionAware {
		capabilities = append(capabilities, mesos.FrameworkInfo_Capability_PARTITION_AWARE)
	}
	for _, name := range cli.SplitList(*f.frameworkCapabilities) {
		if name != mesos.FrameworkInfo_Capability_GPU_RESOURCES.String() {
			return nil, fmt.Errorf("flag --framework_capabilities=%s: expected GPU_RESOURCES", name)
		}
		capabilities = append(capabilities, mesos.FrameworkInfo_Capability_GPU_RESOURCES)
	}
	for _, capability := range capabilities {
		info.Capabilities = append(info.Capabilities, &mesos.FrameworkInfo_Capability{Type: capability.Enum()})
	}
	if *f.principal != "" {
		info.Principal = f.principal
	}
	if *f.group != "" {
		framework.SetGroup(info, *f.group)
	}
	if *f.image != "" { // As for an app, the image determines the user.
		info.User = new("root")
	}
	return info, nil
}

// scheduler creates the scheduler according to the flags.
func (f *executeFlags) scheduler() (*execution.Execution, error) {
	e := &execution.Execution{Out: os.Stdout, Role: *f.role, KillAfter: *f.killAfter}
	switch {
	case f.task != nil:
		e.Tasks = f.instancesOf(f.task)
	case f.taskGroup != nil:
		e.Tasks, e.Group, e.Networks = f.taskGroup.Tasks, true, cli.SplitList(*f.networks)
		if len(e.Tasks) == 0 {
			return nil, fmt.Errorf("flag --task_group: no tasks")
		}
		for i, task := range e.Tasks {
			id := task.GetTaskId().GetValue()
			if slices.ContainsFunc(e.Tasks[:i], func(t *mesos.TaskInfo) bool { return t.GetTaskId().GetValue() == id }) {
				return nil, fmt.Errorf("flag --task_group: duplicate task id '%s'", id)
			}
		}
	default:
		task, err := f.commandTask()
		if err != nil {
			return nil, err
		}
		e.Tasks = f.instancesOf(task)
	}
	return e, nil
}

// mostInstances is the maximum number of tasks to launch on one offer.
const mostInstances = 10_000

// instancesOf returns the number of tasks in --instances, each with its own ID.
func (f *executeFlags) instancesOf(task *mesos.TaskInfo) []*mesos.TaskInfo {
	if *f.instances == 1 {
		return []*mesos.TaskInfo{task}
	}
	var all []*mesos.TaskInfo
	for i := range *f.instances {
		one := proto.CloneOf(task)
		one.TaskId = &mesos.TaskID{Value: new(fmt.Sprintf("%s.%d", task.GetTaskId().GetValue(), i+1))}
		all = append(all, one)
	}
	return all
}

func (f *executeFlags) hasSize() bool { return f.set.Changed("cpus") || f.set.Changed("mem") }

func (f *executeFlags) commandTask() (*mesos.TaskInfo, error) {
	given, source := *f.resources, "flag --resources"
	if f.hasSize() {
		given, source = fmt.Sprintf("cpus:%f;mem:%f", *f.cpus, *f.mem), "flags --cpus and --mem"
	}
	needed, err := resources.Parse(given, "*")
	if err != nil {
		return nil, fmt.Errorf("%s: %w", source, err)
	}
	task := &mesos.TaskInfo{
		Name: f.name, TaskId: &mesos.TaskID{Value: f.name}, Resources: needed.Protos(),
		Command: &mesos.CommandInfo{Shell: f.shell},
	}
	if *f.command != "" {
		task.Command.Value = f.command
	} else if *f.image != "" {
		task.Command.Shell = new(false)
	}
	if *f.upload.file != "" {
		uri, err := f.upload.uri()
		if err != nil {
			return nil, err
		}
		task.Command.Uris = []*mesos.CommandInfo_URI{{Value: &uri}}
	}
	var variables []*mesos.Environment_Variable
	if terminal := os.Getenv("TERM"); *f.interactive && terminal != "" { // --env takes precedence.
		variables = append(variables, &mesos.Environment_Variable{Name: new("TERM"), Value: &terminal})
	}
	for _, name := range slices.Sorted(maps.Keys(f.environment)) {
		variables = append(variables, &mesos.Environment_Variable{Name: &name, Value: new(f.environment[name])})
	}
	secretVariables, err := f.secretVariables.Read()
	if err != nil {
		return nil, err
	}
	for _, v := range secretVariables {
		variables = append(variables, &mesos.Environment_Variable{Name: &v.Name, Type: mesos.Environment_Variable_SECRET.Enum(), Secret: secrets.Reference(v.Secret)})
	}
	if variables != nil {
		task.Command.Environment = &mesos.Environment{Variables: variables}
	}
	if len(f.labels) > 0 {
		task.Labels = &mesos.Labels{}
	}
	for _, key := range slices.Sorted(maps.Keys(f.labels)) {
		task.Labels.Labels = append(task.Labels.Labels, &mesos.Label{Key: &key, Value: new(f.labels[key])})
	}
	task.Container, err = f.container()
	return task, err
}
