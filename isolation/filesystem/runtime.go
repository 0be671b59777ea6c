package filesystem

import (
	"context"
	"errors"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/image"
	"github.com/troupe-project/troupe/isolation/internal/dockerrun"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// runtime is the isolator docker/runtime.
type runtime struct {
	container.Defaults
	images *image.Store
	ignore bool
}

// NewDockerRuntime creates the isolator docker/runtime, which uses the configuration of an image as defaults for the
// task's program, environment and working directory.
func NewDockerRuntime(options Options) (container.Isolator, error) {
	if options.Images == nil {
		return nil, errors.New("requires --image_providers=docker")
	}
	return runtime{images: options.Images, ignore: options.IgnoreRuntime}, nil
}

func (runtime) Name() string { return "docker/runtime" }

// Shape implements container.Shaper. For the type MESOS, the user of the image has no effect, as in Mesos: a task runs
// as its own user or the one of its framework (src/slave/containerizer/mesos/isolators/docker/runtime.cpp).
func (r runtime) Shape(_ context.Context, launch *container.Launch) error {
	config, ok := r.images.Config(launch.Order.GetContainerId())
	if !ok {
		return nil
	}
	if container.IsDocker(launch.Order) {
		addEnvironment(launch, config.Env)
		return r.translate(launch, (*dockerrun.Options).Configure)
	}
	if r.ignore {
		return nil
	}
	if err := chooseProgram(launch.Spec, launch.Order.GetCommand(), config); err != nil {
		return err
	}
	addEnvironment(launch, config.Env)
	if config.WorkingDir != "" {
		launch.Spec.WorkingDirectory = config.WorkingDir
	}
	return nil
}

// chooseProgram uses the program of the image if the task has none. Arguments of the task replace those in the image's
// Cmd.
//
//	image                       task without arguments    task with arguments
//	Entrypoint, optional Cmd    Entrypoint Cmd            Entrypoint arguments
//	Cmd                         Cmd                       Cmd[0] arguments
func chooseProgram(spec *shim.Spec, command *mesos.CommandInfo, config *v1.Config) error {
	if command.GetShell() || command.Value != nil {
		return nil
	}
	program, arguments := config.Entrypoint, config.Cmd
	if len(program) == 0 && len(arguments) > 0 {
		program, arguments = arguments[:1], arguments[1:]
	}
	if len(program) == 0 {
		return errors.New("neither the task nor its image specifies a program: set the value of the command")
	}
	if len(command.GetArguments()) > 0 {
		arguments = command.GetArguments()
	}
	spec.Path, spec.Arguments = program[0], slices.Concat(program, arguments)
	return nil
}

// addEnvironment adds the image's variables that the task doesn't set. The agent's own PATH doesn't count as set by the
// task.
func addEnvironment(launch *container.Launch, variables []string) {
	ownPath := slices.ContainsFunc(launch.Order.GetEnvironment().GetVariables(),
		func(v *mesos.Environment_Variable) bool { return v.GetName() == "PATH" })
	unset := dockerrun.Unset(launch.Spec.Environment)
	for _, variable := range variables {
		name, value, ok := strings.Cut(variable, "=")
		known := slices.ContainsFunc(launch.Spec.Environment, func(v string) bool { return strings.HasPrefix(v, name+"=") })
		if ok && name != "" && !slices.Contains(unset, name) && (!known || name == "PATH" && !ownPath) {
			launch.SetVariable(name, value)
		}
	}
}
