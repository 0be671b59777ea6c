package docker

import (
	"context"
	"os"
	"strconv"
	"syscall"

	types "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/internal/inroot"
	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
	"github.com/troupe-project/troupe/isolation/rotate"
)

// The agent copies the output from the engine's log to the sandbox. If the logger rotates the files in the sandbox, the
// engine's log must be limited too, because it is unlimited by default.

// chooseRotation stores the limits of the output files. After a restart, the agent doesn't know the task's variables.
func (ct *dockerContainer) chooseRotation() error {
	rotator, rotates := ct.containerizer.options.Logger.(container.Rotator)
	if !rotates {
		return nil
	}
	stdout, stderr, err := rotator.Rotation(ct.order)
	ct.state.Rotation = []rotate.Limits{stdout, stderr}
	return err
}

// limitLog limits the engine's log, which contains both streams. It doesn't change the log driver or options that the
// task has set, nor drivers that send the log to another place.
func (ct *dockerContainer) limitLog(ctx context.Context, api *client.Client, host *types.HostConfig) error {
	if len(ct.state.Rotation) == 0 || host.LogConfig.Type != "" || len(host.LogConfig.Config) > 0 {
		return nil
	}
	found, err := api.Info(ctx, client.InfoOptions{})
	if err != nil {
		return err
	}
	if driver := found.Info.LoggingDriver; driver == "json-file" || driver == "local" {
		size, files := 0, 2 // Compressing drivers need at least two files.
		for _, limits := range ct.state.Rotation {
			size += limits.Size
			files = max(files, limits.Files)
		}
		host.LogConfig = types.LogConfig{Type: driver, Config: map[string]string{"max-size": strconv.Itoa(size), "max-file": strconv.Itoa(files)}}
	}
	return nil
}

// outputFile is a file of the logger. It is rotated if it has limits.
type outputFile struct {
	*os.File
	rotated *rotate.File
}

func (ct *dockerContainer) rotated(files [len(outputs)]*os.File) (opened [len(outputs)]outputFile, err error) {
	for i, file := range files {
		opened[i].File = file
		if len(ct.state.Rotation) <= i {
			continue
		}
		outermost, nested := taskfiles.Outermost(ct.order.GetSandbox())
		folder, err := inroot.OpenIn(outermost, nested, inroot.How{Links: inroot.Refuse})
		if err != nil {
			return opened, &os.PathError{Op: "open", Path: ct.order.GetSandbox(), Err: err}
		}
		fd, err := unix.FcntlInt(file.Fd(), unix.F_DUPFD_CLOEXEC, 0)
		if err != nil {
			syscall.Close(folder)
			return opened, &os.PathError{Op: "open", Path: file.Name(), Err: err}
		}
		opened[i].rotated = rotate.New(folder, fd, outputs[i], ct.state.Rotation[i])
	}
	return opened, nil
}

func (f outputFile) Write(data []byte) (int, error) {
	if f.rotated == nil {
		return f.File.Write(data)
	}
	f.rotated.Write(data)
	return len(data), nil
}

func (f outputFile) Close() error {
	if f.rotated != nil {
		f.rotated.Close()
	}
	return f.File.Close()
}
