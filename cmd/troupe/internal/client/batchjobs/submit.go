package batchjobs

import (
	"errors"
	"fmt"
	"math"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/flags"
	pb "github.com/troupe-project/troupe/messages/batch"
)

// DefaultGrace is the time between SIGTERM and SIGKILL.
const DefaultGrace = 10 * time.Second

// AsCaller gives a job the user, the environment and the umask of this process, and makes its directory absolute.
func AsCaller(job *pb.Job) error {
	caller, err := user.Current()
	if err != nil {
		return fmt.Errorf("find the name of your user: %w", err)
	}
	job.User, job.Env, job.Umask = caller.Username, Environment(), Umask()
	job.Directory, err = Absolute(job.Directory)
	return err
}

// Absolute returns the path that the kernel would follow now from the working directory. Unlike filepath.Abs, it doesn't use the links
// through which the shell has entered that directory: they can change while a job waits, and ".." doesn't lead back through them.
func Absolute(name string) (string, error) {
	if filepath.IsAbs(name) {
		return name, nil
	}
	directory, err := os.Getwd()
	if err == nil {
		directory, err = filepath.EvalSymlinks(directory)
	}
	return Below(directory, name), err
}

// Below returns a name relative to a directory. Unlike filepath.Join, it keeps "..", which can follow a link.
func Below(directory, name string) string {
	switch {
	case filepath.IsAbs(name):
		return name
	case name == "" || name == ".":
		return directory
	}
	return strings.TrimSuffix(directory, "/") + "/" + name
}

// TaskVariables are the beginnings of the names of variables that describe one task. Other tasks must not inherit them.
var TaskVariables = []string{
	"MESOS_AGENT_ENDPOINT", "MESOS_ALLOCATION_ROLE", "MESOS_CONTAINER_", "MESOS_DIRECTORY", "MESOS_EXECUTOR_", "MESOS_FRAMEWORK_ID", "MESOS_SANDBOX",
	"TROUPE_NODE_ISSUER",
	"MESOS_SLAVE_", "MESOS_TASK_ID", "TROUPE_BATCH_", "CUDA_VISIBLE_DEVICES",
}

// Environment returns the variables of this process that apply on other hosts.
func Environment() map[string]string {
	env := map[string]string{}
	for _, variable := range os.Environ() {
		name, value, _ := strings.Cut(variable, "=")
		if name != "" && !slices.ContainsFunc(TaskVariables, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			env[name] = value
		}
	}
	return env
}

// AddDependencies makes a job wait for the jobs or single items with the IDs.
func AddDependencies(job *pb.Job, condition pb.Dependency_Condition, ids []string) error {
	for _, id := range ids {
		selection, err := ParseSelection(id)
		if err != nil || selection.Items.Len() > 1 {
			return fmt.Errorf("invalid job ID %q: expected a job such as 7, or one item such as 7_3", id)
		}
		dependency := &pb.Dependency{Job: selection.ID, Condition: condition}
		if selection.Text != "" {
			dependency.Index = new(selection.Items.At(0))
		}
		job.After = append(job.After, dependency)
	}
	return nil
}

// ParseID parses the number of a job.
func ParseID(digits string) (uint32, error) {
	id, err := strconv.ParseUint(digits, 10, 32)
	if err != nil {
		return 0, fmt.Errorf("invalid job ID %q: expected the number of a whole job", digits)
	}
	return uint32(id), nil
}

// ParseMegabytes parses the memory of a job, and rounds it up.
func ParseMegabytes(value string) (float64, error) {
	size, err := flags.ParseMegabytes(value)
	if err == nil && size == 0 {
		err = errors.New("expected more than 0")
	}
	return math.Ceil(size), err
}
