// Package nvml lists the GPUs of a host with NVML, a library of the Nvidia driver.
//
//	gpus, err := nvml.List(ctx, nvml.Find())
//
// A static binary can't load the library, so the separate program troupe-gpus does. This also protects the agent from
// drivers that hang or crash.
package nvml

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Library is the file name of NVML.
const Library = "libnvidia-ml.so.1"

// Program is the name of the program that loads NVML, and Folder is where packages install it.
const (
	Program = "troupe-gpus"
	Folder  = "/usr/libexec/troupe"
)

// GPU is a GPU as reported by NVML.
type GPU struct {
	// Index is the number shown by nvidia-smi.
	Index int `json:"index"`
	// Minor is the minor number of the device file: 1 for /dev/nvidia1.
	Minor int    `json:"minor"`
	UUID  string `json:"uuid"`
	Name  string `json:"name"`
	// Memory is in bytes; 0 for a GPU without its own memory.
	Memory uint64 `json:"memory,omitempty"`
}

// Find returns the path of the program, in the folder of the running program or in Folder. It returns "" if there is
// none.
func Find() string {
	folders := []string{Folder}
	if self, err := os.Executable(); err == nil {
		folders = []string{filepath.Dir(self), Folder}
	}
	for _, folder := range folders {
		if path, err := exec.LookPath(filepath.Join(folder, Program)); err == nil {
			return path
		}
	}
	return ""
}

// List runs the program until ctx is done. Without NVML or GPUs, the list is empty.
func List(ctx context.Context, program string) ([]GPU, error) {
	type answer struct {
		gpus []GPU
		err  error
	}
	select {
	case running <- struct{}{}:
	case <-ctx.Done():
		return nil, errTimeout
	}
	answers := make(chan answer, 1)
	go func() {
		gpus, err := run(ctx, program)
		<-running
		answers <- answer{gpus, err}
	}()
	select {
	case a := <-answers:
		return a.gpus, a.err
	case <-ctx.Done(): // SIGKILL doesn't end a process that waits for the driver in the kernel.
		return nil, errTimeout
	}
}

// running allows one process at a time, so that those of a hanging driver don't accumulate.
var running = make(chan struct{}, 1)

var errTimeout = errors.New("no answer within the time limit")

func run(ctx context.Context, program string) ([]GPU, error) {
	output, err := exec.CommandContext(ctx, program).Output()
	var failed *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return nil, errTimeout
	case errors.Is(err, os.ErrNotExist): // The host lacks the dynamic loader of the C library, so it has no NVML either.
		return nil, nil
	case errors.As(err, &failed) && len(failed.Stderr) > 0:
		return nil, errors.New(strings.TrimSpace(string(failed.Stderr)))
	case err != nil:
		return nil, err
	}
	var gpus []GPU
	if err := json.Unmarshal(output, &gpus); err != nil {
		return nil, fmt.Errorf("%s printed %.100q instead of a list of GPUs", program, output)
	}
	return gpus, nil
}
