package daemon

import (
	"fmt"

	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/rotate"
)

// loggerFlags configure the container logger. The modules contain the settings of Mesos' LogrotateContainerLogger.
type loggerFlags struct {
	set     *flags.Set
	name    string
	logger  container.Logger
	size    int64
	files   uint
	modules *moduleFlags
}

func defineLoggerFlags(set *flags.Set, modules *moduleFlags) *loggerFlags {
	f := &loggerFlags{set: set, modules: modules, size: int64(container.DefaultRotation.Size), files: uint(container.DefaultRotation.Files)}
	set.TextFunc("container_logger", "", "destination of container output: sandbox, rotate (files of limited size in the sandbox) or a compiled-in logger", f.choose)
	set.BytesVar(&f.size, "container_log_max_size", "maximum size of each output file with --container_logger=rotate")
	set.UintVar(&f.files, "container_log_max_files", "maximum number of files for each output stream with --container_logger=rotate")
	return f
}

func (f *loggerFlags) choose(name string) (err error) {
	f.name = name
	f.logger, err = container.NewLogger(name)
	return err
}

// apply returns the logger with its settings.
func (f *loggerFlags) apply() (container.Logger, error) {
	rotating, isRotating := f.logger.(container.Rotating)
	if !isRotating {
		return f.logger, nil
	}
	if f.name == container.RotateLogger {
		if f.size < int64(container.MinLogSize()) || f.files < 1 || f.files > container.MaxLogFiles {
			return nil, fmt.Errorf("flags --container_log_max_size and --container_log_max_files: expected at least %dB, and 1 to %d files", container.MinLogSize(), container.MaxLogFiles)
		}
		rotating.Stdout = rotate.Limits{Size: int(f.size), Files: int(f.files)}
		rotating.Stderr = rotating.Stdout
	}
	err := f.modules.configure(f.name, rotating.Configure)
	return rotating, err
}
