package container

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
	"google.golang.org/protobuf/proto"
)

const (
	containersFolder = "containers"
	launchFile       = "launch"
	// limitationFile contains the Limitation of a container that exceeded a limit.
	limitationFile = "limitation"
	// dockerFile marks an executor of mesos-agent with a Docker container.
	dockerFile = "docker"
	// maxIDLength is the same as in Mesos. Longer IDs would exceed the length of file and cgroup names.
	maxIDLength = 242
)

// ErrInvalidID means that a container ID can't be used as a directory name.
var ErrInvalidID = errors.New("invalid container id")

// Key returns the container ID as a string. IDs of nested containers begin with their parent: "parent/child".
func Key(id *mesos.ContainerID) string {
	if id.GetParent() == nil {
		return id.GetValue()
	}
	return Key(id.GetParent()) + "/" + id.GetValue()
}

// Outermost returns the top-level container that contains a container. This can be the container itself.
func Outermost(id *mesos.ContainerID) *mesos.ContainerID {
	for id.GetParent() != nil {
		id = id.GetParent()
	}
	return id
}

// checkID rejects IDs that would lead out of the directory of containers.
func checkID(id *mesos.ContainerID) error {
	const maxDepth = 32
	if id == nil {
		return fmt.Errorf("%w: it is empty", ErrInvalidID)
	}
	for depth := 0; id != nil; id, depth = id.GetParent(), depth+1 {
		value := id.GetValue()
		if !isFileName(value) {
			return fmt.Errorf("%w %q: it must be a file name", ErrInvalidID, value)
		}
		if len(value) > maxIDLength || depth == maxDepth {
			return fmt.Errorf("%w: longer than %d characters, or nested deeper than %d", ErrInvalidID, maxIDLength, maxDepth)
		}
	}
	return nil
}

func isFileName(s string) bool {
	return s != "" && s != "." && s != ".." && !strings.ContainsAny(s, "/\x00")
}

// directory is the path of a container's runtime directory.
type directory string

func (c *Containerizer) directoryOf(id *mesos.ContainerID) directory {
	var path []string
	for ; id != nil; id = id.GetParent() {
		path = append([]string{containersFolder, id.GetValue()}, path...)
	}
	return directory(filepath.Join(append([]string{c.options.RuntimeDir}, path...)...))
}

func (d directory) file(name string) string { return filepath.Join(string(d), name) }

// create creates the directory and stores the order in it.
func (d directory) create(order *local.LaunchContainer) error {
	if err := d.make(); err != nil {
		return err
	}
	return WriteOrder(string(d), order)
}

// parents is locked while parent directories are created or removed. A container can be started while another one with
// the same parent is removed.
var parents sync.Mutex

func (d directory) make() error {
	parents.Lock()
	defer parents.Unlock()
	return os.MkdirAll(string(d), 0o700)
}

// order reads the order that create stored.
func (d directory) order() (*local.LaunchContainer, error) { return ReadOrder(string(d)) }

// WriteOrder stores an order in the runtime directory of its container for recovery. It omits the fields that recovery
// doesn't need and that often contain passwords: environment variables, Docker parameters other than devices,
// which can also set variables, and secrets.
func WriteOrder(directory string, order *local.LaunchContainer) error {
	order = proto.CloneOf(order)
	order.Environment = nil
	if order.Command != nil {
		order.Command.Environment = nil
	}
	if docker := order.GetContainer().GetDocker(); docker != nil {
		docker.Parameters = slices.DeleteFunc(docker.Parameters, func(p *mesos.Parameter) bool { return p.GetKey() != "device" })
	}
	content, err := proto.MarshalOptions{AllowPartial: true}.Marshal(secrets.Without(order))
	if err != nil {
		return err
	}
	return host.ReplaceFile(filepath.Join(directory, launchFile), content)
}

// ReadOrder reads an order that WriteOrder stored.
func ReadOrder(directory string) (*local.LaunchContainer, error) {
	path := filepath.Join(directory, launchFile)
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if len(content) == 0 { // A power cut has emptied it. It would decode as the order of a pod.
		return nil, fmt.Errorf("read %s: %w", path, io.ErrUnexpectedEOF)
	}
	order := &local.LaunchContainer{}
	if err := (proto.UnmarshalOptions{AllowPartial: true}).Unmarshal(content, order); err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return order, nil
}

func (d directory) write(name string, content []byte) error {
	return host.ReplaceFile(d.file(name), content)
}

// has reports whether a file exists in the directory.
func (d directory) has(name string) bool {
	_, err := os.Lstat(d.file(name))
	return err == nil
}

func (d directory) state() (shim.State, error) {
	content, err := os.ReadFile(d.file(shim.StateFile))
	if err != nil {
		return shim.State{}, err
	}
	return shim.ParseState(content)
}

// resolveLaunch resolves an interrupted launch. It returns the state if the shim has started the container. Otherwise
// it prevents the shim from starting it later. If the shim is just starting it, settle waits for the result.
func (d directory) resolveLaunch() (shim.State, error) {
	claim, err := shim.TakeClaim(string(d))
	if err != nil {
		return shim.State{}, fmt.Errorf("claim %s: %w", d, err)
	}
	defer claim.Release()
	state, err := d.state()
	if errors.Is(err, os.ErrNotExist) {
		err = errors.Join(err, claim.GiveUp())
	}
	return state, err
}

// exit returns the wait status. The result ok is false if there is none.
func (d directory) exit() (status int32, ok bool) {
	content, err := os.ReadFile(d.file(shim.ExitFile))
	if err != nil {
		return 0, false
	}
	status, err = shim.ParseExit(content)
	return status, err == nil
}

// remove deletes the directory with all nested directories. It also deletes parent directories that contain nothing
// else, which belong to pods that were never launched.
func (d directory) remove() error {
	err := os.RemoveAll(string(d))
	parents.Lock()
	defer parents.Unlock()
	for parent := filepath.Dir(filepath.Dir(string(d))); err == nil; parent = filepath.Dir(filepath.Dir(parent)) {
		if filepath.Base(filepath.Dir(parent)) != containersFolder || os.Remove(filepath.Join(parent, containersFolder)) != nil ||
			os.Remove(parent) != nil {
			return nil
		}
	}
	return err
}
