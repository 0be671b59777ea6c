package gpu

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// Pool assigns the GPUs of an agent to containers. All containerizers of the agent share one pool, so that no GPU is
// assigned twice.
type Pool struct {
	// folder contains a file for each container with the paths of its GPUs, for the next run of the agent.
	folder  string
	options Options
	// checked is the time of the last query of the driver.
	checked time.Time

	mu  sync.Mutex
	all []Device
	// failure is the reason why the GPUs can't be used at the moment.
	failure error
	// assigned lists the GPUs of each top-level container, by container.Key. Nested containers share them.
	assigned map[string][]Device
}

// NewPool creates the pool of an agent. It stores the assignments in folder, which nothing else may use.
func (o Options) NewPool(folder string) (*Pool, error) {
	all, err := o.selected()
	if err != nil {
		return nil, err
	}
	return &Pool{folder: folder, options: o, checked: time.Now(), all: all, failure: o.Failure, assigned: map[string][]Device{}}, nil
}

// Take assigns as many GPUs to a container as its resources contain. The container keeps those it already has, up to
// that number.
func (p *Pool) Take(id *mesos.ContainerID, held []*mesos.Resource) ([]Device, error) {
	asked := resources.New(held...).GPUs().Float()
	count := int(asked)
	if float64(count) != asked {
		return nil, fmt.Errorf("gpus is %v: must be a whole number", asked)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	before := p.assigned[container.Key(id)]
	if count > len(before) && p.failure != nil {
		return nil, p.failure
	}
	assigned := slices.Clone(before)
	for _, one := range p.all {
		if len(assigned) < count && !p.inUse(one) {
			assigned = append(assigned, one)
		}
	}
	if len(assigned) < count {
		return nil, fmt.Errorf("the container requests %d GPUs; %d available", count, len(assigned))
	}
	assigned = assigned[:count]
	if !slices.Equal(assigned, before) {
		if err := p.write(id, assigned); err != nil {
			return nil, err
		}
	}
	p.assigned[container.Key(id)] = assigned
	return slices.Clone(assigned), nil
}

func (p *Pool) inUse(one Device) bool {
	for _, assigned := range p.assigned {
		if slices.Contains(assigned, one) {
			return true
		}
	}
	return false
}

// Of returns the GPUs of a container.
func (p *Pool) Of(id *mesos.ContainerID) []Device {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.assigned[container.Key(id)])
}

func (p *Pool) write(id *mesos.ContainerID, assigned []Device) error {
	names := make([]string, len(assigned))
	for i, one := range assigned {
		names[i] = string(one)
	}
	return host.ReplaceFile(p.note(id), []byte(strings.Join(names, "\n")))
}

func (p *Pool) note(id *mesos.ContainerID) string { return filepath.Join(p.folder, container.Key(id)) }

// Restore reads the GPUs of a container that an earlier run of the agent started.
func (p *Pool) Restore(id *mesos.ContainerID) ([]Device, error) {
	text, err := os.ReadFile(p.note(id))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	var assigned []Device
	for _, name := range strings.Fields(string(text)) {
		assigned = append(assigned, Device(name))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.assigned[container.Key(id)] = assigned
	return slices.Clone(assigned), nil
}

// Return releases the GPUs of a container.
func (p *Pool) Return(id *mesos.ContainerID) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.assigned, container.Key(id))
	if err := os.Remove(p.note(id)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// Files returns the device files of GPUs, and the common ones that programs also need, which give no access to other
// GPUs.
func (p *Pool) Files(assigned []Device) []File {
	var files []File
	for _, path := range []Device{"/dev/nvidiactl", memoryDevice, memoryDevice + "-tools"} {
		if _, err := os.Stat(filepath.Join(p.options.Root, string(path))); err == nil {
			files = append(files, p.file(path))
		}
	}
	for _, one := range assigned {
		files = append(files, p.file(one))
	}
	return files
}

func (p *Pool) file(path Device) File {
	return File{filepath.Join(p.options.Root, string(path)), string(path)}
}

// File is a file of the host with its path in containers.
type File struct{ Host, Container string }
